<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.flaredb</groupId>
    <artifactId>flaredb-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>

  <artifactId>rdb-embedded</artifactId>
  <description>Runs FlareDB in the application's process, with the client API and no network.</description>

  <properties>
    <flaredb.module.name>io.flaredb.embedded</flaredb.module.name>
  </properties>

  <dependencies>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-client</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-pd</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-server</artifactId>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <!-- ModiTect rejects a jar that already has a descriptor from an earlier build. -->
          <forceCreation>true</forceCreation>
        </configuration>
      </plugin>
      <plugin>
        <!-- The other FlareDB jars are automatic modules and cannot require anything. This descriptor makes
             the JVM resolve their dependencies, so that a modular application needs no add-modules option.
             It is added to the finished jar; the module is compiled and tested on the class path. -->
        <groupId>org.moditect</groupId>
        <artifactId>moditect-maven-plugin</artifactId>
        <executions>
          <execution>
            <id>module-descriptor</id>
            <phase>package</phase>
            <goals>
              <goal>add-module-info</goal>
            </goals>
            <configuration>
              <overwriteExistingFiles>true</overwriteExistingFiles>
              <module>
                <moduleInfoSource>
                  module ${flaredb.module.name} {
                    requires transitive io.flaredb.bytes;
                    requires transitive io.flaredb.client;
                    requires io.flaredb.jraft;
                    requires io.flaredb.kv;
                    requires io.flaredb.net;
                    requires io.flaredb.pd;
                    requires io.flaredb.proto;
                    requires io.flaredb.raft;
                    requires io.flaredb.rpc;
                    requires io.flaredb.runtime;
                    requires io.flaredb.server;
                    requires io.flaredb.storage;

                    requires com.google.common;
                    requires com.google.gson;
                    requires org.apache.commons.io;
                    requires org.apache.commons.lang3;
                    requires org.jctools.core;
                    requires org.objectweb.asm;
                    requires org.slf4j;

                    requires java.logging;
                    requires java.management;
                    requires jdk.management;
                    requires jdk.unsupported;

                    provides io.flaredb.client.internal.spi.EmbeddedProvider with io.flaredb.embedded.EmbeddedFlareDb;
                  }
                </moduleInfoSource>
              </module>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <!-- ModiTect replaces the jar with a temporary file that only its owner can read. -->
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-antrun-plugin</artifactId>
        <executions>
          <execution>
            <id>jar-permissions</id>
            <phase>package</phase>
            <goals>
              <goal>run</goal>
            </goals>
            <configuration>
              <target>
                <setpermissions mode="644" nonPosixMode="pass">
                  <file file="${project.build.directory}/${project.build.finalName}.jar" />
                </setpermissions>
              </target>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <!-- Lists the jars that a dependent application receives, for HostApplicationIT. -->
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <id>runtime-dependencies</id>
            <phase>package</phase>
            <goals>
              <goal>build-classpath</goal>
            </goals>
            <configuration>
              <includeScope>runtime</includeScope>
              <outputFile>${project.build.directory}/dependencies.path</outputFile>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
