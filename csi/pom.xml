<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>io.curvefs</groupId><artifactId>curvefs</artifactId><version>${revision}</version></parent>
  <artifactId>curvefs-csi</artifactId>
  <name>CurveFS: the Kubernetes CSI driver</name>
  <dependencies>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-core</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-control</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-jobs</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-cache</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-fuse-client</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-netty-shaded</artifactId></dependency>
    <dependency><groupId>io.grpc</groupId><artifactId>grpc-stub</artifactId></dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.xolstice.maven.plugins</groupId><artifactId>protobuf-maven-plugin</artifactId>
        <executions><execution><goals><goal>compile</goal></goals></execution></executions>
      </plugin>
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
