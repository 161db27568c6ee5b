package io.etcdagent.daemon.api.watchdog;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.api.watchdog.SystemdNotifier.Environment;
import io.etcdagent.daemon.testing.FakeNotifySocket;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.epoll.EpollIoHandler;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SystemdNotifierTest {

    private final EventLoopGroup eventLoopGroup = new MultiThreadIoEventLoopGroup(1, EpollIoHandler.newFactory());

    @TempDir
    Path directory;

    @AfterEach
    void shutDownEventLoops() {
        eventLoopGroup.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
    }

    @Test
    void environment_enablesWatchdogOnlyForMatchingPid() {
        Map<String, String> variables = new HashMap<>(
                Map.of("NOTIFY_SOCKET", "/run/systemd/notify", "WATCHDOG_USEC", "60000000", "WATCHDOG_PID", "42"));
        Optional<String> socket = Optional.of("/run/systemd/notify");
        Optional<Duration> minute = Optional.of(Duration.ofMinutes(1));
        assertEquals(new Environment(socket, minute), Environment.of(variables, 42));
        assertEquals(new Environment(socket, Optional.empty()), Environment.of(variables, 43));

        variables.remove("WATCHDOG_PID");
        assertEquals(
                new Environment(socket, minute),
                Environment.of(variables, 43),
                "without WATCHDOG_PID, any PID matches");
        variables.remove("NOTIFY_SOCKET");
        assertEquals(new Environment(Optional.empty(), Optional.empty()), Environment.of(variables, 42));
    }

    @Test
    void send_abstractSocket_delivers() {
        try (FakeNotifySocket supervisor = new FakeNotifySocket("@etcd-agent-test-" + directory.getFileName())) {
            new SystemdNotifier(supervisor.address(), eventLoopGroup).send("WATCHDOG=1");

            supervisor.awaitLine("WATCHDOG=1");
        }
    }

    @Test
    void send_supervisorRestarted_delivers() throws Exception {
        Path socket = directory.resolve("notify");
        SystemdNotifier notifier = new SystemdNotifier(socket.toString(), eventLoopGroup);
        try (FakeNotifySocket first = new FakeNotifySocket(socket.toString())) {
            notifier.send("READY=1\nSTATUS=café");
            first.awaitLine("STATUS=café");
            assertEquals(List.of("READY=1", "STATUS=café"), first.lines());
        }
        Files.deleteIfExists(socket);
        notifier.send("STATUS=dropped");

        try (FakeNotifySocket second = new FakeNotifySocket(socket.toString())) {
            notifier.send("WATCHDOG=1");
            second.awaitLine("WATCHDOG=1");
        }
    }
}
