package io.etcdagent.systemd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CommandTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    @Test
    void run_returnsExitStatusAndOutput() throws Exception {
        Command.Result result = shell("echo out; echo err >&2; exit 3", TIMEOUT).run();

        assertEquals(new Command.Result(3, "out\n", "err\n"), result);
        assertFalse(result.succeeded());
    }

    @Test
    void run_passesArgumentsVerbatim() throws Exception {
        List<String> argv = List.of("printf", "%s|", "a b", "$HOME", "*", "");

        assertEquals("a b|$HOME|*||", new Command(argv, TIMEOUT).run().stdout());
    }

    @Test
    void run_setsLocaleAndTimeZone() throws Exception {
        assertEquals("C UTC\n", shell("echo $LC_ALL $TZ", TIMEOUT).run().stdout());
    }

    @Test
    void run_providesEmptyStdin() throws Exception {
        assertEquals("", new Command(List.of("cat"), TIMEOUT).run().stdout());
    }

    @Test
    void run_largeStderr_doesNotBlock() throws Exception {
        Command.Result result = shell("head -c 1000000 /dev/zero | tr '\\0' e >&2; echo done", TIMEOUT)
                .run();

        assertEquals("done\n", result.stdout());
        assertEquals("e".repeat(128 << 10) + "...e", result.stderr());
    }

    @Test
    void run_outputJustBeforeExit_isCaptured() throws Exception {
        String script = "head -c 65536 /dev/zero | tr '\\0' o; head -c 65536 /dev/zero | tr '\\0' e >&2";

        for (int run = 0; run < 10; run++) {
            Command.Result result = shell(script, TIMEOUT).run();
            assertEquals(65_536, result.stdout().length());
            assertEquals(65_536, result.stderr().length());
        }
    }

    @Test
    void run_outputOverLimit_keepsTail() throws Exception {
        String output = shell("yes | head -c 5000000; echo done", TIMEOUT).run().stdout();

        assertEquals(Command.MAX_LINES, output.lines().count());
        assertTrue(output.endsWith("y\ndone\n"));
    }

    @Test
    void run_continuousOutput_stillTimesOut() {
        Command command = shell("exec yes >&2", Duration.ofMillis(300));

        IOException e = assertThrows(IOException.class, command::run);

        assertTrue(message(e).contains("timed out after 300 ms"), message(e));
    }

    @Test
    void run_grandchildHoldsPipes_doesNotWait() throws Exception {
        Command.Result result = shell("sleep 600 & echo $!", TIMEOUT).run();

        long grandchild = Long.parseLong(result.stdout().strip());
        try {
            assertTrue(Files.exists(Path.of("/proc/" + grandchild + "/fd/1")), "the grandchild has closed the pipe");
        } finally {
            ProcessHandle.of(grandchild).ifPresent(ProcessHandle::destroyForcibly);
        }
    }

    @Test
    void run_interrupted_killsProcessTree() throws Exception {
        Path pids = directory.resolve("pids");
        Command command =
                shell("sleep 600 & echo $$ $! > " + pids + ".new; mv " + pids + ".new " + pids + "; wait", TIMEOUT);
        AtomicReference<@Nullable IOException> thrown = new AtomicReference<>();
        CountDownLatch interruptPreserved = new CountDownLatch(1);
        Thread thread = new Thread(() -> {
            thrown.set(assertThrows(IOException.class, command::run));
            if (Thread.currentThread().isInterrupted()) {
                interruptPreserved.countDown();
            }
        });
        thread.start();
        await(() -> Files.exists(pids));

        thread.interrupt();

        assertTrue(interruptPreserved.await(60, TimeUnit.SECONDS));
        assertTrue(message(Objects.requireNonNull(thrown.get())).contains("was interrupted"));
        try (Scanner scanner = new Scanner(pids, UTF_8)) {
            assertExited(scanner.nextLong());
            assertExited(scanner.nextLong());
        }
    }

    @Test
    void run_missingProgram_reportsProgramName() {
        Command command = new Command(List.of("no-such-program-here"), TIMEOUT);

        IOException e = assertThrows(IOException.class, command::run);

        assertTrue(message(e).startsWith("cannot run no-such-program-here"), message(e));
    }

    private static String message(Exception e) {
        return String.valueOf(e.getMessage());
    }

    private static Command shell(String script, Duration timeout) {
        return new Command(List.of("sh", "-c", script), timeout);
    }

    private static void assertExited(long pid) throws Exception {
        await(() -> {
            Path stat = Path.of("/proc", Long.toString(pid), "stat");
            try {
                // A zombie has exited, even if its new parent has not reaped it yet.
                return Files.readString(stat).matches("(?s).*\\) Z .*");
            } catch (IOException e) {
                return true;
            }
        });
    }

    private static void await(Condition condition) throws Exception {
        long start = System.nanoTime();
        while (!condition.isMet()) {
            assertTrue(System.nanoTime() - start < TIMEOUT.toNanos(), "timed out after " + TIMEOUT);
            Thread.onSpinWait();
        }
    }

    private interface Condition {
        boolean isMet() throws Exception;
    }
}
