package io.etcdagent.daemon;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.function.Executable;

/** Tests the agent with the heap size of a release, and with more keys and readers than in real use. */
@Tag("long")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class AgentsShowMuchDataIT {

    private static final Duration SOON = Duration.ofSeconds(60);

    /** Enough keys that their values do not fit into the heap. */
    private static final int MANY = 20_000;

    private static final int VALUE_BYTES = 2_000;

    private TestAgents agents;
    private KeyWriter writer;

    @BeforeAll
    void startAgents() {
        agents = TestAgents.start(AgentsSetup.of(1).withProgram(SmallAgent.withHeap(32, Map.of())));
        writer = new KeyWriter(agents.get(0).endpoint());
    }

    @AfterAll
    void stopAgents() {
        writer.close();
        agents.close();
    }

    @Test
    void manyKeysAndReadersWhoStopOrLeaveCostNoMemory() throws Exception {
        writer.fill("/many/", MANY, VALUE_BYTES);
        TestAgent agent = agents.get(0);
        assertEquals(MANY, ShownData.of(agent, ShownData.under("/many/")).keys().size());
        long before = SmallAgent.memory(agent, "VmRSS");

        try (DataStream stopped = agent.client().keys(ShownData.under("/many/"), SOON)) {
            for (int i = 0; i < 10; i++) {
                try (DataStream left = onceThereIsRoom(() -> agent.client().keys(ShownData.under("/many/"), SOON))) {
                    assertTrue(left.next().key() != null);
                }
            }
            Await.until(
                    "those who left are forgotten",
                    SOON,
                    () -> ShownData.of(
                            agent,
                            DataQuery.all().prefix("/many/".getBytes(UTF_8)).keysOnly()),
                    all -> all.keys().size() == MANY);
            int count = 0;
            while (stopped.next().trailer() == null) {
                count++;
            }
            assertEquals(MANY, count);
        }
        long grown = SmallAgent.memory(agent, "VmHWM") - before;
        assertTrue(grown < 16 * 1024, "it has grown by " + grown + " KiB");
    }

    /**
     * The maximum of parallel requests with the largest answers, and further requests on top. The agent must survive.
     */
    @Test
    void theMostThatIsPermittedAtOnceFitsIntoTheHeap() throws Exception {
        TestAgent agent = agents.get(0);
        byte[] large = new byte[1_400_000];
        new Random(5).nextBytes(large);
        long first = 0;
        for (int i = 0; i < 24; i++) {
            long revision =
                    writer.put(("/large/" + i).getBytes(UTF_8), large, 0).flush();
            first = first == 0 ? revision : first;
        }
        long lease = writer.grantLease(3_600);
        for (int i = 0; i < 38_000; i++) {
            writer.put(("/leased/" + i).getBytes(UTF_8), new byte[0], lease);
        }
        writer.flush();
        DataQuery watched = ShownData.under("/").revision(first);
        for (int round = 0; round < 2; round++) {
            List<DataStream> open = new ArrayList<>();
            try {
                // These readers stop reading, so each request holds as much memory as it ever can.
                for (int i = 0; i < 2; i++) {
                    open.add(onceThereIsRoom(() -> agent.client().watch(watched, SOON)));
                }
                assertEquals(
                        503, problem(() -> agent.client().watch(watched, SOON)).status());
                for (int i = 0; i < 3; i++) {
                    open.add(onceThereIsRoom(() -> agent.client().keys(ShownData.under("/large/"), SOON)));
                }
                for (int i = 0; i < 6; i++) {
                    Problem busy = problem(() -> agent.client().leases(DataQuery.all(), SOON));
                    assertTrue(busy.type().endsWith("busy"), busy::toString);
                }
                for (DataStream reader : open) {
                    for (int i = 0; i < 20; i++) {
                        InspectLine line = reader.next();
                        assertTrue(line.key() != null || line.event() != null, line::toString);
                    }
                }
            } finally {
                open.forEach(DataStream::close);
            }
            Await.until(
                    "those who left are forgotten",
                    SOON,
                    () -> keysOf(agent, lease),
                    keys -> keys.orElse(List.of()).size() == 38_000);
        }
        try (DataStream watch = onceThereIsRoom(() -> agent.client().watch(watched, SOON))) {
            for (int i = 0; i < 24 + 38_000; i++) {
                assertTrue(watch.next().event() != null);
            }
        }
    }

    /**
     * Repeats a request until there is room for it: the agent may not have noticed yet that another reader has left.
     */
    private static DataStream onceThereIsRoom(Callable<DataStream> asked) {
        return Await.until("there is room for one more", SOON, asked, open -> true);
    }

    /** The keys of a lease; empty if the agent has no room for the request. */
    private static Optional<List<String>> keysOf(TestAgent agent, long lease) throws AgentException {
        try (DataStream leases = agent.client().leases(DataQuery.all(), SOON)) {
            for (InspectLine line = leases.next(); line.trailer() == null; line = leases.next()) {
                LeaseView told = Objects.requireNonNull(line.lease());
                if (told.id().equals(new LeaseId(lease).hex())) {
                    return Optional.ofNullable(told.keys());
                }
            }
            return Optional.empty();
        } catch (AgentProblemException e) {
            return Optional.empty();
        }
    }

    private static Problem problem(Executable asked) {
        return assertThrows(AgentProblemException.class, asked).problem();
    }
}
