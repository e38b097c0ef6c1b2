<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.flaredb</groupId>
    <artifactId>flaredb-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>

  <artifactId>rdb-cli</artifactId>
  <description>The flaredb command-line tool.</description>

  <properties>
    <flaredb.module.name>io.flaredb.cli</flaredb.module.name>
    <!-- The RocksDB native library for the build machine, set by the profiles below. On other
         platforms it stays "none", and RocksDB extracts the library at every start. -->
    <rocksdb.native.file>none</rocksdb.native.file>
    <!-- Skips the ahead-of-time cache, which speeds up startup but adds seconds to the build. -->
    <flaredb.aot.skip>false</flaredb.aot.skip>
    <!-- Picocli sets these fields. -->
    <errorprone.flags>-XepOpt:NullAway:ExcludedFieldAnnotations=picocli.CommandLine.Spec,picocli.CommandLine.Mixin,picocli.CommandLine.Parameters,picocli.CommandLine.Option</errorprone.flags>
  </properties>

  <dependencies>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-bytes</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-rpc</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-client</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-embedded</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-pd</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-server</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-bench</artifactId>
    </dependency>
    <dependency>
      <groupId>info.picocli</groupId>
      <artifactId>picocli</artifactId>
    </dependency>
    <dependency>
      <groupId>com.google.code.gson</groupId>
      <artifactId>gson</artifactId>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-api</artifactId>
    </dependency>
    <!-- The logging backend is "provided" to keep it out of target/lib/*, which client programs
         use as their class path. Unconfigured, Logback would write debug output to their stdout.
         The build copies it to target/lib/logging, which only the manifest refers to. -->
    <dependency>
      <groupId>ch.qos.logback</groupId>
      <artifactId>logback-classic</artifactId>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>jul-to-slf4j</artifactId>
      <scope>provided</scope>
    </dependency>
  </dependencies>

  <build>
    <finalName>flaredb</finalName>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <!-- Runs before the jar is built: bin/flaredb assumes that these files exist if the jar does. -->
          <execution>
            <id>libraries</id>
            <phase>prepare-package</phase>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <includeScope>runtime</includeScope>
              <outputDirectory>${project.build.directory}/lib</outputDirectory>
            </configuration>
          </execution>
          <execution>
            <id>logging-backend</id>
            <phase>prepare-package</phase>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <includeArtifactIds>logback-classic,logback-core,jul-to-slf4j</includeArtifactIds>
              <stripVersion>true</stripVersion>
              <outputDirectory>${project.build.directory}/lib/logging</outputDirectory>
            </configuration>
          </execution>
          <execution>
            <id>native-library</id>
            <phase>prepare-package</phase>
            <goals>
              <goal>unpack-dependencies</goal>
            </goals>
            <configuration>
              <includeArtifactIds>rocksdbjni</includeArtifactIds>
              <includes>${rocksdb.native.file}</includes>
              <outputDirectory>${project.build.directory}/native</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <archive>
            <manifest>
              <addClasspath>true</addClasspath>
              <classpathPrefix>lib/</classpathPrefix>
              <mainClass>io.flaredb.cli.Main</mainClass>
              <addDefaultImplementationEntries>true</addDefaultImplementationEntries>
            </manifest>
            <manifestEntries>
              <Class-Path>lib/logging/logback-classic.jar lib/logging/logback-core.jar lib/logging/jul-to-slf4j.jar</Class-Path>
              <Enable-Native-Access>ALL-UNNAMED</Enable-Native-Access>
            </manifestEntries>
          </archive>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>exec-maven-plugin</artifactId>
        <executions>
          <!-- Runs after the jar is built, because the cache is only valid for that jar. -->
          <execution>
            <id>aot-cache</id>
            <phase>package</phase>
            <goals>
              <goal>exec</goal>
            </goals>
            <configuration>
              <executable>${project.basedir}/../bin/flaredb</executable>
              <arguments>
                <argument>aot-train</argument>
              </arguments>
              <!-- Method profiles are not recorded: profiles from short commands slow servers permanently.
                   The cache path is relative, because the flags cannot contain spaces. -->
              <workingDirectory>${project.build.directory}</workingDirectory>
              <environmentVariables>
                <FLAREDB_IN_BUILD>yes</FLAREDB_IN_BUILD>
                <FLAREDB_LOG_LEVEL>off</FLAREDB_LOG_LEVEL>
                <FLAREDB_JAVA_OPTS>-XX:AOTCacheOutput=flaredb.aot -XX:+UnlockDiagnosticVMOptions -XX:-AOTRecordTraining</FLAREDB_JAVA_OPTS>
              </environmentVariables>
              <outputFile>${project.build.directory}/training.log</outputFile>
              <!-- The cache is optional, so a failed training run does not fail the build. -->
              <successCodes>
                <successCode>0</successCode>
                <successCode>1</successCode>
                <successCode>5</successCode>
                <successCode>137</successCode>
              </successCodes>
              <skip>${flaredb.aot.skip}</skip>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <id>linux-x86_64</id>
      <activation>
        <os>
          <name>linux</name>
          <arch>amd64</arch>
        </os>
      </activation>
      <properties>
        <rocksdb.native.file>librocksdbjni-linux64.so</rocksdb.native.file>
      </properties>
    </profile>
    <profile>
      <id>linux-aarch64</id>
      <activation>
        <os>
          <name>linux</name>
          <arch>aarch64</arch>
        </os>
      </activation>
      <properties>
        <rocksdb.native.file>librocksdbjni-linux-aarch64.so</rocksdb.native.file>
      </properties>
    </profile>
    <profile>
      <id>macos-aarch64</id>
      <activation>
        <os>
          <family>mac</family>
          <arch>aarch64</arch>
        </os>
      </activation>
      <properties>
        <rocksdb.native.file>librocksdbjni-osx-arm64.jnilib</rocksdb.native.file>
      </properties>
    </profile>
  </profiles>
</project>
