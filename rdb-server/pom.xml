<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.flaredb</groupId>
    <artifactId>flaredb-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
  </parent>

  <artifactId>rdb-server</artifactId>
  <description>The store: region peers, the request handler and the gRPC services.</description>

  <properties>
    <flaredb.module.name>io.flaredb.server</flaredb.module.name>
    <!-- Most of these tests wait for elections and timeouts. -->
    <flaredb.test.classes>5</flaredb.test.classes>
  </properties>

  <dependencies>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-bytes</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-proto</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-net</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-rpc</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-storage</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-kv</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-raft</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-client</artifactId>
    </dependency>
    <dependency>
      <groupId>io.grpc</groupId>
      <artifactId>grpc-netty-shaded</artifactId>
    </dependency>
    <dependency>
      <groupId>io.grpc</groupId>
      <artifactId>grpc-services</artifactId>
    </dependency>
    <dependency>
      <groupId>io.micrometer</groupId>
      <artifactId>micrometer-core</artifactId>
    </dependency>
    <dependency>
      <groupId>org.hdrhistogram</groupId>
      <artifactId>HdrHistogram</artifactId>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-api</artifactId>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-testcerts</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
