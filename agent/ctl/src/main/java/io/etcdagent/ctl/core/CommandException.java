package io.etcdagent.ctl.core;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import java.nio.file.AccessDeniedException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Thrown to end a command with an exit code and a notice. The notice is not printed if the code is {@link ExitCode#OK}.
 */
public sealed class CommandException extends Exception {

    private static final long serialVersionUID = 1;

    private final ExitCode exitCode;
    private final transient Notice notice;
    private final transient List<GateView> gates;

    public CommandException(ExitCode exitCode, Notice notice) {
        this(exitCode, notice, List.of(), null);
    }

    public CommandException(ExitCode exitCode, Notice notice, Throwable cause) {
        this(exitCode, notice, List.of(), cause);
    }

    private CommandException(ExitCode exitCode, Notice notice, List<GateView> gates, @Nullable Throwable cause) {
        super(notice.text(), cause);
        this.exitCode = exitCode;
        this.notice = notice;
        this.gates = gates;
    }

    /** Returns an exception for an invalid argument or an invalid combination of options. */
    public static CommandException usage(String message) {
        return new CommandException(ExitCode.USAGE, Notice.of(message));
    }

    public static CommandException refused(Notice notice, List<GateView> gates) {
        return new CommandException(ExitCode.REFUSED, notice, gates, null);
    }

    /** Returns an exception for a file that the current user may not read. */
    public static CommandException accessDenied(AccessDeniedException cause) {
        return new CommandException(
                ExitCode.FAILED,
                Notice.of("Cannot read " + cause.getFile() + ": permission denied.")
                        .withDetail("Run this command as root or as the etcd user."),
                cause);
    }

    /** The failure of one of several agents. It is reported like that of a single one, with the steps for its host. */
    public static final class AgentFailed extends CommandException {
        private static final long serialVersionUID = 1;

        private final transient AgentHost host;
        private final AgentException failure;

        public AgentFailed(AgentHost host, AgentException failure) {
            super(ExitCode.FAILED, Notice.of(String.valueOf(failure.getMessage())), failure);
            this.host = host;
            this.failure = failure;
        }

        public AgentHost host() {
            return host;
        }

        public AgentException failure() {
            return failure;
        }
    }

    public ExitCode exitCode() {
        return exitCode;
    }

    public Notice notice() {
        return notice;
    }

    public List<GateView> gates() {
        return gates;
    }
}
