<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>io.curvefs</groupId><artifactId>curvefs</artifactId><version>0.1.0-SNAPSHOT</version></parent>
  <artifactId>curvefs-command</artifactId>
  <name>CurveFS: the curvefs command</name>
  <properties>
    <!-- Most of these tests wait: for leases, elections, other processes. -->
    <test.forks>4</test.forks>
  </properties>
  <dependencies>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-cache</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-metaserver</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-fuse-client</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-fuse-client</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>tools.jackson.core</groupId><artifactId>jackson-databind</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-netty-shaded</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-stub</artifactId></dependency>
    <dependency><groupId>info.picocli</groupId><artifactId>picocli</artifactId></dependency>
    <dependency><groupId>org.apache.commons</groupId><artifactId>commons-compress</artifactId></dependency>
    <dependency><groupId>me.tongfei</groupId><artifactId>progressbar</artifactId></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>runtime</scope></dependency>
  </dependencies>
  <build>
    <plugins>
      <!-- What bin/curvefs runs: the jars in one directory. -->
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <id>libraries</id>
            <phase>package</phase>
            <goals><goal>copy-dependencies</goal></goals>
            <configuration>
              <includeScope>runtime</includeScope>
              <outputDirectory>${project.build.directory}/lib</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <archive><manifest><addDefaultImplementationEntries>true</addDefaultImplementationEntries></manifest></archive>
        </configuration>
      </plugin>
    </plugins>
  </build>
  <profiles>
    <!-- The end-to-end tests begin at once, and these run among them: see there. -->
    <profile>
      <id>together</id>
      <properties><skipTests>true</skipTests></properties>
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
    </profile>
  </profiles>
</project>
