package io.etcdagent.testkit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Runs external commands synchronously. */
public final class Commands {

    private static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(60);

    private Commands() {}

    /**
     * Runs a class from the test class path in a separate JVM and returns its output.
     *
     * @param heap the value for {@code -Xmx}, such as {@code 64m}
     */
    public static String runJava(String heap, Class<?> program, String... arguments) {
        List<String> command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx" + heap,
                "-XX:+UseSerialGC",
                "-cp",
                System.getProperty("java.class.path"),
                program.getName()));
        command.addAll(List.of(arguments));
        return run(command);
    }

    /** Writes a shell script with mode 755, creating its directory if necessary. */
    public static Path writeScript(Path file, String commands) {
        FileAttribute<Set<PosixFilePermission>> permissions =
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwxr-xr-x"));
        try {
            Files.createDirectories(file.getParent(), permissions);
            Files.writeString(file, "#!/bin/sh\n" + commands + "\n");
            return Files.setPosixFilePermissions(file, permissions.value());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Runs a command and returns its combined stdout and stderr.
     *
     * @throws IllegalStateException if the command fails; the message includes the output
     */
    public static String run(List<String> command) {
        return run(command, DEFAULT_TIMEOUT);
    }

    /** Like {@link #run(List)}, for a command that may need more than a minute on a busy machine. */
    public static String run(List<String> command, Duration timeout) {
        try {
            Process process =
                    new ProcessBuilder(command).redirectErrorStream(true).start();
            process.getOutputStream().close();
            CompletableFuture.delayedExecutor(timeout.toSeconds(), TimeUnit.SECONDS)
                    .execute(process::destroyForcibly);
            String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (process.waitFor() != 0) {
                throw new IllegalStateException(command + " exited with status " + process.exitValue() + ": " + output);
            }
            return output;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(command + ": interrupted", e);
        }
    }
}
