package io.etcdagent.ctl.core;

import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.nio.file.AccessDeniedException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Thrown to end a command with a {@link Failure}. It is not printed if its code is {@link ExitCode#OK}.
 */
public final class CommandException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient Failure failure;

    public CommandException(ExitCode exitCode, Notice notice) {
        this(Failure.of(exitCode, notice), null);
    }

    public CommandException(ExitCode exitCode, Notice notice, Throwable cause) {
        this(Failure.of(exitCode, notice), cause);
    }

    public CommandException(Failure failure, @Nullable Throwable cause) {
        super(failure.notice().text(), cause);
        this.failure = failure;
    }

    /** Returns an exception for an invalid argument or an invalid combination of options. */
    public static CommandException usage(String message, NextStep... next) {
        return new CommandException(ExitCode.USAGE, Notice.of(message).withNext(List.of(next)));
    }

    public static CommandException refused(Notice notice) {
        return new CommandException(ExitCode.REFUSED, notice);
    }

    public static CommandException failed(Notice notice) {
        return new CommandException(ExitCode.FAILED, notice);
    }

    /** Returns an exception for a file that the current user may not read. */
    public static CommandException accessDenied(AccessDeniedException cause) {
        return new CommandException(
                ExitCode.FAILED,
                Notice.of("Cannot read " + cause.getFile() + ": permission denied.")
                        .withDetail("Run this command as root or as the etcd user."),
                cause);
    }

    public Failure failure() {
        return failure;
    }
}
