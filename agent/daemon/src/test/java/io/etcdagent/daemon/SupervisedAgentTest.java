package io.etcdagent.daemon;

import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.SettingValues;
import io.etcdagent.daemon.discovery.EtcdDiscovery;
import io.etcdagent.daemon.storage.StateDirectory;
import io.etcdagent.daemon.supervision.SystemdNotifier;
import io.etcdagent.daemon.testing.TestSupervisor;
import io.etcdagent.daemon.testing.TestUnit;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.testkit.Await;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a whole agent with a real datagram socket in place of systemd's. The test blocks the agent's loops. */
class SupervisedAgentTest {

    private static final Duration SOON = Duration.ofSeconds(30);
    private static final Duration WATCHDOG = Duration.ofMillis(500);
    private static final Duration PATIENCE = Duration.ofSeconds(4);
    private static final String SIGN = "WATCHDOG=1";

    @TempDir
    Path directory;

    private final CountDownLatch released = new CountDownLatch(1);
    private final AtomicInteger held = new AtomicInteger();
    private volatile boolean holdState;
    private TestSupervisor supervisor;
    private Agent agent;

    @BeforeEach
    void start() throws Exception {
        supervisor = new TestSupervisor(directory.resolve("notify").toString());
        agent = new Agent(config(), List::of, "test", new HeldPlatform());
        agent.start();
    }

    @AfterEach
    void end() {
        holdState = false;
        released.countDown();
        agent.close();
        supervisor.close();
    }

    @Test
    void givesSignsOfLifeAndOneLineOnHowItGoesUntilItsHealthLoopIsStuck() throws Exception {
        supervisor.awaitLine(SIGN);
        Await.until(
                "the status line tells of cluster and unit",
                SOON,
                () -> supervisor.lines(),
                lines -> lines.stream()
                        .anyMatch(line -> line.startsWith("STATUS=")
                                && line.contains("UNAVAILABLE: ")
                                && line.endsWith("; etcd.service active")));

        holdState = true;
        Await.until("the health loop is held", SOON, () -> held.get() == 1);
        Await.until("no sign comes for as long as systemd waits for one", SOON, () -> {
            long before = supervisor.count(SIGN);
            TimeUnit.NANOSECONDS.sleep(WATCHDOG.multipliedBy(2).toNanos());
            return supervisor.count(SIGN) == before;
        });

        // By now any other loop that makes no progress would count as stuck, too.
        released.countDown();
        supervisor.awaitAnother(SIGN);
    }

    private AgentConfig config() {
        SettingValues values = SettingValues.of(Map.of(
                "ETCD_AGENT_SOCKET",
                directory.resolve("agent.sock").toString(),
                "ETCD_AGENT_STATE_DIR",
                directory.resolve("state").toString(),
                "ETCD_AGENT_HEALTH_INTERVAL",
                "1",
                // No etcd answers there, and the agent runs nevertheless.
                "ETCD_AGENT_ENDPOINT",
                "http://127.0.0.1:1"));
        return ConfigReport.of(values, unit -> EtcdDiscovery.DiscoveryResult.unknown(List.of()))
                .config()
                .orElseThrow();
    }

    private void hold() {
        held.incrementAndGet();
        try {
            released.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private final class HeldPlatform extends Platform {

        @Override
        EtcdUnit unit(AgentConfig config, StateDirectory state) {
            return new TestUnit(() -> {
                if (holdState) {
                    hold();
                }
                return TestUnit.state(UnitState.ActiveState.ACTIVE, "run");
            });
        }

        @Override
        SystemdNotifier.Environment supervisor() {
            return new SystemdNotifier.Environment(Optional.of(supervisor.address()), Optional.of(WATCHDOG));
        }

        @Override
        Duration stallLimit() {
            return PATIENCE;
        }
    }
}
