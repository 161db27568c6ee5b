package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.GoldenCluster.Node;
import io.etcdagent.ctl.core.AgentOptions;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.text.Paragraph;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.TestAgent;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Runs {@code etcd-agentctl} with an {@code ssh} that runs the remote command on this machine, against the agent of the
 * member that has the host's name. That takes a process of its own, because a JVM cannot change its {@code PATH}.
 */
final class FakeSsh {

    private static final long TIMEOUT_MINUTES = 5;

    private final GoldenCluster cluster;
    private final Path bin;

    FakeSsh(GoldenCluster cluster) throws IOException {
        this.cluster = cluster;
        this.bin = Files.createDirectory(cluster.directory().resolve("bin"));
        for (TestAgent agent : cluster.agents().all()) {
            Files.createSymbolicLink(bin.resolve(agent.name() + ".sock"), agent.socket());
        }
        // A request to the master (-O) has no command, and fails because there is no master.
        Commands.writeScript(bin.resolve("ssh"), """
                while [ "$1" != -- ]; do shift; done
                [ $# = 3 ] || exit 255
                %s='%s'/$2.sock exec sh -c "$3"
                """.formatted(AgentOptions.SOCKET_VARIABLE, bin));
        Commands.writeScript(bin.resolve("sudo"), "exit 1");
        Commands.writeScript(bin.resolve("etcd-agentctl"), launch(Main.class));
        Commands.writeScript(bin.resolve("client"), launch(FakeSsh.class));
    }

    private static String launch(Class<?> mainClass) {
        return "exec '%s/bin/java' -XX:TieredStopAtLevel=1 -XX:+UseSerialGC %s \"$@\""
                .formatted(System.getProperty("java.home"), mainClass.getName());
    }

    /** Returns the option that lists the nodes' hosts. */
    static String hosts(Node... nodes) {
        return Stream.of(nodes)
                .map(node -> "ssh://" + node.agent().name())
                .collect(Collectors.joining(",", "--host ", ""));
    }

    /** Runs a command, answers any prompt, and adds both output streams to the transcript, without marking either. */
    void run(String commandLine, String answer) throws IOException, InterruptedException {
        Path output = bin.resolve("output");
        ProcessBuilder builder = new ProcessBuilder(bin.resolve("client").toString(), commandLine, answer)
                .redirectInput(new File("/dev/null"))
                .redirectErrorStream(true)
                .redirectOutput(output.toFile());
        builder.environment().put("PATH", bin + ":" + System.getenv("PATH"));
        builder.environment().put("CLASSPATH", System.getProperty("java.class.path"));
        builder.environment().put("COLUMNS", "2000");
        Process process = builder.start();
        try {
            boolean exited = process.waitFor(TIMEOUT_MINUTES, TimeUnit.MINUTES);
            List<String> lines = Files.readAllLines(output, UTF_8);
            assertTrue(exited, () -> commandLine + " did not exit. Output:\n" + String.join("\n", lines));
            cluster.transcript().add("$ etcd-agentctl " + commandLine, lines, "exit " + process.exitValue());
        } finally {
            process.destroyForcibly();
        }
    }

    /** Runs the command line in the first argument, on a terminal where the operator types the second. */
    public static void main(String[] arguments) {
        BufferedReader in = new BufferedReader(new StringReader("")) {
            @Override
            public String readLine() {
                System.err.println(arguments[1]);
                return arguments[1];
            }
        };
        Terminal terminal = new Terminal(
                System.out,
                System.err,
                in,
                true,
                false,
                false,
                Optional.empty(),
                Paragraph.UNLIMITED,
                Paragraph.UNLIMITED);
        System.exit(Main.run(terminal, System.getenv(), InstantSource.system(), CtlRun.split(arguments[0])));
    }
}
