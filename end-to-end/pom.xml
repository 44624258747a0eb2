<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>io.curvefs</groupId><artifactId>curvefs</artifactId><version>${revision}</version></parent>
  <artifactId>curvefs-end-to-end</artifactId>
  <name>CurveFS: end-to-end tests</name>
  <properties>
    <!-- Most of these tests wait: for leases, elections, other processes. Three at a time keep two cores busy. -->
    <test.forks>3</test.forks>
  </properties>
  <dependencies>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-command</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>com.tngtech.archunit</groupId><artifactId>archunit-junit5</artifactId></dependency>
    <!-- Built first, for HadoopTest and the packages, but not on the class path. -->
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-hadoop</artifactId><version>${project.version}</version><type>pom</type><scope>test</scope></dependency>
    <!-- BenchmarkSuitesTest runs programs among their tests. -->
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-fuse-client</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-core</artifactId><type>test-jar</type><scope>test</scope></dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId>
        <configuration><skip>${skip.end-to-end}</skip></configuration>
      </plugin>
    </plugins>
  </build>
  <profiles>
    <!-- Runs the tests of metaserver and of all modules above it too, in the same JVMs: all wait a lot, and fill each other's gaps. -->
    <profile>
      <id>together</id>
      <dependencies>
        <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-metaserver</artifactId><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-volumes</artifactId><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-control</artifactId><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-jobs</artifactId><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-admin</artifactId><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-tools</artifactId><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-csi</artifactId><type>test-jar</type><scope>test</scope></dependency>
        <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-command</artifactId><type>test-jar</type><scope>test</scope></dependency>
      </dependencies>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId>
            <configuration>
              <dependenciesToScan>
                <dependency>io.curvefs:curvefs-fuse-client:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-command:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-metaserver:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-client-core:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-client-volumes:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-client-control:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-client-jobs:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-admin:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-tools:test-jar:*</dependency>
                <dependency>io.curvefs:curvefs-csi:test-jar:*</dependency>
              </dependenciesToScan>
            </configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
    <!-- The smoke tests wait longer than they compute. -->
    <profile><id>quick</id><properties><test.forks>4</test.forks></properties></profile>
    <!-- The class that needs the machine to itself runs after the others. -->
    <profile>
      <id>alone</id>
      <activation><property><name>test.alone</name></property></activation>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId>
            <executions>
              <execution>
                <id>default-test</id>
                <configuration>
                  <excludes><exclude>**/*$*</exclude><exclude>**/${test.alone}.java</exclude></excludes>
                </configuration>
              </execution>
              <execution>
                <id>alone</id>
                <goals><goal>test</goal></goals>
                <configuration><includes><include>**/${test.alone}.java</include></includes></configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
