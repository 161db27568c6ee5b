package io.etcdagent.protocol.tls;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Thrown when a certificate or key file is unusable. The message starts with the file name. */
public final class TlsFilesException extends Exception {

    private static final long serialVersionUID = 1;

    public TlsFilesException(Path file, String problem, @Nullable Throwable cause) {
        super(file + ": " + problem, cause);
    }
}
