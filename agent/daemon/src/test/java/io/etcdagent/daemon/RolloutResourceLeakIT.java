package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.RolloutTracker;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests that repeated rollouts do not leak resources. */
@Tag("long")
@Timeout(value = 20, unit = TimeUnit.MINUTES)
final class RolloutResourceLeakIT {

    /** The number of finished rollouts that are retained in etcd. */
    private static final int HISTORY_SIZE = 10;

    private static final int MEMBER_COUNT = 3;

    /** A rollout that restarts nothing and finishes quickly. */
    private static final RolloutRequest SHORT_ROLLOUT =
            RolloutRequest.of(RolloutKind.DEFRAGMENT).withReason("a test").withSettleSeconds(0.0);

    private static final RolloutRequest FULL_ROLLOUT =
            RolloutRequest.of(RolloutKind.RESTART).withReason("a test").withSettleSeconds(0.0);

    /** Pool and JVM threads that are created and terminated on demand. */
    private static final Pattern TRANSIENT_THREADS = Pattern.compile("probe-|worker-|process reaper|C[12] Compiler");

    /** Allows for memory still held by recent operations and connections. */
    private static final long HEAP_TOLERANCE_KB = 2048;

    private static final Pattern HEAP_USED = Pattern.compile("used (\\d+)K");

    /** The permanent threads of an agent, and its heap usage after a full GC. */
    private record Footprint(String agent, List<String> threads, long heapKb) {

        static Footprint of(TestAgent agent) throws Exception {
            jcmd(agent, "GC.run");
            long usedKb = 0;
            Matcher generation = HEAP_USED.matcher(jcmd(agent, "GC.heap_info").split("Metaspace", 2)[0]);
            while (generation.find()) {
                usedKb += Long.parseLong(generation.group(1));
            }
            try (Stream<Path> tasks = Files.list(Path.of("/proc", Long.toString(agent.pid()), "task"))) {
                return new Footprint(
                        agent.name(),
                        tasks.map(Footprint::threadName)
                                .filter(name -> !TRANSIENT_THREADS.matcher(name).lookingAt())
                                .sorted()
                                .toList(),
                        usedKb);
            }
        }

        private static String threadName(Path task) {
            try {
                return Files.readString(task.resolve("comm")).strip();
            } catch (IOException e) {
                return "exited";
            }
        }

        private static String jcmd(TestAgent agent, String command) {
            String program =
                    Path.of(System.getProperty("java.home"), "bin", "jcmd").toString();
            return Commands.run(List.of(program, Long.toString(agent.pid()), command));
        }
    }

    @Test
    void repeatedRollouts_leakNoThreadsMemoryLeasesOrKeys() throws Exception {
        try (TestAgents agents = TestAgents.start(AgentsSetup.of(MEMBER_COUNT))) {
            Etcdctl etcdctl = new Etcdctl(agents.get(0).endpoint());
            runRollouts(
                    agents,
                    HISTORY_SIZE,
                    SHORT_ROLLOUT.withMembers(List.of(agents.get(0).name())));
            // Warm-up: starts all threads and loads all classes.
            runRollouts(agents, 3, FULL_ROLLOUT);
            List<Footprint> before = footprints(agents);
            int leases = etcdctl.leases().size();
            long keys = countKeys(etcdctl);

            runRollouts(agents, 3, FULL_ROLLOUT);

            assertEquals(leases, etcdctl.leases().size());
            assertEquals(keys, countKeys(etcdctl));
            List<Footprint> after = footprints(agents);
            for (int i = 0; i < MEMBER_COUNT; i++) {
                String comparison = "before: " + before.get(i) + ", after: " + after.get(i);
                assertEquals(before.get(i).threads(), after.get(i).threads());
                assertTrue(after.get(i).heapKb() <= before.get(i).heapKb() + HEAP_TOLERANCE_KB, comparison);
            }
        }
    }

    private static void runRollouts(TestAgents agents, int count, RolloutRequest request) throws Exception {
        for (int i = 0; i < count; i++) {
            RolloutTracker.start(agents, agents.get(i % MEMBER_COUNT), request).await(RolloutState.SUCCEEDED);
            agents.awaitIdle();
        }
    }

    /** Excludes the high-water marks, which can be written at any time. */
    private static long countKeys(Etcdctl etcdctl) {
        return etcdctl.keys("/etcd-agent/").stream()
                .filter(key -> !key.startsWith("/etcd-agent/high-water/"))
                .count();
    }

    private static List<Footprint> footprints(TestAgents agents) throws Exception {
        List<Footprint> footprints = new ArrayList<>();
        for (TestAgent agent : agents.all()) {
            footprints.add(Footprint.of(agent));
        }
        return footprints;
    }
}
