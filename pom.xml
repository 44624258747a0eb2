<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.curvefs</groupId>
  <artifactId>curvefs</artifactId>
  <version>${revision}</version>
  <packaging>pom</packaging>
  <name>CurveFS for the JVM</name>

  <modules>
    <module>proto</module>
    <module>runtime</module>
    <module>space-allocator</module>
    <module>command/s3-server</module>
    <module>s3-adapter</module>
    <module>cache</module>
    <module>metaserver</module>
    <module>fuse-client/core</module>
    <module>fuse-client/volumes</module>
    <module>fuse-client/control</module>
    <module>fuse-client/jobs</module>
    <module>fuse-client</module>
    <module>csi</module>
    <module>command/admin</module>
    <module>command/tools</module>
    <module>command</module>
    <module>simulation</module>
    <module>hadoop</module>
    <module>end-to-end</module>
  </modules>

  <properties>
    <!-- The version of CurveFS. libexec/version adds the commit. -->
    <revision>0.10.0-SNAPSHOT</revision>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <maven.compiler.release>17</maven.compiler.release>
    <!-- The build needs no network once its artifacts are there; reproducible jars. -->
    <project.build.outputTimestamp>2026-01-01T00:00:00Z</project.build.outputTimestamp>

    <!-- Run time. docs/internals/decisions.md says why some of these are not the newest. -->
    <jnr-fuse.version>0.5.8</jnr-fuse.version>
    <jnr-ffi.version>2.3.7</jnr-ffi.version>
    <asm.version>9.11.1</asm.version>
    <awssdk.version>2.61.10</awssdk.version>
    <s3proxy.version>4.4.0</s3proxy.version>
    <jackson-bom.version>3.3.1</jackson-bom.version>
    <jraft.version>1.4.1</jraft.version>
    <rocksdbjni.version>11.14.0</rocksdbjni.version>
    <netty.version>4.1.142.Final</netty.version>
    <protobuf.version>3.25.9</protobuf.version>
    <grpc.version>1.86.0</grpc.version>
    <guava.version>33.8.0-jre</guava.version>
    <caffeine.version>3.3.1</caffeine.version>
    <xmemcached.version>2.4.9</xmemcached.version>
    <micrometer.version>1.18.1</micrometer.version>
    <picocli.version>4.7.7</picocli.version>
    <commons-io.version>2.22.0</commons-io.version>
    <commons-compress.version>1.28.0</commons-compress.version>
    <progressbar.version>0.10.2</progressbar.version>
    <slf4j.version>2.0.20</slf4j.version>
    <logback.version>1.6.10</logback.version>
    <hadoop.version>3.5.0</hadoop.version>
    <jspecify.version>1.0.1</jspecify.version>

    <!-- Tests and checks. -->
    <junit.version>6.1.3</junit.version>
    <assertj.version>3.27.7</assertj.version>
    <jqwik.version>1.9.3</jqwik.version> <!-- 1.10 prints unrelated text into the output of every run -->
    <archunit.version>1.5.1</archunit.version>
    <jmh.version>1.37</jmh.version>
    <jazzer.version>0.30.0</jazzer.version> <!-- only bin/fuzz downloads it -->
    <!-- The last Error Prone and google-java-format that run on JDK 17. -->
    <errorprone.version>2.42.0</errorprone.version>
    <nullaway.version>0.14.4</nullaway.version>
    <google-java-format.version>1.28.0</google-java-format.version>

    <!-- Plugins. -->
    <clean-plugin.version>3.5.0</clean-plugin.version>
    <compiler-plugin.version>3.16.0</compiler-plugin.version>
    <surefire-plugin.version>3.7.0</surefire-plugin.version>
    <cyclonedx-plugin.version>2.9.3</cyclonedx-plugin.version>
    <dependency-plugin.version>3.11.0</dependency-plugin.version>
    <enforcer-plugin.version>3.8.0</enforcer-plugin.version>
    <flatten-plugin.version>1.10.2</flatten-plugin.version>
    <jar-plugin.version>3.5.1</jar-plugin.version>
    <os-plugin.version>1.7.1</os-plugin.version>
    <spotless-plugin.version>2.46.1</spotless-plugin.version> <!-- later ones refuse that formatter on JDK 25 -->
    <protobuf-plugin.version>0.6.1</protobuf-plugin.version>

    <!-- It runs in Maven's JVM, which .mvn/jvm.config opens to it. -->
    <errorprone>-Xplugin:ErrorProne -XepDisableWarningsInGeneratedCode -Xep:StringSplitter:OFF -Xep:MissingSummary:OFF -Xep:InvalidBlockTag:OFF -Xep:FutureReturnValueIgnored:OFF -Xep:StatementSwitchToExpressionSwitch:OFF</errorprone>
    <!-- Test classes that are exempt from Error Prone. Do not add to this list. -->
    <unlinted.tests>BlockFormatTest|CacheClusterTest|CopyRateTest|CostTest|CrashTest|DelayedLine|EvictionTracesTest|FakeTiers|FakeVolumeMeta|GroupsComparison|GrowingClusterTest|HttpFaultProxy|JournalTest|LeaderKillTest|LeaseTest|LeasedRepliesTest|LifeTest|Memcached|MemcachedProcess|MemoryObjectStore|NbdMappingTest|NbdServer|OwnCommand|PutQueueTest|RandomAccessTest|ReadOrderTest|ReadPaceTest|ReadPathTest|RunsTest|S3WireTest|ServerLossTest|ServerProcess|SignerTest|SpaceAllocatorModelTest|SpaceAllocatorTest|SpaceModelTest|StagedUploadsTest|StateStoreTest|StoreWatchTest|StoredInodesTest|Threads|TierFixture|VfsTest|VolumeDefragTest|VolumeTest|VolumeVfsTest|WarmupJobsTest|WorkUnderWay|WritebackTest</unlinted.tests>
    <skip.test.compile>false</skip.test.compile>
    <!-- The linters use the compiler's internals, and so break on JDKs that are newer than they are. -->
    <supported.jdks>[17,26)</supported.jdks>

    <!-- Most tests end before the second compiler would have paid. Low thresholds shorten the time in the interpreter. -->
    <test.jvm.args>-XX:TieredStopAtLevel=1 -XX:Tier3InvocationThreshold=30 -XX:Tier0InvokeNotifyFreqLog=4 -XX:Tier3BackEdgeThreshold=4000 -XX:ReservedCodeCacheSize=240m -XX:+UseSerialGC</test.jvm.args>
    <!-- The number of test JVMs of a module. Each runs one class at a time. -->
    <test.forks>2</test.forks>
    <!-- Without the profile 'system', only the quick tests run that need nothing but a JDK and Linux's basic programs. -->
    <excluded.test.groups>long|extended|root|packages</excluded.test.groups>
    <skip.end-to-end>true</skip.end-to-end>
    <included.test.groups></included.test.groups>
  </properties>

  <dependencyManagement>
    <dependencies>
      <dependency><groupId>software.amazon.awssdk</groupId><artifactId>bom</artifactId><version>${awssdk.version}</version><type>pom</type><scope>import</scope></dependency>
      <!-- s3proxy alone resolves to a jackson-annotations that is too old to start with. -->
      <dependency><groupId>tools.jackson</groupId><artifactId>jackson-bom</artifactId><version>${jackson-bom.version}</version><type>pom</type><scope>import</scope></dependency>
      <dependency><groupId>io.netty</groupId><artifactId>netty-bom</artifactId><version>${netty.version}</version><type>pom</type><scope>import</scope></dependency>
      <dependency><groupId>org.junit</groupId><artifactId>junit-bom</artifactId><version>${junit.version}</version><type>pom</type><scope>import</scope></dependency>

      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-proto</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-runtime</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-adapter</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-space-allocator</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-cache</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-metaserver</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-fuse-client</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-fuse-client</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-csi</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-command</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-core</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-volumes</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-control</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-jobs</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-admin</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-tools</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-s3-server</artifactId><version>${project.version}</version></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-core</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-volumes</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-control</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-client-jobs</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-admin</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-tools</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-metaserver</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-csi</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>
      <dependency><groupId>io.curvefs</groupId><artifactId>curvefs-command</artifactId><version>${project.version}</version><type>test-jar</type><scope>test</scope></dependency>

      <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java</artifactId><version>${protobuf.version}</version></dependency>
      <!-- With a Netty of its own under other names, and without protobuf: the versions of both stay ours. -->
      <dependency>
        <groupId>io.grpc</groupId><artifactId>grpc-netty-shaded</artifactId><version>${grpc.version}</version>
        <exclusions>
          <exclusion><groupId>com.google.android</groupId><artifactId>annotations</artifactId></exclusion>
          <exclusion><groupId>org.codehaus.mojo</groupId><artifactId>animal-sniffer-annotations</artifactId></exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>io.grpc</groupId><artifactId>grpc-stub</artifactId><version>${grpc.version}</version>
        <exclusions>
          <exclusion><groupId>org.codehaus.mojo</groupId><artifactId>animal-sniffer-annotations</artifactId></exclusion>
        </exclusions>
      </dependency>
      <!-- gRPC asks for the flavour for Android, which lacks methods that s3proxy may call. -->
      <dependency><groupId>com.google.guava</groupId><artifactId>guava</artifactId><version>${guava.version}</version></dependency>
      <dependency><groupId>com.github.serceman</groupId><artifactId>jnr-fuse</artifactId><version>${jnr-fuse.version}</version></dependency>
      <dependency><groupId>com.github.jnr</groupId><artifactId>jnr-ffi</artifactId><version>${jnr-ffi.version}</version></dependency>
      <!-- The version that jnr-ffi needs; JRaft asks for an older one. -->
      <dependency><groupId>org.ow2.asm</groupId><artifactId>asm</artifactId><version>${asm.version}</version></dependency>
      <dependency><groupId>org.rocksdb</groupId><artifactId>rocksdbjni</artifactId><version>${rocksdbjni.version}</version></dependency>
      <dependency>
        <groupId>com.alipay.sofa</groupId><artifactId>jraft-core</artifactId><version>${jraft.version}</version>
        <exclusions>
          <!-- netty-all 4.1.42 of 2019; the modules of netty-bom take its place. -->
          <exclusion><groupId>io.netty</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>log4j</groupId><artifactId>*</artifactId></exclusion>
        </exclusions>
      </dependency>
      <dependency>
        <groupId>org.gaul</groupId><artifactId>s3proxy</artifactId><version>${s3proxy.version}</version>
        <exclusions>
          <!-- Clients of other clouds, which the embedded endpoint never speaks to. -->
          <exclusion><groupId>com.azure</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.google.cloud</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.google.api</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.google.auth</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.google.protobuf</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>io.grpc</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.github.openstack4j.core</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>com.github.openstack4j.core.connectors</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>org.apache.sshd</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>sts</artifactId></exclusion>
          <exclusion><groupId>software.amazon.awssdk</groupId><artifactId>netty-nio-client</artifactId></exclusion>
          <exclusion><groupId>ch.qos.logback</groupId><artifactId>*</artifactId></exclusion>
          <exclusion><groupId>args4j</groupId><artifactId>*</artifactId></exclusion>
        </exclusions>
      </dependency>
      <dependency><groupId>com.github.ben-manes.caffeine</groupId><artifactId>caffeine</artifactId><version>${caffeine.version}</version></dependency>
      <dependency><groupId>com.googlecode.xmemcached</groupId><artifactId>xmemcached</artifactId><version>${xmemcached.version}</version></dependency>
      <dependency><groupId>io.micrometer</groupId><artifactId>micrometer-core</artifactId><version>${micrometer.version}</version></dependency>
      <dependency><groupId>io.micrometer</groupId><artifactId>micrometer-registry-prometheus</artifactId><version>${micrometer.version}</version></dependency>
      <dependency><groupId>info.picocli</groupId><artifactId>picocli</artifactId><version>${picocli.version}</version></dependency>
      <dependency><groupId>commons-io</groupId><artifactId>commons-io</artifactId><version>${commons-io.version}</version></dependency>
      <dependency><groupId>org.apache.commons</groupId><artifactId>commons-compress</artifactId><version>${commons-compress.version}</version></dependency>
      <dependency><groupId>me.tongfei</groupId><artifactId>progressbar</artifactId><version>${progressbar.version}</version></dependency>
      <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId><version>${slf4j.version}</version></dependency>
      <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><version>${logback.version}</version></dependency>
      <dependency><groupId>org.jspecify</groupId><artifactId>jspecify</artifactId><version>${jspecify.version}</version></dependency>
      <dependency><groupId>com.google.errorprone</groupId><artifactId>error_prone_annotations</artifactId><version>${errorprone.version}</version></dependency>

      <dependency><groupId>org.assertj</groupId><artifactId>assertj-core</artifactId><version>${assertj.version}</version><scope>test</scope></dependency>
      <dependency><groupId>net.jqwik</groupId><artifactId>jqwik</artifactId><version>${jqwik.version}</version><scope>test</scope></dependency>
      <dependency><groupId>com.tngtech.archunit</groupId><artifactId>archunit-junit5</artifactId><version>${archunit.version}</version><scope>test</scope></dependency>
      <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-core</artifactId><version>${jmh.version}</version><scope>test</scope></dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency><groupId>org.jspecify</groupId><artifactId>jspecify</artifactId></dependency>
    <dependency><groupId>com.google.errorprone</groupId><artifactId>error_prone_annotations</artifactId></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-api</artifactId></dependency>
    <dependency><groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.junit.platform</groupId><artifactId>junit-platform-launcher</artifactId><scope>test</scope></dependency>
    <dependency><groupId>org.assertj</groupId><artifactId>assertj-core</artifactId></dependency>
    <dependency><groupId>net.jqwik</groupId><artifactId>jqwik</artifactId></dependency>
    <dependency><groupId>org.openjdk.jmh</groupId><artifactId>jmh-core</artifactId></dependency>
    <dependency><groupId>ch.qos.logback</groupId><artifactId>logback-classic</artifactId><scope>test</scope></dependency>
  </dependencies>

  <build>
    <extensions>
      <!-- Names the platform's protoc. -->
      <extension><groupId>kr.motd.maven</groupId><artifactId>os-maven-plugin</artifactId><version>${os-plugin.version}</version></extension>
    </extensions>
    <pluginManagement>
      <plugins>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId><artifactId>maven-dependency-plugin</artifactId><version>${dependency-plugin.version}</version>
        </plugin>
        <plugin>
          <groupId>org.apache.maven.plugins</groupId><artifactId>maven-jar-plugin</artifactId><version>${jar-plugin.version}</version>
        </plugin>
        <plugin>
          <groupId>org.xolstice.maven.plugins</groupId><artifactId>protobuf-maven-plugin</artifactId><version>${protobuf-plugin.version}</version>
          <configuration>
            <protocArtifact>com.google.protobuf:protoc:${protobuf.version}:exe:${os.detected.classifier}</protocArtifact>
            <protoSourceRoot>${project.basedir}/src/main/protobuf</protoSourceRoot>
          </configuration>
        </plugin>
      </plugins>
    </pluginManagement>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-enforcer-plugin</artifactId><version>${enforcer-plugin.version}</version>
        <executions>
          <execution>
            <id>tools</id>
            <goals><goal>enforce</goal></goals>
            <configuration>
              <rules>
                <requireJavaVersion>
                  <version>${supported.jdks}</version>
                  <message>Maven runs on JDK ${java.version}: set JAVA_HOME to a JDK from 17 to 25. bin/build also accepts later ones.</message>
                </requireJavaVersion>
                <requireMavenVersion>
                  <version>[3.10,)</version>
                  <message>Maven ${maven.version} is too old: install Maven 3.10 or later, or run ./mvnw.</message>
                </requireMavenVersion>
              </rules>
            </configuration>
          </execution>
          <execution>
            <id>omitted-tests</id>
            <phase>test</phase>
            <goals><goal>enforce</goal></goals>
            <configuration>
              <skip>${skipTests}</skip>
              <rules>
                <requireProperty>
                  <level>WARN</level>
                  <property>skip.end-to-end</property>
                  <regex>false</regex>
                  <regexMessage>Slow tests and those that need root, mounts or servers are left out. 'sudo bin/test --all' runs them, with the profile 'system'.</regexMessage>
                </requireProperty>
              </rules>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-compiler-plugin</artifactId><version>${compiler-plugin.version}</version>
        <configuration>
          <release>17</release>
          <parameters>true</parameters>
          <showWarnings>true</showWarnings>
          <compilerArgs>
            <arg>-Xlint:all,-processing,-serial,-classfile,-options,-path</arg>
            <arg>-Werror</arg>
            <arg>-XDcompilePolicy=simple</arg>
            <arg>-XDprocloader=PooledLinterLoader</arg>
            <arg>--should-stop=ifError=FLOW</arg>
            <arg>${errorprone} -XepExcludedPaths:.*/target/generated.* -Xep:NullAway:ERROR -XepOpt:NullAway:AnnotatedPackages=io.curvefs -XepOpt:NullAway:UnannotatedSubPackages=io.curvefs.proto,io.curvefs.csi.proto -XepOpt:NullAway:ExcludedFieldAnnotations=picocli.CommandLine.Option,picocli.CommandLine.Parameters,picocli.CommandLine.Spec,picocli.CommandLine.Mixin,picocli.CommandLine.ParentCommand,org.junit.jupiter.api.io.TempDir</arg>
          </compilerArgs>
          <annotationProcessorPaths>
            <path><groupId>com.google.errorprone</groupId><artifactId>error_prone_core</artifactId><version>${errorprone.version}</version></path>
            <path><groupId>com.uber.nullaway</groupId><artifactId>nullaway</artifactId><version>${nullaway.version}</version></path>
          </annotationProcessorPaths>
        </configuration>
        <executions>
          <execution>
            <id>default-testCompile</id>
            <configuration>
              <skip>${skip.test.compile}</skip>
              <!-- Null checks guard what ships; a test that meets a null fails by itself. -->
              <compilerArgs combine.self="override">
                <arg>-Xlint:all,-processing,-serial,-classfile,-options,-path</arg>
                <arg>-Werror</arg>
                <arg>-XDcompilePolicy=simple</arg>
                <arg>-XDprocloader=PooledLinterLoader</arg>
                <arg>--should-stop=ifError=FLOW</arg>
                <arg>${errorprone} -XepCompilingTestOnlyCode -XepExcludedPaths:.*/(target/generated.*|(${unlinted.tests})[.]java)</arg>
              </compilerArgs>
              <annotationProcessorPaths combine.self="override">
                <path><groupId>com.google.errorprone</groupId><artifactId>error_prone_core</artifactId><version>${errorprone.version}</version></path>
                <path><groupId>org.openjdk.jmh</groupId><artifactId>jmh-generator-annprocess</artifactId><version>${jmh.version}</version></path>
              </annotationProcessorPaths>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId><artifactId>maven-surefire-plugin</artifactId><version>${surefire-plugin.version}</version>
        <configuration>
          <argLine>${test.jvm.args}</argLine>
          <environmentVariables>
            <!-- The AWS SDK would look for credentials at an address of a cloud's own. -->
            <AWS_EC2_METADATA_DISABLED>true</AWS_EC2_METADATA_DISABLED>
            <!-- Where the metaservers of tests leave their tokens. -->
            <XDG_CONFIG_HOME>${project.basedir}/target/config</XDG_CONFIG_HOME>
          </environmentVariables>
          <systemPropertyVariables>
            <curvefs.test.output>${project.build.directory}</curvefs.test.output>
          </systemPropertyVariables>
          <reportsDirectory>${project.basedir}/target/surefire-reports</reportsDirectory>
          <forkCount>${test.forks}</forkCount>
          <!-- The default order is that of the directory, which differs between machines. -->
          <runOrder>alphabetical</runOrder>
          <trimStackTrace>false</trimStackTrace>
          <redirectTestOutputToFile>true</redirectTestOutputToFile>
          <groups>${included.test.groups}</groups>
          <excludedGroups>${excluded.test.groups}</excludedGroups>
          <forkedProcessExitTimeoutInSeconds>60</forkedProcessExitTimeoutInSeconds>
        </configuration>
      </plugin>
      <!-- Replaces ${revision} in the POMs that 'mvn install' publishes, because other projects cannot resolve it. -->
      <plugin>
        <groupId>org.codehaus.mojo</groupId><artifactId>flatten-maven-plugin</artifactId><version>${flatten-plugin.version}</version>
        <configuration>
          <flattenMode>resolveCiFriendliesOnly</flattenMode>
          <updatePomFile>true</updatePomFile>
          <outputDirectory>${project.build.directory}</outputDirectory>
        </configuration>
        <executions>
          <execution><goals><goal>flatten</goal></goals><phase>verify</phase></execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>com.diffplug.spotless</groupId><artifactId>spotless-maven-plugin</artifactId><version>${spotless-plugin.version}</version>
        <configuration>
          <java>
            <googleJavaFormat><version>${google-java-format.version}</version></googleJavaFormat>
            <removeUnusedImports/>
          </java>
        </configuration>
        <executions>
          <execution><goals><goal>check</goal></goals><phase>process-sources</phase></execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <!-- Adds the slow tests, and those that need root, system packages or the packaged jars. bin/test provides these.
         -Dtest activates the profile too, so that a named test is not left out. -->
    <profile>
      <id>system</id>
      <activation><property><name>test</name></property></activation>
      <properties>
        <excluded.test.groups>long</excluded.test.groups>
        <skip.end-to-end>false</skip.end-to-end>
      </properties>
    </profile>
    <!-- For bin/build and the quick and long runs of bin/test: no linters and no format check. The output directory is separate,
         so that other builds never take these unchecked classes for up to date. -->
    <profile>
      <id>quick</id>
      <properties><supported.jdks>[17,)</supported.jdks></properties>
      <build>
        <directory>${project.basedir}/target/quick</directory>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId><artifactId>maven-compiler-plugin</artifactId>
            <configuration>
              <proc>none</proc>
              <compilerArgs combine.self="override"/>
              <annotationProcessorPaths combine.self="override"/>
            </configuration>
            <executions>
              <execution>
                <id>default-testCompile</id>
                <configuration>
                  <compilerArgs combine.self="override"/>
                  <annotationProcessorPaths combine.self="override"/>
                </configuration>
              </execution>
            </executions>
          </plugin>
          <plugin>
            <groupId>com.diffplug.spotless</groupId><artifactId>spotless-maven-plugin</artifactId>
            <executions><execution><id>default</id><phase>none</phase></execution></executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
