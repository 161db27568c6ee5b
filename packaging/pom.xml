<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.etcdagent</groupId>
    <artifactId>etcd-agent-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
    <relativePath>../pom.xml</relativePath>
  </parent>
  <artifactId>etcd-agent-packaging</artifactId>
  <name>etcd-agent: packaging</name>
  <description>The .deb and .rpm packages, the quickstart, host tests and benchmarks.</description>

  <dependencies>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-daemon</artifactId>
    </dependency>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-ctl</artifactId>
    </dependency>
    <!-- "provided" keeps it out of the image. The daemon already has all of its dependencies. -->
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-testkit</artifactId>
      <scope>provided</scope>
    </dependency>
    <!-- For ChildProcessMain, with which the quickstart runs agents without systemd. -->
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-daemon</artifactId>
      <version>${project.version}</version>
      <type>test-jar</type>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-assembly-plugin</artifactId>
        <configuration>
          <appendAssemblyId>false</appendAssemblyId>
          <attach>false</attach>
        </configuration>
        <executions>
          <execution>
            <id>image</id>
            <phase>package</phase>
            <goals>
              <goal>single</goal>
            </goals>
            <configuration>
              <descriptors>
                <descriptor>src/main/assembly/image.xml</descriptor>
              </descriptors>
              <finalName>image</finalName>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <executions>
          <execution>
            <id>quickstart-libraries</id>
            <phase>package</phase>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <includeScope>provided</includeScope>
              <includeArtifactIds>etcd-agent-testkit</includeArtifactIds>
              <outputDirectory>${project.build.directory}/quickstart-lib</outputDirectory>
            </configuration>
          </execution>
          <execution>
            <id>quickstart-agent</id>
            <phase>package</phase>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <includeArtifactIds>etcd-agent-daemon</includeArtifactIds>
              <includeClassifiers>tests</includeClassifiers>
              <outputDirectory>${project.build.directory}/quickstart-lib</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
