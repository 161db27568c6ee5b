package io.etcdagent.daemon.observation.cluster;

import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/** An error of the operating system with which etcd has exited. Unlike etcd's line, it can be published. */
public enum OsError {
    NOT_PERMITTED(1, "operation not permitted"),
    NOT_FOUND(2, "no such file or directory"),
    IO(5, "input/output error"),
    NO_MEMORY(12, "cannot allocate memory"),
    PERMISSION_DENIED(13, "permission denied"),
    NOT_A_DIRECTORY(20, "not a directory"),
    IS_A_DIRECTORY(21, "is a directory"),
    TOO_MANY_FILES(24, "too many open files"),
    FILE_TOO_LARGE(27, "file too large"),
    NO_SPACE(28, "no space left on device"),
    READ_ONLY(30, "read-only file system"),
    NEEDS_CLEANING(117, "structure needs cleaning"),
    QUOTA_EXCEEDED(122, "disk quota exceeded");

    private final int number;
    private final String text;

    OsError(int number, String text) {
        this.number = number;
        this.text = text;
    }

    /** Returns the error that a message of etcd or of its wrapper states. */
    public static Optional<OsError> findIn(String logMessage) {
        String message = logMessage.toLowerCase(Locale.ROOT);
        return Stream.of(values()).filter(error -> message.contains(error.text)).findFirst();
    }

    public static Optional<OsError> fromNumber(long number) {
        return Stream.of(values()).filter(error -> error.number == number).findFirst();
    }

    /** Returns its number on Linux (errno(3)), as which it is published. */
    int number() {
        return number;
    }

    /** Returns the error as the end of a sentence, or an empty string if there is none. */
    public static String toSuffix(Optional<OsError> error) {
        return error.map(known -> ": " + known.text).orElse("");
    }
}
