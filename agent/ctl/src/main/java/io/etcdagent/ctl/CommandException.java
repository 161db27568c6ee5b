package io.etcdagent.ctl;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Notice;
import java.nio.file.AccessDeniedException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Thrown to end a command with an exit code and a notice. The notice is not printed if the code is {@link ExitCode#OK}.
 */
final class CommandException extends Exception {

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
