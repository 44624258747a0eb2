<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>io.curvefs</groupId><artifactId>curvefs</artifactId><version>${revision}</version><relativePath>../../pom.xml</relativePath></parent>
  <artifactId>curvefs-client-jobs</artifactId>
  <name>CurveFS: tree jobs and warmups</name>
  <properties>
    <!-- Most of these tests wait: for leases, elections, other processes. -->
    <test.forks>4</test.forks>
  </properties>
  <dependencies>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-cache</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-core</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-control</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-core</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-metaserver</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-server</artifactId><scope>test</scope></dependency>
  </dependencies>
  <build>
    <testResources>
      <testResource><directory>src/test/resources</directory></testResource>
      <testResource><directory>../src/test/resources</directory><includes><include>logback-test.xml</include></includes></testResource>
    </testResources>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId>
        <executions>
          <execution>
            <goals><goal>test-jar</goal></goals>
            <!-- All tests: end-to-end can run them among its own. How they log is said there. -->
            <configuration><excludes><exclude>logback-test.xml</exclude></excludes></configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
  <profiles>
    <!-- The end-to-end tests begin at once, and these run among them: see there. -->
    <profile><id>together</id><properties><skipTests>true</skipTests></properties></profile>
  </profiles>
</project>
