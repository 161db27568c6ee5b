package io.etcdagent.testkit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.testkit.Outage.Cause;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests outage timing with a synthetic log and a dummy process. */
final class OutageTimesTest {

    private static final Instant START = Instant.parse("2024-05-01T10:00:00Z");

    @TempDir
    Path directory;

    private Process process;
    private Path log;
    private OutageObserver.MemberTracker member;

    @BeforeEach
    void setUp() throws IOException {
        log = Files.writeString(
                directory.resolve("etcd.log"), line("2024-05-01T09:59:59.000Z", "received signal; shutting down"));
        process = new ProcessBuilder("sleep", "600").start();
        member = OutageObserver.MemberTracker.withLog("a", log, () -> RunningProcess.of(process.pid()));
    }

    @AfterEach
    void tearDown() {
        process.destroyForcibly();
    }

    @Test
    void poll_eventsBetweenPolls_useLogTimestamps() throws IOException {
        append(line("2024-05-01T10:00:01.300Z", "received signal; shutting down"));
        append(line(
                "2024-05-01T12:00:01.700+0200", "serving client traffic insecurely; this is strongly discouraged!"));
        member.poll(tick(1), tick(2));
        assertEquals(
                List.of(new Outage("a", Cause.AGENT, Duration.ofMillis(1_300), Optional.of(Duration.ofMillis(1_700)))),
                member.outages());
    }

    @Test
    void poll_clockJump_ignoresLogTimestamps() throws IOException {
        append(line("2024-05-01T11:00:01.300Z", "received signal; shutting down"));
        member.poll(tick(1), tick(2));
        append(line("2024-05-01T09:00:03.700Z", "serving client traffic insecurely; this is strongly discouraged!"));
        member.poll(tick(3), tick(4));
        assertEquals(
                List.of(new Outage("a", Cause.AGENT, Duration.ofSeconds(2), Optional.of(Duration.ofSeconds(3)))),
                member.outages());
    }

    @Test
    void poll_incompleteLine_isDeferred() throws IOException {
        String line = line("2024-05-01T10:00:01.300Z", "received signal; shutting down");
        append(line.substring(0, line.length() - 10));
        member.poll(tick(1), tick(2));
        assertEquals(List.of(), member.outages());
        append(line.substring(line.length() - 10));
        member.poll(tick(2), tick(3));
        assertEquals(1, member.outages().size());
    }

    @Test
    void poll_signalAfterExpectedKill_startsNewOutage() throws IOException {
        member.expectKill(Duration.ofSeconds(1));
        process.destroyForcibly().onExit().join();
        member.poll(tick(1), tick(2));
        append(line("2024-05-01T10:00:02.500Z", "received signal; shutting down"));
        member.poll(tick(2), tick(3));
        assertEquals(
                List.of(
                        new Outage("a", Cause.TEST, Duration.ofSeconds(1), Optional.of(Duration.ofMillis(2_500))),
                        new Outage("a", Cause.AGENT, Duration.ofMillis(2_500), Optional.empty())),
                member.outages());
    }

    @Test
    void poll_memberWithoutLog_isDownUntilHealthy() throws IOException {
        AtomicBoolean healthy = new AtomicBoolean();
        member = new OutageObserver.MemberTracker(
                "a", Optional.empty(), () -> RunningProcess.of(process.pid()), healthy::get);
        member.poll(tick(1), tick(2));
        assertEquals(List.of(), member.outages(), "a running member is not down, even if unhealthy");
        process.destroyForcibly().onExit().join();
        member.poll(tick(2), tick(3));
        process = new ProcessBuilder("sleep", "600").start();
        member.poll(tick(3), tick(4));
        healthy.set(true);
        member.poll(tick(4), tick(5));
        assertEquals(
                List.of(new Outage("a", Cause.UNEXPLAINED, Duration.ofSeconds(3), Optional.of(Duration.ofSeconds(5)))),
                member.outages());
    }

    @Test
    void startedDuring_excludesEndTimeAndSameMember() {
        Outage first = new Outage("a", Cause.AGENT, Duration.ofSeconds(1), Optional.of(Duration.ofSeconds(2)));
        assertTrue(new Outage("b", Cause.AGENT, Duration.ofSeconds(1), Optional.empty()).startedDuring(first));
        assertFalse(new Outage("b", Cause.AGENT, Duration.ofSeconds(2), Optional.empty()).startedDuring(first));
        assertFalse(new Outage("a", Cause.AGENT, Duration.ofSeconds(1), Optional.empty()).startedDuring(first));
    }

    private static OutageObserver.Tick tick(long second) {
        return new OutageObserver.Tick(Duration.ofSeconds(second), START.plusSeconds(second));
    }

    private static String line(String time, String message) {
        return "{\"level\":\"info\",\"ts\":\"" + time + "\",\"caller\":\"x.go:1\",\"msg\":\"" + message + "\"}\n";
    }

    private void append(String text) throws IOException {
        Files.writeString(log, text, StandardOpenOption.APPEND);
    }
}
