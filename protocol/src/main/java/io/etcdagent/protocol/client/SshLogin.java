package io.etcdagent.protocol.client;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * One login to a host, which all sessions share through OpenSSH's multiplexing (ControlMaster in ssh_config(5)). The
 * first session opens it, and the next one opens it again if it was lost. Thread-safe.
 */
final class SshLogin {

    /**
     * The ssh options that share a login through a master process. The master runs in the background, where Ctrl-C does
     * not reach it, and ends by itself if this process is killed.
     */
    private static final List<String> MASTER_OPTIONS = List.of(
            "-oControlMaster=auto", "-oControlPersist=1h", "-oServerAliveInterval=10", "-oServerAliveCountMax=3");

    private static final long CONTROL_TIMEOUT_SECONDS = 2;

    private final String program;
    private final List<String> destination;

    // Guarded by "this".
    private boolean prepared;
    private boolean closed;

    /** The master's socket, in a directory that only this user can enter. Null if this object has no master. */
    private @Nullable Path socket;

    SshLogin(String program, List<String> destination) {
        this.program = program;
        this.destination = List.copyOf(destination);
    }

    /** Returns the process for one session, which runs a command in the remote user's shell. */
    synchronized ProcessBuilder session(List<String> options, String remoteCommand) throws IOException {
        if (closed) {
            throw new IOException("the login was closed");
        }
        if (!prepared) {
            prepared = true;
            // A master of the user's own may have needed a second factor, so it is used and left running.
            socket = control("check") ? null : newSocketPath();
        }
        List<String> sessionOptions = new ArrayList<>(List.of("-x", "-a", "-oClearAllForwardings=yes"));
        if (socket != null) {
            sessionOptions.addAll(MASTER_OPTIONS);
        }
        sessionOptions.addAll(options);
        List<String> command = command(sessionOptions);
        command.add(remoteCommand);
        return ChildProcesses.withCallerEnvironment(command);
    }

    private static @Nullable Path newSocketPath() {
        try {
            // The names are short, because the path of a socket is limited to about 100 bytes.
            return Files.createTempDirectory("ssh").resolve("s");
        } catch (IOException ignored) {
            // A full disk must not keep an operator out. Each session then logs in by itself.
            return null;
        }
    }

    /** Logs out, which ends all sessions. */
    synchronized void close() {
        closed = true;
        if (socket == null) {
            return;
        }
        try {
            if (Files.exists(socket)) {
                control("exit");
            }
            Files.deleteIfExists(socket);
            Files.deleteIfExists(socket.getParent());
        } catch (IOException ignored) {
            // What remains is private, and the master ends by itself.
        }
    }

    /** Sends a request to the master, and returns whether one has accepted it. Opens no connection to the host. */
    private boolean control(String request) throws IOException {
        Process process = ChildProcesses.withCallerEnvironment(command(List.of("-O", request)))
                .redirectOutput(Redirect.DISCARD)
                .redirectError(Redirect.DISCARD)
                .start();
        try {
            return process.waitFor(CONTROL_TIMEOUT_SECONDS, TimeUnit.SECONDS) && process.exitValue() == 0;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        } finally {
            process.destroy();
        }
    }

    private List<String> command(List<String> options) {
        List<String> command = new ArrayList<>(List.of(program));
        if (socket != null) {
            command.addAll(List.of("-S", socket.toString()));
        }
        command.addAll(options);
        command.addAll(destination);
        return command;
    }
}
