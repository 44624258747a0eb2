<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>io.curvefs</groupId><artifactId>curvefs</artifactId><version>${revision}</version></parent>
  <artifactId>curvefs-runtime</artifactId>
  <name>CurveFS: RPC, authentication and metrics</name>
  <dependencies>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId></dependency>
    <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><type>test-jar</type><scope>test</scope></dependency>
    <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java</artifactId></dependency>
    <dependency><groupId>commons-io</groupId><artifactId>commons-io</artifactId></dependency>
    <dependency><groupId>io.netty</groupId><artifactId>netty-handler</artifactId></dependency>
    <dependency><groupId>io.micrometer</groupId><artifactId>micrometer-registry-prometheus</artifactId></dependency>
    <dependency><groupId>com.github.jnr</groupId><artifactId>jnr-ffi</artifactId></dependency>
  </dependencies>
  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId>
        <executions>
          <execution>
            <goals><goal>test-jar</goal></goals>
            <!-- What other modules test with; our own tests stay here. -->
            <configuration>
              <includes>
                <include>io/curvefs/runtime/rpc/testing/**</include>
                <include>io/curvefs/runtime/simulation/**</include>
              </includes>
              <excludes><exclude>**/*Test.class</exclude><exclude>**/*Test$*.class</exclude></excludes>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
