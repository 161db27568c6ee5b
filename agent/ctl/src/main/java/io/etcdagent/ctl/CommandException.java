package io.etcdagent.ctl;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import java.nio.file.AccessDeniedException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Thrown to end a command with an exit code and a notice. The notice is not printed if the code is {@link ExitCode#OK}.
 */
sealed class CommandException extends Exception {

    private static final long serialVersionUID = 1;

    private final ExitCode exitCode;
    private final transient Notice notice;
    private final transient List<GateView> gates;

    CommandException(ExitCode exitCode, Notice notice) {
        this(exitCode, notice, List.of(), null);
    }

    CommandException(ExitCode exitCode, Notice notice, Throwable cause) {
        this(exitCode, notice, List.of(), cause);
    }

    private CommandException(ExitCode exitCode, Notice notice, List<GateView> gates, @Nullable Throwable cause) {
        super(notice.text(), cause);
        this.exitCode = exitCode;
        this.notice = notice;
        this.gates = gates;
    }

    /** Returns an exception for an invalid argument or an invalid combination of options. */
    static CommandException usage(String message) {
        return new CommandException(ExitCode.USAGE, Notice.of(message));
    }

    static CommandException refused(Notice notice, List<GateView> gates) {
        return new CommandException(ExitCode.REFUSED, notice, gates, null);
    }

    /** Returns an exception for a file that the current user may not read. */
    static CommandException accessDenied(AccessDeniedException cause) {
        return new CommandException(
                ExitCode.FAILED,
                Notice.of("Cannot read " + cause.getFile() + ": permission denied.")
                        .withDetail("Run this command as root or as the etcd user."),
                cause);
    }

    /** The failure of one of several agents. It is reported like that of a single one, with the steps for its host. */
    static final class AgentFailed extends CommandException {
        private static final long serialVersionUID = 1;

        private final transient AgentHost host;
        private final AgentException failure;

        AgentFailed(AgentHost host, AgentException failure) {
            super(ExitCode.FAILED, Notice.of(String.valueOf(failure.getMessage())), failure);
            this.host = host;
            this.failure = failure;
        }

        AgentHost host() {
            return host;
        }

        AgentException failure() {
            return failure;
        }
    }

    ExitCode exitCode() {
        return exitCode;
    }

    Notice notice() {
        return notice;
    }

    List<GateView> gates() {
        return gates;
    }
}
