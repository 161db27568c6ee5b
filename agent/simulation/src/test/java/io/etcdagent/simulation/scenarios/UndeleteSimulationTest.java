package io.etcdagent.simulation.scenarios;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.UndeleteRequest;
import io.etcdagent.protocol.UndeleteResult;
import io.etcdagent.protocol.transfer.Frames;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Interrupts an undelete at a random moment, while another client writes some of its keys. */
class UndeleteSimulationTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final List<String> KEYS =
            IntStream.range(0, 150).mapToObj(number -> "/shop/" + number).toList();

    private static Optional<UndeleteResult> undelete(SimulatedHost host) throws Exception {
        List<byte[]> frames = KEYS.stream()
                .flatMap(key -> List.of(key.getBytes(UTF_8), "ours".getBytes(UTF_8)).stream())
                .toList();
        return host.call(api -> {
            try {
                return api.undeleter()
                        .run(
                                new UndeleteRequest("", KEYS.size(), 0, false),
                                new DataInputStream(Frames.join(frames)),
                                "op");
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    @Test
    void undelete_interruptedAndRepeated_createsOnlyWhatIsAbsent() {
        Scheduler.runMany(8, scheduler -> {
            RepairFixture fixture = new RepairFixture(scheduler, 3);
            SimulatedHost host = fixture.pick(fixture.hosts);
            SimulatedHost victim = fixture.pick(fixture.hosts);
            SimulatedTime process = scheduler.newProcess("client");
            EtcdConnection client = fixture.etcd.connections("host1", process).get(fixture.etcd.endpoint("host1"));
            Map<String, String> expected = new HashMap<>();
            KEYS.forEach(key -> expected.put(key, "ours"));
            boolean[] hasStruck = {false};
            process.start("writer", () -> {
                for (int writes = 1 + fixture.random.nextInt(100); writes > 0; writes--) {
                    String key = fixture.pick(KEYS);
                    try {
                        client.commit(Transaction.begin().put(key, "theirs"), TIMEOUT);
                    } catch (EtcdException e) {
                        throw new AssertionError(e);
                    }
                    expected.put(key, "theirs");
                }
                if (fixture.random.nextBoolean()) {
                    victim.crash(Duration.ofSeconds(1));
                } else {
                    victim.reboot();
                }
                hasStruck[0] = true;
            });

            boolean hasSucceeded = undelete(host)
                    .filter(result -> result.outcome() == RequestOutcome.SUCCEEDED)
                    .isPresent();
            fixture.await("the fault has struck", () -> hasStruck[0]);
            scheduler.sleep(Duration.ofMinutes(3), "let the host return");
            assertTrue(hasSucceeded || victim.equals(host), "another member's failure has ended the undelete");
            if (!hasSucceeded) {
                assertEquals(
                        RequestOutcome.SUCCEEDED, undelete(host).orElseThrow().outcome());
            }

            assertEquals(
                    expected,
                    client.list("/shop/", TIMEOUT).stream().collect(Collectors.toMap(KeyValue::key, KeyValue::value)));
            List<HistoryEntry> history =
                    host.call(api -> api.health().history().requests()).orElseThrow();
            assertEquals(RequestOutcome.SUCCEEDED, history.get(0).outcome());
            assertTrue(history.stream().skip(1).allMatch(entry -> entry.outcome() == RequestOutcome.UNFINISHED));
        });
    }
}
