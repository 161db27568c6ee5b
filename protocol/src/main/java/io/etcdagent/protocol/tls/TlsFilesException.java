package io.etcdagent.protocol.tls;

import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Thrown when a certificate or key file is unusable. The message starts with the file name. */
public final class TlsFilesException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient List<Path> files;

    public TlsFilesException(Path file, String problem, @Nullable Throwable cause) {
        this(List.of(file), problem, cause);
    }

    TlsFilesException(List<Path> files, String problem, @Nullable Throwable cause) {
        super(files.get(0) + ": " + problem, cause);
        this.files = files;
    }

    /** Returns the unusable file, or the files that do not fit together. */
    public List<Path> files() {
        return files;
    }
}
