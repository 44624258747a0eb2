<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>io.curvefs</groupId><artifactId>curvefs</artifactId><version>${revision}</version></parent>
  <artifactId>curvefs-metaserver</artifactId>
  <name>CurveFS: metaserver</name>
  <dependencies>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-server</artifactId><scope>test</scope></dependency>
    <dependency><groupId>com.alipay.sofa</groupId><artifactId>jraft-core</artifactId></dependency>
    <dependency><groupId>org.rocksdb</groupId><artifactId>rocksdbjni</artifactId></dependency>
    <!-- What JRaft's bolt needs of Netty, in place of its netty-all. -->
    <dependency><groupId>io.netty</groupId><artifactId>netty-transport-classes-epoll</artifactId></dependency>
    <dependency><groupId>io.micrometer</groupId><artifactId>micrometer-core</artifactId></dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId>
        <executions>
          <execution>
            <goals><goal>test-jar</goal></goals>
            <configuration><excludes><exclude>logback-test.xml</exclude></excludes></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
  <profiles>
    <!-- The end-to-end tests begin at once, and these run among them: see there. -->
    <profile>
      <id>together</id>
      <properties><skipTests>true</skipTests></properties>
    </profile>
  </profiles>
</project>
