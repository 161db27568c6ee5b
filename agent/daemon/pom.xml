<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 http://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>io.etcdagent</groupId>
    <artifactId>etcd-agent-parent</artifactId>
    <version>0.1.0-SNAPSHOT</version>
    <relativePath>../../pom.xml</relativePath>
  </parent>
  <artifactId>etcd-agent-daemon</artifactId>
  <name>etcd-agent: daemon</name>
  <description>The daemon beside an etcd member.</description>

  <dependencies>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-protocol</artifactId>
    </dependency>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-systemd</artifactId>
    </dependency>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-datadir</artifactId>
    </dependency>
    <dependency>
      <groupId>io.etcdagent</groupId>
      <artifactId>etcd-agent-datadir</artifactId>
      <version>${project.version}</version>
      <type>test-jar</type>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>io.etcd</groupId>
      <artifactId>jetcd-core</artifactId>
      <!-- We speak through the gRPC stubs that jetcd generates, on channels of our own: jetcd's
           client has no deadlines, goes on with a call that was cancelled, and dials anew for each
           status. Without its client nothing loads Vert.x, Failsafe or google.rpc: 8 MB less on
           every node. -->
      <exclusions>
        <exclusion>
          <groupId>io.vertx</groupId>
          <artifactId>*</artifactId>
        </exclusion>
        <exclusion>
          <groupId>dev.failsafe</groupId>
          <artifactId>failsafe</artifactId>
        </exclusion>
        <exclusion>
          <groupId>com.google.api.grpc</groupId>
          <artifactId>proto-google-common-protos</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>io.netty</groupId>
      <artifactId>netty-codec-http</artifactId>
    </dependency>
    <dependency>
      <groupId>io.netty</groupId>
      <artifactId>netty-transport-classes-epoll</artifactId>
    </dependency>
    <dependency>
      <groupId>io.netty</groupId>
      <artifactId>netty-transport-native-epoll</artifactId>
      <classifier>linux-x86_64</classifier>
      <scope>runtime</scope>
    </dependency>
    <dependency>
      <groupId>io.netty</groupId>
      <artifactId>netty-transport-native-epoll</artifactId>
      <classifier>linux-aarch_64</classifier>
      <scope>runtime</scope>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-api</artifactId>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-jdk14</artifactId>
      <scope>runtime</scope>
    </dependency>
    <dependency>
      <groupId>org.snakeyaml</groupId>
      <artifactId>snakeyaml-engine</artifactId>
    </dependency>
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
    <dependency>
      <groupId>com.code-intelligence</groupId>
      <artifactId>jazzer-junit</artifactId>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <properties>
    <!-- Which cases of the fault matrix: some, all, or the name of one. -->
    <faults>some</faults>
    <!-- Chooses a few of those: any text, such as the name of a commit. -->
    <faults.seed/>
  </properties>

  <build>
    <plugins>
      <plugin>
        <!-- The quickstart and the tests of other modules run agents without systemd (ChildProcessMain). -->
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
      <plugin>
        <artifactId>maven-surefire-plugin</artifactId>
        <configuration>
          <!-- Tests of clusters wait for half of their time. By this order the long ones begin first. -->
          <forkCount>2</forkCount>
          <runOrder>alphabetical</runOrder>
          <!-- Most tests are over before code that was compiled better would pay. -->
          <argLine>${test.jvm.args} -XX:TieredStopAtLevel=1</argLine>
          <systemPropertyVariables>
            <faults>${faults}</faults>
            <faults.seed>${faults.seed}</faults.seed>
            <!-- As Main says it, before whichever test is the first that speaks TLS. -->
            <jdk.tls.rejectClientInitiatedRenegotiation>true</jdk.tls.rejectClientInitiatedRenegotiation>
          </systemPropertyVariables>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
