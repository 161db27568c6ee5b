<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.etcdagent</groupId>
    <artifactId>etcd-agent-parent</artifactId>
    <version>0.7.0-SNAPSHOT</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>
  <artifactId>etcd-agent-ctl</artifactId>
  <name>etcd-agent: etcd-agentctl</name>
  <description>The command-line client.</description>

  <dependencies>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-protocol</artifactId>
    </dependency>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-datadir</artifactId>
    </dependency>
    <dependency>
      <groupId>com.google.protobuf</groupId>
      <artifactId>protobuf-java</artifactId>
    </dependency>
    <dependency>
      <groupId>io.avaje</groupId>
      <artifactId>avaje-json-core</artifactId>
    </dependency>
    <dependency>
      <groupId>io.avaje</groupId>
      <artifactId>avaje-jsonb</artifactId>
    </dependency>
    <dependency>
      <groupId>info.picocli</groupId>
      <artifactId>picocli</artifactId>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <!-- The simulation reuses CtlFixture. -->
        <artifactId>maven-jar-plugin</artifactId>
        <executions>
          <execution>
            <id>tests</id>
            <goals>
              <goal>test-jar</goal>
            </goals>
          </execution>
        </executions>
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
        <!-- The golden files are recorded from real agents. -->
        <dependency>
          <groupId>io.etcdagent</groupId>
          <artifactId>etcd-agent-testkit</artifactId>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>io.etcdagent</groupId>
          <artifactId>etcd-agent-daemon</artifactId>
          <version>${project.version}</version>
          <scope>test</scope>
        </dependency>
        <dependency>
          <groupId>io.etcdagent</groupId>
          <artifactId>etcd-agent-daemon</artifactId>
          <version>${project.version}</version>
          <type>test-jar</type>
          <scope>test</scope>
        </dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
