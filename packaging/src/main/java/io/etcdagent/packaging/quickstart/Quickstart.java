package io.etcdagent.packaging.quickstart;

import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Outage;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.Workload;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Demonstrates a rolling restart under write load, and reports the observed outages. Arguments: the image directory,
 * the number of members, and optionally "keep" to leave the cluster running. Exits with 0 only if no problem was found.
 */
final class Quickstart {

    /** The number of writes per writer to wait for in the warm-up, and before and after the restart. */
    private static final int BASELINE_WRITES = 50;

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private Quickstart() {}

    public static void main(String[] args) throws IOException, InterruptedException {
        int members = Integer.parseInt(args[1]);
        System.out.println("Starting a " + members + "-member cluster (etcd " + EtcdBinaries.version()
                + ") with one agent per member");
        DemoCluster cluster = DemoCluster.start(Path.of(args[0]), members);
        System.out.println("The cluster is healthy. Starting the write load");
        warmUp(cluster);
        Report report = rollingRestart(cluster);
        if (List.of(args).contains("keep")) {
            printUsage(cluster);
        }
        report.lines().forEach(System.out::println);
        System.exit(report.problems().isEmpty() ? 0 : 1);
    }

    /** Loads the client's classes, which would otherwise count as a write stall. */
    private static void warmUp(DemoCluster cluster) {
        try (Workload workload = cluster.startWorkload()) {
            workload.awaitMoreWrites(BASELINE_WRITES, TIMEOUT);
        }
    }

    private static Report rollingRestart(DemoCluster cluster) throws IOException, InterruptedException {
        List<TestAgent> agents = cluster.agents().all();
        List<Optional<ProcessHandle>> processesBefore =
                agents.stream().map(TestAgent::etcd).toList();
        List<String> failures = new ArrayList<>();
        try (Workload workload = cluster.startWorkload();
                OutageObserver observer = OutageObserver.forAgents(agents)) {
            workload.awaitMoreWrites(BASELINE_WRITES, TIMEOUT);
            for (List<String> ctlArguments : List.of(List.of("health"), List.of("rolling-restart", "-y"))) {
                String commandLine = "etcd-agentctl " + String.join(" ", ctlArguments);
                System.out.println("\n$ " + commandLine);
                if (!cluster.run(
                        new ProcessBuilder(cluster.ctlCommand(ctlArguments.toArray(String[]::new))).inheritIO())) {
                    failures.add(commandLine + " failed");
                }
            }
            workload.awaitMoreWrites(BASELINE_WRITES, TIMEOUT);
            System.out.println("\nReading back every acknowledged write from each member");
            // Reads from every member, which also verifies that all are healthy again.
            int lost = workload.stopAndFindLostWrites().size();
            List<Report.Row> rows = new ArrayList<>();
            for (TestAgent agent : agents) {
                List<Outage> outages = observer.outages().stream()
                        .filter(outage -> outage.member().equals(agent.name()))
                        .toList();
                rows.add(new Report.Row(
                        agent.name(),
                        agent.endpoint().getHost(),
                        processesBefore.get(rows.size()),
                        agent.etcd(),
                        outages));
            }
            failures.addAll(observer.overlappingPlannedOutages());
            return new Report(rows, workload.acknowledgedCount(), lost, workload.maxStall(), failures);
        }
    }

    /**
     * Prints how to use the cluster, and creates the marker file "kept", which makes quickstart.sh leave it running.
     */
    private static void printUsage(DemoCluster cluster) throws IOException {
        List<TestAgent> agents = cluster.agents().all();
        System.out.println("\nThe cluster is still running. To query the agents:");
        agents.forEach(agent -> System.out.println(
                "  " + cluster.image().resolve("bin/etcd-agentctl") + " --socket " + agent.socket() + " health"));
        System.out.println("  curl --unix-socket " + agents.get(0).socket() + " http://etcd-agent/v1/health");
        System.out.println("To query etcd:");
        Path directory = Files.createFile(Path.of("kept").toAbsolutePath()).getParent();
        System.out.println("  ETCDCTL_API=3 " + EtcdBinaries.etcdctl() + " --endpoints "
                + agents.stream().map(agent -> agent.endpoint().toString()).collect(Collectors.joining(","))
                + " endpoint status -w table");
        System.out.println("To stop the cluster and remove " + directory + ":");
        System.out.println("  bash packaging/quickstart.sh --stop " + directory);
    }
}
