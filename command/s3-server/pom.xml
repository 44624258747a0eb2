<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>io.curvefs</groupId><artifactId>curvefs</artifactId><version>${revision}</version><relativePath>../../pom.xml</relativePath></parent>
  <artifactId>curvefs-s3-server</artifactId>
  <name>CurveFS: embedded S3 server</name>
  <!-- s3-adapter tests its client against this server, and has the tests of both. -->
  <dependencies>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId></dependency>
    <dependency><groupId>org.gaul</groupId><artifactId>s3proxy</artifactId></dependency>
  </dependencies>
</project>
