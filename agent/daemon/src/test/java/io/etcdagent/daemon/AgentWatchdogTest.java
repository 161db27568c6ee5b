package io.etcdagent.daemon;

import io.etcdagent.daemon.api.watchdog.SystemdNotifier;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.SettingValues;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.host.files.StateDirectory;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.testing.FakeNotifySocket;
import io.etcdagent.daemon.testing.FakeUnit;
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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the systemd watchdog of a complete agent, using a real notify socket. */
@Tag("ci")
class AgentWatchdogTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Duration WATCHDOG_TIMEOUT = Duration.ofMillis(500);
    private static final Duration STALL_TIMEOUT = Duration.ofSeconds(4);
    private static final String KEEP_ALIVE = "WATCHDOG=1";

    @TempDir
    Path directory;

    private final CountDownLatch unblockLatch = new CountDownLatch(1);
    private final AtomicInteger blockedCalls = new AtomicInteger();
    private volatile boolean blockUnitState;
    private FakeNotifySocket notifySocket;
    private Daemon agent;

    @BeforeEach
    void setUp() throws Exception {
        notifySocket = new FakeNotifySocket(directory.resolve("notify").toString());
        agent = new Daemon(
                loadConfig().config().orElseThrow(), List::of, this::loadConfig, "test", new BlockingPlatform());
        agent.start();
    }

    @AfterEach
    void tearDown() {
        blockUnitState = false;
        unblockLatch.countDown();
        agent.close();
        notifySocket.close();
    }

    @Test
    void watchdog_healthLoopBlocked_stopsKeepAlives() throws Exception {
        notifySocket.awaitLine(KEEP_ALIVE);
        Await.until(
                "the status line reports the cluster and the unit",
                TIMEOUT,
                () -> notifySocket.lines(),
                lines -> lines.stream()
                        .anyMatch(line -> line.startsWith("STATUS=")
                                && line.contains("UNKNOWN: ")
                                && line.endsWith("; etcd.service active")));

        blockUnitState = true;
        Await.until("the health loop is blocked", TIMEOUT, () -> blockedCalls.get() == 1);
        Await.until("keep-alives stop for longer than the watchdog timeout", TIMEOUT, () -> {
            long previousCount = notifySocket.count(KEEP_ALIVE);
            TimeUnit.NANOSECONDS.sleep(WATCHDOG_TIMEOUT.multipliedBy(2).toNanos());
            return notifySocket.count(KEEP_ALIVE) == previousCount;
        });

        // The stall timeout has passed, so keep-alives resume only if all other loops have kept making progress.
        unblockLatch.countDown();
        notifySocket.awaitNext(KEEP_ALIVE);
    }

    private ConfigReport loadConfig() {
        SettingValues values = SettingValues.of(Map.of(
                "ETCD_AGENT_SOCKET",
                directory.resolve("agent.sock").toString(),
                "ETCD_AGENT_STATE_DIR",
                directory.resolve("state").toString(),
                "ETCD_AGENT_HEALTH_INTERVAL",
                "1",
                // The agent must run even though nothing listens on this port.
                "ETCD_AGENT_ENDPOINT",
                "http://127.0.0.1:1"));
        return ConfigReport.of(values, unit -> EtcdDiscovery.DiscoveryResult.unknown(List.of()));
    }

    private void block() {
        blockedCalls.incrementAndGet();
        try {
            unblockLatch.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private final class BlockingPlatform extends Platform {

        @Override
        EtcdUnit createUnit(AgentConfig config, StateDirectory state) {
            return new FakeUnit(() -> {
                if (blockUnitState) {
                    block();
                }
                return FakeUnit.state(UnitState.ActiveState.ACTIVE, "run");
            });
        }

        @Override
        SystemdNotifier.Environment notifyEnvironment() {
            return new SystemdNotifier.Environment(Optional.of(notifySocket.address()), Optional.of(WATCHDOG_TIMEOUT));
        }

        @Override
        Duration stallTimeout() {
            return STALL_TIMEOUT;
        }
    }
}
