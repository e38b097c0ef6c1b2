<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.flaredb</groupId>
    <artifactId>flaredb-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>

  <artifactId>rdb-storage</artifactId>
  <description>RocksDB: column families, raw and CAS operations, atomic batches.</description>

  <properties>
    <flaredb.module.name>io.flaredb.storage</flaredb.module.name>
  </properties>

  <dependencies>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-bytes</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-runtime</artifactId>
    </dependency>
    <dependency>
      <groupId>org.rocksdb</groupId>
      <artifactId>rocksdbjni</artifactId>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-api</artifactId>
    </dependency>
    <dependency>
      <groupId>net.jqwik</groupId>
      <artifactId>jqwik</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-testfaults</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
