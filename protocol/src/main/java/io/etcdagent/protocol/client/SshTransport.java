package io.etcdagent.protocol.client;

import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Connects to the socket of a remote agent through the caller's own {@code ssh}, with its configuration, keys and
 * prompts. The caller has the role of root there if {@code sudo} allows {@link StdioBridge} without a password, and
 * otherwise that of the remote user. All connections share one login, which stays open until {@link #close}, or for an
 * hour after its last use.
 */
public final class SshTransport extends Transport {

    public static final String SCHEME = "ssh://";

    /**
     * The command that runs the bridge, as root if sudo allows it. It calls sh, because the login shell need not be a
     * POSIX shell. The fallback is safe, because a sudo that refuses has read no input.
     */
    private static final String REMOTE_COMMAND = "sh -c '[ $(id -u) = 0 ] || { sudo -n etcd-agentctl "
            + StdioBridge.COMMAND + " 2>/dev/null && exit; }; exec etcd-agentctl " + StdioBridge.COMMAND + "'";

    /** Runs etcd-agentctl with the script's arguments on the host itself, whichever hosts its environment selects. */
    private static final String CTL_SCRIPT =
            "unset ETCD_AGENTCTL_HOST; set -- etcd-agentctl \"$@\"; [ $(id -u) = 0 ] ||"
                    + " { sudo -n -l \"$@\" >/dev/null 2>&1 && exec sudo -n \"$@\"; }; exec \"$@\"";

    /**
     * Runs the script's arguments, and discards their output once the connection has ended. Their next write would
     * otherwise kill them with SIGPIPE. Descriptors 3 and 5 lead the standard output around the pipe of the errors, and
     * 4 carries the exit status, which a pipeline drops.
     */
    private static final String RELAY_SCRIPT = "relay() { cat || cat >/dev/null; }; exec 5>&1;"
            + " status=$({ { { \"$@\" 2>&1 >&3 3>&- 4>&- 5>&-; echo $? >&4; } | relay >&2; } 3>&1 | relay >&5; } 4>&1);"
            + " exit ${status:-255}";

    /** The time for answering ssh's prompts. A host that does not respond is bounded by ConnectTimeout. */
    private static final Duration LOGIN_TIMEOUT = Duration.ofMinutes(1);

    /** The lock that lets only one ssh at a time prompt on the terminal of this process. */
    private static final Object TERMINAL = new Object();

    private static final int MAX_GREETING_BYTES = 64 * 1024;
    private static final int MAX_ERROR_BYTES = 8 * 1024;
    private static final long EXIT_MILLIS = 1000;

    private final String address;
    private final String host;
    private final SshLogin login;
    private volatile boolean needsPrompts;

    /**
     * Creates a transport without connecting.
     *
     * @param address {@code ssh://[USER@]HOST[:PORT]}, with an IPv6 address in brackets
     * @throws IllegalArgumentException with a user-facing message if the address is invalid
     */
    public SshTransport(String address) {
        this(address, "ssh");
    }

    SshTransport(String address, String program) {
        SshDestination destination = SshDestination.parse(address)
                .filter(parsed -> address.startsWith(SCHEME))
                .orElseThrow(() -> new IllegalArgumentException(
                        "invalid address '" + address + "': expected ssh://[USER@]HOST[:PORT]"));
        this.address = address;
        this.host = destination.host();
        this.login = new SshLogin(program, destination.arguments());
    }

    @Override
    public String name() {
        return address;
    }

    /** Returns the host, without the user and the port. */
    public String host() {
        return host;
    }

    /**
     * Returns the process that runs etcd-agentctl on the host, through {@code sudo} if that allows these arguments. It
     * exits with the remote status, or with 255 if ssh has failed.
     *
     * @param withTerminal whether the remote process gets a terminal, through which it can prompt and be interrupted.
     *     Without one, it runs to its end even if the connection is lost
     * @throws IOException if ssh cannot be run, or the transport is closed
     */
    public ProcessBuilder ctlProcess(List<String> arguments, boolean withTerminal) throws IOException {
        List<String> words = new ArrayList<>();
        if (!withTerminal) {
            words.addAll(List.of("sh", "-c", RELAY_SCRIPT, "sh"));
        }
        words.addAll(List.of("sh", "-c", CTL_SCRIPT, "sh"));
        words.addAll(arguments);
        return login.session(
                List.of(withTerminal ? "-qt" : "-T", connectTimeout(LOGIN_TIMEOUT)),
                /* mayPrompt= */ true,
                LoginShell.toCommandLine(words));
    }

    /** Logs out. No connection can be opened afterward. */
    public void close() {
        login.close();
    }

    @Override
    Connection connect(Duration timeout) throws AgentUnreachableException {
        if (!needsPrompts) {
            try {
                return openSession(timeout, /* mayPrompt= */ false);
            } catch (AgentUnreachableException e) {
                if (!needsPrompts) {
                    throw e;
                }
            }
        }
        synchronized (TERMINAL) {
            return openSession(timeout, /* mayPrompt= */ true);
        }
    }

    private static String connectTimeout(Duration timeout) {
        return "-oConnectTimeout=" + Math.max(1, timeout.toSeconds());
    }

    private Connection openSession(Duration timeout, boolean mayPrompt) throws AgentUnreachableException {
        // ConnectTimeout runs until the host's first line, and so also while a jump host prompts.
        Duration untilFirstLine = mayPrompt && login.hasJumpHost() ? timeout.plus(LOGIN_TIMEOUT) : timeout;
        // Another level would hide the cause of a failure, or bury it.
        List<String> options = List.of("-T", "-oLogLevel=INFO", connectTimeout(untilFirstLine));
        Process process;
        try {
            process = login.session(options, mayPrompt, REMOTE_COMMAND).start();
        } catch (IOException e) {
            // The root cause, which would be shown instead, does not name the program.
            throw new AgentUnreachableException(Reason.SSH_FAILED, address, new IOException(e.getMessage()));
        }
        ErrorOutput errors = new ErrorOutput(process.getErrorStream());
        Connection connection = Connection.of(
                process.toHandle()::destroy,
                process.getInputStream(),
                process.getOutputStream(),
                timeout.plus(LOGIN_TIMEOUT));
        String status = readStatus(connection.in()).orElse("");
        if (status.equals(StdioBridge.CONNECTED)) {
            connection.setTimeout(timeout);
            return connection;
        }
        connection.close();
        for (Reason reason : Reason.values()) {
            if (reason.name().equals(status)) {
                throw new AgentUnreachableException(reason, address, null);
            }
        }
        SshFailure failure = SshFailure.of(errors.text(), login.readProxyErrors(), login.hasJumpHost());
        if (failure.mayNeedPrompt()) {
            needsPrompts = true;
        }
        throw new AgentUnreachableException(
                failure.reason(),
                address,
                new IOException(connection.hasTimedOut() ? "the login timed out" : failure.cause()));
    }

    /** Reads the status in the bridge's greeting, if any. Skips whatever the remote user's startup files print. */
    private static Optional<String> readStatus(InputStream in) {
        StringBuilder line = new StringBuilder();
        try {
            for (int count = 0, next = in.read(); next >= 0 && count < MAX_GREETING_BYTES; count++, next = in.read()) {
                if (next != '\n') {
                    line.append((char) next);
                    continue;
                }
                int start = line.indexOf(StdioBridge.GREETING);
                if (start >= 0) {
                    return Optional.of(line.substring(start + StdioBridge.GREETING.length()));
                }
                line.setLength(0);
            }
        } catch (IOException ignored) {
            // ssh has exited, and its error output says why.
        }
        return Optional.empty();
    }

    /** Drains the error output of ssh, which would otherwise block once the pipe is full, and keeps its end. */
    private static final class ErrorOutput {

        private final Thread reader;
        private volatile String text = "";

        ErrorOutput(InputStream in) {
            reader = new Thread(() -> drain(in), "ssh-errors");
            reader.setDaemon(true);
            reader.start();
        }

        private void drain(InputStream in) {
            byte[] buffer = new byte[MAX_ERROR_BYTES];
            StringBuilder tail = new StringBuilder();
            try (in) {
                for (int count = in.read(buffer); count >= 0; count = in.read(buffer)) {
                    tail.append(new String(buffer, 0, count, StandardCharsets.UTF_8));
                    text = tail.delete(0, Math.max(0, tail.length() - MAX_ERROR_BYTES))
                            .toString();
                }
            } catch (IOException ignored) {
                // What has been read so far is all there is.
            }
        }

        String text() {
            try {
                reader.join(EXIT_MILLIS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            return text;
        }
    }
}
