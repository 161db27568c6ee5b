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
  <artifactId>etcd-agent-simulation</artifactId>
  <name>etcd-agent: simulation</name>
  <description>Tests that run the real agents and the client on a simulated clock, hosts and etcd, with faults that a seed chooses.</description>

  <dependencies>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-daemon</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-ctl</artifactId>
      <scope>test</scope>
    </dependency>
    <!-- To check the simulated etcd against a real one. -->
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-testkit</artifactId>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>com.tngtech.archunit</groupId>
      <artifactId>archunit</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <properties>
    <!-- This module has only tests, and so no jar. -->
    <maven.install.skip>true</maven.install.skip>
  </properties>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <skipIfEmpty>true</skipIfEmpty>
        </configuration>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <profile>
      <!-- A build with -Dmaven.test.skip creates no test jars, so it must not ask for them. -->
      <id>test-dependencies</id>
      <activation>
        <property>
          <name>!maven.test.skip</name>
        </property>
      </activation>
      <dependencies>
        <!-- The fixtures of other modules' tests, such as the writers of etcd's file formats. -->
        <dependency>
          <groupId>io.etcdagent</groupId>
          <artifactId>etcd-agent-protocol</artifactId>
          <version>${project.version}</version>
          <type>test-jar</type>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>io.etcdagent</groupId>
          <artifactId>etcd-agent-datadir</artifactId>
          <version>${project.version}</version>
          <type>test-jar</type>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>io.etcdagent</groupId>
          <artifactId>etcd-agent-daemon</artifactId>
          <version>${project.version}</version>
          <type>test-jar</type>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>io.etcdagent</groupId>
          <artifactId>etcd-agent-ctl</artifactId>
          <version>${project.version}</version>
          <type>test-jar</type>
          <scope>test</scope>
        </dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
