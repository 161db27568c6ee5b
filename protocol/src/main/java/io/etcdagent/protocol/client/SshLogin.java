package io.etcdagent.protocol.client;

import java.io.IOException;
import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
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
    private static final int MAX_PROXY_ERROR_BYTES = 64 * 1024;

    private final String program;
    private final List<String> destination;

    // Guarded by "this".
    private boolean prepared;
    private boolean closed;
    private List<String> commandOptions = List.of();
    private Optional<SshProxy> proxy = Optional.empty();

    /** The master's socket, in a directory that only this user can enter. Null if this object has no master. */
    private @Nullable Path socket;

    SshLogin(String program, List<String> destination) {
        this.program = program;
        this.destination = List.copyOf(destination);
    }

    /** Returns the process for one session, which runs a command in the remote user's shell. */
    synchronized ProcessBuilder session(List<String> options, boolean mayPrompt, String remoteCommand)
            throws IOException {
        if (closed) {
            throw new IOException("the login was closed");
        }
        if (!prepared) {
            prepare();
        }
        List<String> sessionOptions = new ArrayList<>(List.of("-x", "-a", "-oClearAllForwardings=yes"));
        if (socket != null) {
            sessionOptions.addAll(MASTER_OPTIONS);
            Path errors = proxyErrorFile(socket);
            proxy.ifPresent(found -> sessionOptions.addAll(found.toOptions(mayPrompt, errors)));
        }
        sessionOptions.addAll(options);
        if (!mayPrompt) {
            sessionOptions.add("-oBatchMode=yes");
        }
        List<String> command = command(sessionOptions);
        command.add(remoteCommand);
        return ChildProcesses.withCallerEnvironment(command);
    }

    private void prepare() throws IOException {
        prepared = true;
        SshConfig config = SshConfig.read(program, destination);
        commandOptions = config.commandOptions();
        proxy = SshProxy.find(program, config);
        // A master of the user's own may have needed a second factor, so it is used and left running.
        socket = control("check") ? null : newSocketPath();
    }

    /** Returns whether the login passes through another ssh. That is known after the first session. */
    synchronized boolean hasJumpHost() {
        return proxy.filter(SshProxy::isJumpHost).isPresent();
    }

    /** Returns what the proxy of the latest login has printed, if there is one. */
    synchronized String readProxyErrors() {
        if (socket == null) {
            return "";
        }
        try (InputStream in = Files.newInputStream(proxyErrorFile(socket))) {
            return new String(in.readNBytes(MAX_PROXY_ERROR_BYTES), StandardCharsets.UTF_8);
        } catch (IOException e) {
            return "";
        }
    }

    private static Path proxyErrorFile(Path socket) {
        return socket.resolveSibling("proxy-errors");
    }

    private static @Nullable Path newSocketPath() {
        try {
            // The names are short, because the path of a socket is limited to about 100 bytes.
            Path path = Files.createTempDirectory("ssh").resolve("s");
            Files.createFile(proxyErrorFile(path));
            return path;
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
            Files.deleteIfExists(proxyErrorFile(socket));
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
        command.addAll(commandOptions);
        command.addAll(options);
        command.addAll(destination);
        return command;
    }
}
