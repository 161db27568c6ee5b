<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.etcdagent</groupId>
    <artifactId>etcd-agent-parent</artifactId>
    <version>0.7.0</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>
  <artifactId>etcd-agent-demo</artifactId>
  <name>etcd-agent: demo</name>
  <description>The quickstart, and an agent that runs etcd as its child process. Not shipped.</description>

  <dependencies>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-daemon</artifactId>
    </dependency>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-testkit</artifactId>
    </dependency>
  </dependencies>
</project>
