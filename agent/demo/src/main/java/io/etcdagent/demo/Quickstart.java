package io.etcdagent.demo;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.testkit.DataDirectorySnapshot;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.KeyWriter;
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
import java.util.OptionalInt;
import java.util.stream.Collectors;

/**
 * Demonstrates the four main tasks: checking health, inspecting data, a rolling restart under write load, and the
 * recovery of a member whose disk was rolled back. Arguments: the image directory, the number of members, and
 * optionally "keep" to leave the cluster running. Exits with 0 only if no problem was found.
 */
final class Quickstart {

    /** The number of writes per writer to wait for in the warm-up, and before and after the restart. */
    private static final int BASELINE_WRITES = 50;

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final String PATRONI_PREFIX = "/service/postgres/";

    // Exit statuses of etcd-agentctl.
    private static final int OK = 0;
    private static final int DEGRADED = 5;

    private final DemoCluster cluster;
    private final List<String> failures = new ArrayList<>();

    private Quickstart(DemoCluster cluster) {
        this.cluster = cluster;
    }

    public static void main(String[] args) throws IOException, InterruptedException, AgentException {
        int members = Integer.parseInt(args[1]);
        System.out.println("Starting a " + members + "-member cluster (etcd " + EtcdBinaries.version()
                + ") with one agent per member");
        DemoCluster cluster = DemoCluster.start(Path.of(args[0]), members);
        Report report = new Quickstart(cluster).run();
        report.lines().forEach(System.out::println);
        if (List.of(args).contains("keep")) {
            printUsage(cluster);
        }
        System.exit(report.problems().isEmpty() ? 0 : 1);
    }

    private Report run() throws IOException, InterruptedException, AgentException {
        TestAgent first = cluster.agents().get(0);
        writeExampleData(first);

        System.out.println("\n== 1. Check the health");
        runCtl(first, OK, "health");

        System.out.println("\n== 2. Look at the data");
        runCtl(first, OK, "prefixes");
        runCtl(first, OK, "keys", PATRONI_PREFIX);
        runCtl(first, OK, "get", PATRONI_PREFIX + "leader");

        // The leader is restarted last, so it is a follower when its disk is rolled back.
        TestAgent victim = cluster.agents().leader();
        DataDirectorySnapshot oldDisk = victim.snapshotDisk();
        try (Workload workload = cluster.startWorkload("default/web")) {
            System.out.println("\n== 3. Restart every member under write load");
            List<Report.Row> rows = rollingRestart(workload);
            Report.formatRestart(rows, workload.maxStall()).forEach(System.out::println);

            System.out.println("\n== 4. Recover a member whose disk was restored from a snapshot");
            rollBackAndRecover(victim, oldDisk);

            System.out.println("\nReading back every acknowledged write from each member");
            // Reads from every member, which also verifies that all are healthy again.
            int lost = workload.stopAndFindLostWrites().size();
            return new Report(rows, workload.acknowledgedCount(), lost, failures);
        }
    }

    /** Writes some keys to look at. That also loads the client's classes, which would otherwise count as a stall. */
    private void writeExampleData(TestAgent agent) {
        try (KeyWriter writer = new KeyWriter(agent.endpoint())) {
            writer.put(PATRONI_PREFIX + "config", "{\"ttl\":30,\"loop_wait\":10,\"retry_timeout\":10}")
                    .put(PATRONI_PREFIX + "leader", "db1")
                    .put(PATRONI_PREFIX + "members/db1", "{\"role\":\"primary\",\"state\":\"running\"}")
                    .put(PATRONI_PREFIX + "members/db2", "{\"role\":\"replica\",\"state\":\"running\"}")
                    .flush();
        }
        try (Workload workload = cluster.startWorkload("monitoring/prometheus")) {
            workload.awaitMoreWrites(BASELINE_WRITES, TIMEOUT);
        }
    }

    private List<Report.Row> rollingRestart(Workload workload) throws IOException, InterruptedException {
        List<TestAgent> agents = cluster.agents().all();
        List<Optional<ProcessHandle>> processesBefore =
                agents.stream().map(TestAgent::etcd).toList();
        try (OutageObserver observer = OutageObserver.forAgents(agents)) {
            workload.awaitMoreWrites(BASELINE_WRITES, TIMEOUT);
            runCtl(agents.get(0), OK, "rolling-restart", "-y", "--settle", "1s");
            workload.awaitMoreWrites(BASELINE_WRITES, TIMEOUT);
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
            return rows;
        }
    }

    private void rollBackAndRecover(TestAgent victim, DataDirectorySnapshot oldDisk)
            throws IOException, InterruptedException, AgentException {
        // The agent notes the member's position only every few seconds, and step 3 can be faster than that.
        victim.awaitHighWaterMark();
        System.out.println("Killing etcd on " + victim.name() + ", and putting back its data from before step 3");
        victim.destroyEtcd();
        oldDisk.restore();
        runCtl(victim, DEGRADED, "health");
        if (victim.client().diagnosis().reasons().stream().noneMatch(reason -> reason.is(DiagnosisId.ROLLED_BACK))) {
            failures.add("the rollback of " + victim.name() + " was not found");
        }
        runCtl(victim, OK, "recover", "-y", "--settle", "1s");
        runCtl(victim, OK, "health");
    }

    private void runCtl(TestAgent agent, int expectedStatus, String... args) throws IOException, InterruptedException {
        if (!cluster.runCtl(agent, args).equals(OptionalInt.of(expectedStatus))) {
            failures.add("etcd-agentctl " + String.join(" ", args) + " did not exit with " + expectedStatus);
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
