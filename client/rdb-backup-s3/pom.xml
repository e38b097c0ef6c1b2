<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.flaredb</groupId>
    <artifactId>flaredb-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>

  <artifactId>rdb-backup-s3</artifactId>
  <description>Stores backups in Amazon S3 or a compatible object store.</description>

  <properties>
    <flaredb.module.name>io.flaredb.backup.s3</flaredb.module.name>
    <awssdk.version>2.61.10</awssdk.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-client</artifactId>
      <scope>provided</scope> <!-- the application chooses the plain or the shaded client -->
    </dependency>
    <dependency>
      <groupId>software.amazon.awssdk</groupId>
      <artifactId>s3</artifactId>
      <version>${awssdk.version}</version>
      <exclusions>
        <exclusion>
          <groupId>software.amazon.awssdk</groupId>
          <artifactId>netty-nio-client</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <!-- For roles, such as those of Kubernetes service accounts. -->
    <dependency>
      <groupId>software.amazon.awssdk</groupId>
      <artifactId>sts</artifactId>
      <version>${awssdk.version}</version>
      <exclusions>
        <exclusion>
          <groupId>software.amazon.awssdk</groupId>
          <artifactId>netty-nio-client</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>software.amazon.awssdk</groupId>
      <artifactId>apache5-client</artifactId>
      <version>${awssdk.version}</version>
    </dependency>
    <dependency>
      <groupId>io.flaredb</groupId>
      <artifactId>rdb-testcerts</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
