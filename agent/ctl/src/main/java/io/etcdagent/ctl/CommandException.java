package io.etcdagent.ctl;

/**
 * Ends a command early, with an exit status and a message for the operator. There is no message if the code is DONE.
 */
final class CommandException extends Exception {

    private static final long serialVersionUID = 1;

    private final ExitCode exitCode;
    private final String next;

    CommandException(ExitCode exitCode, String message) {
        this(exitCode, message, "");
    }

    /**
     * A failure with a next step.
     *
     * @param next what to do now, with the command for it; may be empty
     */
    CommandException(ExitCode exitCode, String message, String next) {
        super(message);
        this.exitCode = exitCode;
        this.next = next;
    }

    /** For options that make no sense together, or with a bad value. */
    static CommandException usage(String message) {
        return new CommandException(ExitCode.USAGE, message);
    }

    ExitCode exitCode() {
        return exitCode;
    }

    String next() {
        return next;
    }
}
