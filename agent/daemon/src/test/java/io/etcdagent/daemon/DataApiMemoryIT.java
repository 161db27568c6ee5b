package io.etcdagent.daemon;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.LeaseId;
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

/** Tests the data API with the heap size of the release build, and with more keys and readers than in typical use. */
@Tag("long")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class DataApiMemoryIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** The values of this many keys exceed the heap size. */
    private static final int KEY_COUNT = 20_000;

    private static final int VALUE_BYTES = 2_000;

    private TestAgents agents;
    private KeyWriter writer;

    @BeforeAll
    void startAgents() {
        agents = TestAgents.start(AgentsSetup.of(1).withProgram(LimitedHeapAgent.withHeap(32, Map.of())));
        writer = new KeyWriter(agents.get(0).endpoint());
    }

    @AfterAll
    void stopAgents() {
        writer.close();
        agents.close();
    }

    @Test
    void keys_stalledAndDisconnectedReaders_useBoundedMemory() throws Exception {
        writer.fill("/many/", KEY_COUNT, VALUE_BYTES);
        TestAgent agent = agents.get(0);
        assertEquals(
                KEY_COUNT,
                KeyListing.fetch(agent, KeyListing.prefixQuery("/many/")).keys().size());
        long initialKib = LimitedHeapAgent.memoryKib(agent, "VmRSS");

        try (DataStream stalledStream = agent.client().keys(KeyListing.prefixQuery("/many/"), TIMEOUT)) {
            for (int i = 0; i < 10; i++) {
                try (DataStream abandonedStream =
                        openWithRetry(() -> agent.client().keys(KeyListing.prefixQuery("/many/"), TIMEOUT))) {
                    assertNotNull(abandonedStream.next().key());
                }
            }
            Await.until(
                    "the closed streams are released",
                    TIMEOUT,
                    () -> KeyListing.fetch(
                            agent,
                            DataQuery.all().prefix("/many/".getBytes(UTF_8)).keysOnly()),
                    listing -> listing.keys().size() == KEY_COUNT);
            int count = 0;
            while (stalledStream.next().trailer() == null) {
                count++;
            }
            assertEquals(KEY_COUNT, count);
        }
        long growthKib = LimitedHeapAgent.memoryKib(agent, "VmHWM") - initialKib;
        assertTrue(growthKib < 16 * 1024, "RSS grew by " + growthKib + " KiB");
    }

    /** Opens the maximum number of streams with the largest possible values, and then sends additional requests. */
    @Test
    void streams_maxConcurrency_fitInHeap() throws Exception {
        TestAgent agent = agents.get(0);
        byte[] largeValue = new byte[1_400_000];
        new Random(5).nextBytes(largeValue);
        for (int i = 0; i < 24; i++) {
            writer.put(("/large/" + i).getBytes(UTF_8), largeValue, 0).flush();
        }
        long lease = writer.grantLease(3_600);
        for (int i = 0; i < 38_000; i++) {
            writer.put(("/leased/" + i).getBytes(UTF_8), new byte[0], lease);
        }
        writer.flush();
        for (int round = 0; round < 2; round++) {
            List<DataStream> streams = new ArrayList<>();
            try {
                // These readers stall, so each request holds its maximum amount of memory.
                for (int i = 0; i < 3; i++) {
                    streams.add(openWithRetry(() -> agent.client().keys(KeyListing.prefixQuery("/large/"), TIMEOUT)));
                }
                for (int i = 0; i < 6; i++) {
                    Problem busyProblem = expectProblem(() -> agent.client().leases(DataQuery.all(), TIMEOUT));
                    assertTrue(busyProblem.type().endsWith("busy"), busyProblem::toString);
                }
                for (DataStream reader : streams) {
                    for (int i = 0; i < 20; i++) {
                        InspectLine line = reader.next();
                        assertNotNull(line.key(), line::toString);
                    }
                }
            } finally {
                streams.forEach(DataStream::close);
            }
            Await.until(
                    "the closed streams are released",
                    TIMEOUT,
                    () -> leaseKeys(agent, lease),
                    keys -> keys.orElse(List.of()).size() == 38_000);
        }
    }

    /** Retries, because the agent may not have noticed yet that another reader has disconnected. */
    private static DataStream openWithRetry(Callable<DataStream> request) {
        return Await.until("the stream is accepted", TIMEOUT, request, ignored -> true);
    }

    /** Returns the keys attached to a lease, or empty if the agent is busy. */
    private static Optional<List<String>> leaseKeys(TestAgent agent, long lease) throws AgentException {
        try (DataStream leases = agent.client().leases(DataQuery.all(), TIMEOUT)) {
            for (InspectLine line = leases.next(); line.trailer() == null; line = leases.next()) {
                LeaseView leaseView = Objects.requireNonNull(line.lease());
                if (leaseView.id().equals(new LeaseId(lease).hex())) {
                    return Optional.ofNullable(leaseView.keys());
                }
            }
            return Optional.empty();
        } catch (AgentProblemException e) {
            return Optional.empty();
        }
    }

    private static Problem expectProblem(Executable request) {
        return assertThrows(AgentProblemException.class, request).problem();
    }
}
