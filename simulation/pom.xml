<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>io.curvefs</groupId><artifactId>curvefs</artifactId><version>${revision}</version></parent>
  <artifactId>curvefs-simulation</artifactId>
  <name>CurveFS: deterministic simulation</name>
  <dependencies>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-cache</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-metaserver</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-core</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-volumes</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-jobs</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-admin</artifactId><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-metaserver</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-core</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId><type>test-jar</type><scope>test</scope></dependency>
  </dependencies>
  <build>
    <testResources>
      <testResource><directory>../command/src/test/resources</directory><includes><include>logback-test.xml</include></includes></testResource>
    </testResources>
  </build>
  <profiles>
    <!-- These tests never wait, and have no deadlines in real time. They run beside those of end-to-end, in the time that
         those leave idle: .ci/fork/bin/java lowers their priority. -->
    <profile>
      <id>together</id>
      <properties><test.forks>1</test.forks></properties>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId>
            <configuration><environmentVariables><TEST_NICENESS>7</TEST_NICENESS></environmentVariables></configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
