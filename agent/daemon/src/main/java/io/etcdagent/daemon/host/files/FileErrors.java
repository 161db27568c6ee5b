package io.etcdagent.daemon.host.files;

import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;

/** Formats file system errors for operators. */
public final class FileErrors {

    private FileErrors() {}

    /** Returns the message of the exception, adding the cause where the JDK reports only a file name. */
    public static String describe(Exception exception) {
        if (exception instanceof NoSuchFileException missing) {
            return missing.getFile() + " does not exist";
        }
        if (exception instanceof AccessDeniedException denied) {
            return denied.getFile() + ": permission denied";
        }
        if (exception instanceof NotDirectoryException notDirectory) {
            return notDirectory.getFile() + " is not a directory";
        }
        return String.valueOf(exception.getMessage());
    }
}
