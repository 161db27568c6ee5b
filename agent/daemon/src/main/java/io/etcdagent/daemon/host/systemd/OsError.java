package io.etcdagent.daemon.host.systemd;

import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * An error of the kernel or of systemd that has ended etcd or prevented its start. Unlike a log line, it can be
 * published. Its number must therefore never change.
 */
public enum OsError {
    // Errors in etcd's log, numbered as in errno(3). etcd and the Go runtime have their own words for some.
    NOT_PERMITTED(1, "operation not permitted"),
    NOT_FOUND(2, "no such file or directory"),
    IO(5, "input/output error"),
    NO_THREADS(11, "cannot create a thread", "pthread_create failed|newosproc"),
    NO_MEMORY(12, "cannot allocate memory", "(?:cannot allocate|out of|failed to reserve page summary) memory"),
    PERMISSION_DENIED(13, "permission denied"),
    NOT_A_DIRECTORY(20, "not a directory"),
    IS_A_DIRECTORY(21, "is a directory"),
    TOO_MANY_FILES(24, "too many open files", "too many open files|file descriptor limit"),
    FILE_TOO_LARGE(27, "file too large"),
    NO_SPACE(28, "no space left on device"),
    READ_ONLY(30, "read-only file system"),
    ADDRESS_FAMILY(97, "address family not supported"),
    NO_ADDRESS(99, "cannot assign requested address"),
    NEEDS_CLEANING(117, "structure needs cleaning"),
    QUOTA_EXCEEDED(122, "disk quota exceeded"),

    // systemd's exit statuses (systemd.exec(5), "Process Exit Codes").
    CHDIR(200, "WorkingDirectory= is missing or inaccessible (200/CHDIR)"),
    EXEC(203, "the program is missing or not executable (203/EXEC)"),
    LIMITS(205, "a resource limit cannot be set (205/LIMITS)"),
    STDOUT(209, "StandardOutput= cannot be opened (209/STDOUT)"),
    GROUP(216, "Group= or SupplementaryGroups= is unknown (216/GROUP)"),
    USER(217, "User= is unknown (217/USER)"),
    NAMESPACE(226, "its sandbox cannot be set up (226/NAMESPACE)"),
    CREDENTIALS(243, "a credential cannot be loaded (243/CREDENTIALS)"),

    // systemd's reasons that have no exit status.
    CONDITION(300, "a condition of its unit is not met"),
    ASSERTION(301, "an assertion of its unit has failed"),
    DEPENDENCY(302, "a unit that it requires has failed"),
    ENVIRONMENT_FILE(303, "an EnvironmentFile= cannot be read"),
    START_PRE(304, "ExecStartPre= has failed"),
    START_POST(305, "ExecStartPost= has failed"),
    NOT_ENABLED(306, "its unit is not enabled, and has not run since the boot"),
    NOT_STARTED(307, "nothing has started it since the boot"),
    REQUIREMENT(308, "a unit that it requires is missing, masked or invalid"),
    REQUISITE(309, "a unit that it requires is not running"),

    // Signals from the kernel, numbered as in signal(7), plus SIGNAL_OFFSET.
    SIGILL(404, "illegal instruction (SIGILL)"),
    SIGSEGV(411, "invalid memory access (SIGSEGV)"),
    SIGSYS(431, "forbidden system call (SIGSYS)");

    private static final int SIGNAL_OFFSET = 400;

    private final int number;
    private final String text;
    private final Pattern logPattern;

    OsError(int number, String text) {
        this(number, text, Pattern.quote(text));
    }

    OsError(int number, String text, String regex) {
        this.number = number;
        this.text = text;
        this.logPattern = Pattern.compile(regex, Pattern.CASE_INSENSITIVE);
    }

    /** Returns the error that a message of etcd or of its wrapper states. It is never one of systemd, or a signal. */
    public static Optional<OsError> findIn(String logMessage) {
        return Stream.of(values())
                .filter(error -> error.number < CHDIR.number
                        && error.logPattern.matcher(logMessage).find())
                .findFirst();
    }

    /** Returns the error that the exit status of the unit's main process stands for. */
    public static Optional<OsError> fromExit(UnitState unit) {
        if (unit.isKilledBySignal()) {
            return fromNumber((long) SIGNAL_OFFSET + unit.exitStatus());
        }
        return unit.result() == ServiceResult.EXIT_CODE && StartFailure.isSetupStatus(unit.exitStatus())
                ? fromNumber(unit.exitStatus())
                : Optional.empty();
    }

    public static Optional<OsError> fromNumber(long number) {
        return Stream.of(values()).filter(error -> error.number == number).findFirst();
    }

    /** Returns the number as which it is published. */
    public int number() {
        return number;
    }

    /** Returns whether a path does not lead to what was expected, which damaged data can cause. */
    public boolean isWrongPath() {
        return this == NOT_FOUND || this == NOT_A_DIRECTORY || this == IS_A_DIRECTORY;
    }

    /** Returns the error as the end of a sentence, or an empty string if there is none. */
    public static String toSuffix(Optional<OsError> error) {
        return error.map(known -> ": " + known.text).orElse("");
    }
}
