<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.flaredb</groupId>
    <artifactId>flaredb-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>

  <artifactId>rdb-it</artifactId>
  <description>Whole-process tests.</description>

  <properties>
    <!-- Each test class starts its own processes, which saturate the CPU cores. -->
    <flaredb.test.classes>2</flaredb.test.classes>
    <log4j.version>2.25.3</log4j.version>
    <older.grpc.version>1.68.1</older.grpc.version>
    <older.protobuf.version>3.25.5</older.protobuf.version>
    <!-- The sizes of the crash and failover tests, and whether a missing tool fails a test. The
         scripts and CI override these properties. -->
    <flaredb.it.kills>3</flaredb.it.kills>
    <flaredb.it.powerLosses>2</flaredb.it.powerLosses>
    <flaredb.it.failovers>2</flaredb.it.failovers>
    <flaredb.it.missedWrites>10000</flaredb.it.missedWrites>
    <flaredb.it.crashPoints>1</flaredb.it.crashPoints>
    <flaredb.it.strict>false</flaredb.it.strict>
    <!-- Test servers run for only seconds, so the C2 compiler would waste CPU time. The other flags
         reduce startup time by a tenth. The scripts for long runs use the production flags. -->
    <flaredb.it.javaOptions>-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:+UnlockDiagnosticVMOptions -XX:ArchiveRelocationMode=0</flaredb.it.javaOptions>
  </properties>

  <dependencies>
    <dependency>
      <!-- The jar under test. This dependency also builds every module before the architecture test
           runs. -->
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-cli</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>com.google.errorprone</groupId>
      <artifactId>error_prone_annotations</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>com.google.code.gson</groupId>
      <artifactId>gson</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.knowm.xchart</groupId>
      <artifactId>xchart</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <!-- The backend for stores that run in a test's JVM. rdb-cli does not export its own. -->
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-jdk14</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>com.tngtech.archunit</groupId>
      <artifactId>archunit</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <!-- Creates RocksDB databases that FlareDB did not write, and validates the power-loss
           simulation against plain RocksDB. -->
      <groupId>org.rocksdb</groupId>
      <artifactId>rocksdbjni</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <skipIfEmpty>true</skipIfEmpty>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <!-- Libraries of the host applications in HostApplicationIT. -->
            <id>host-libraries</id>
            <phase>pre-integration-test</phase>
            <goals>
              <goal>copy</goal>
            </goals>
            <configuration>
              <outputDirectory>${project.build.directory}/host-libraries</outputDirectory>
              <artifactItems>
                <artifactItem>
                  <groupId>org.apache.logging.log4j</groupId>
                  <artifactId>log4j-api</artifactId>
                  <version>${log4j.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>org.apache.logging.log4j</groupId>
                  <artifactId>log4j-core</artifactId>
                  <version>${log4j.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>com.lmax</groupId>
                  <artifactId>disruptor</artifactId>
                  <version>4.0.0</version>
                </artifactItem>
                <artifactItem>
                  <groupId>com.alipay.sofa</groupId>
                  <artifactId>jraft-core</artifactId>
                </artifactItem>
              </artifactItems>
            </configuration>
          </execution>
          <execution>
            <!-- Downloads the older libraries that ClientCompatibilityIT runs against. -->
            <id>older-libraries</id>
            <phase>pre-integration-test</phase>
            <goals>
              <goal>copy</goal>
            </goals>
            <configuration>
              <outputDirectory>${project.build.directory}/older-libraries</outputDirectory>
              <artifactItems>
                <artifactItem>
                  <groupId>io.grpc</groupId>
                  <artifactId>grpc-api</artifactId>
                  <version>${older.grpc.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>io.grpc</groupId>
                  <artifactId>grpc-context</artifactId>
                  <version>${older.grpc.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>io.grpc</groupId>
                  <artifactId>grpc-core</artifactId>
                  <version>${older.grpc.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>io.grpc</groupId>
                  <artifactId>grpc-netty-shaded</artifactId>
                  <version>${older.grpc.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>io.grpc</groupId>
                  <artifactId>grpc-protobuf</artifactId>
                  <version>${older.grpc.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>io.grpc</groupId>
                  <artifactId>grpc-protobuf-lite</artifactId>
                  <version>${older.grpc.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>io.grpc</groupId>
                  <artifactId>grpc-stub</artifactId>
                  <version>${older.grpc.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>io.grpc</groupId>
                  <artifactId>grpc-util</artifactId>
                  <version>${older.grpc.version}</version>
                </artifactItem>
                <artifactItem>
                  <groupId>com.google.protobuf</groupId>
                  <artifactId>protobuf-java</artifactId>
                  <version>${older.protobuf.version}</version>
                </artifactItem>
              </artifactItems>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-failsafe-plugin</artifactId>
        <executions>
          <execution>
            <goals>
              <goal>integration-test</goal>
              <goal>verify</goal>
            </goals>
            <configuration>
              <argLine>${flaredb.test.jvm.flags}</argLine>
              <trimStackTrace>false</trimStackTrace>
              <systemPropertyVariables>
                <flaredb.it.kills>${flaredb.it.kills}</flaredb.it.kills>
                <flaredb.it.powerLosses>${flaredb.it.powerLosses}</flaredb.it.powerLosses>
                <flaredb.it.failovers>${flaredb.it.failovers}</flaredb.it.failovers>
                <flaredb.it.missedWrites>${flaredb.it.missedWrites}</flaredb.it.missedWrites>
                <flaredb.it.crashPoints>${flaredb.it.crashPoints}</flaredb.it.crashPoints>
                <flaredb.it.strict>${flaredb.it.strict}</flaredb.it.strict>
                <flaredb.it.javaOptions>${flaredb.it.javaOptions}</flaredb.it.javaOptions>
              </systemPropertyVariables>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
