package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcdagent.ctl.terminal.Terminal;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/** Runs {@code etcd-agentctl} without a terminal: in this JVM, or the program that {@code -Dctl.program} names. */
record CtlProgram(Map<String, String> environment) {

    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    record Result(List<String> arguments, int exitCode, String out, String err) {

        @Override
        public String toString() {
            String text = "etcd-agentctl " + arguments + " exits with " + exitCode + ":\n" + out + err;
            return text.substring(0, Math.min(text.length(), 1500));
        }
    }

    Result run(List<String> arguments) throws IOException, InterruptedException {
        String program = System.getProperty("ctl.program");
        try {
            return program == null ? runHere(arguments) : runProcess(program, arguments);
        } catch (ExecutionException | TimeoutException e) {
            throw new AssertionError("etcd-agentctl " + arguments + " did not exit", e);
        }
    }

    private Result runHere(List<String> arguments) throws InterruptedException, ExecutionException, TimeoutException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Terminal terminal =
                TestTerminals.nonInteractive(new PrintStream(out, true, UTF_8), new PrintStream(err, true, UTF_8));
        CompletableFuture<Integer> exit = new CompletableFuture<>();
        Thread thread = new Thread(() -> exit.complete(
                Main.run(terminal, environment, InstantSource.system(), arguments.toArray(String[]::new))));
        thread.setUncaughtExceptionHandler((failed, e) -> exit.completeExceptionally(e));
        thread.start();
        int exitCode = exit.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        return new Result(arguments, exitCode, out.toString(UTF_8), err.toString(UTF_8));
    }

    private Result runProcess(String program, List<String> arguments)
            throws IOException, InterruptedException, ExecutionException, TimeoutException {
        Path out = Files.createTempFile("ctl-", ".out");
        Path err = Files.createTempFile("ctl-", ".err");
        ProcessBuilder builder = new ProcessBuilder(
                        Stream.concat(Stream.of(program), arguments.stream()).toList())
                .redirectInput(new File("/dev/null"))
                .redirectOutput(out.toFile())
                .redirectError(err.toFile());
        builder.environment().putAll(environment);
        Process process = builder.start();
        try {
            CompletableFuture<Integer> exit = process.onExit().thenApply(Process::exitValue);
            int exitCode = exit.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
            return new Result(
                    arguments,
                    exitCode,
                    new String(Files.readAllBytes(out), UTF_8),
                    new String(Files.readAllBytes(err), UTF_8));
        } finally {
            process.destroyForcibly();
            Files.delete(out);
            Files.delete(err);
        }
    }
}
