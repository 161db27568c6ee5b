package io.etcdagent.datadir.files;

import java.io.IOException;
import java.nio.file.Path;

/** Thrown if a path leads through a symbolic link that a user other than root may have made. */
public final class UntrustedLinkException extends IOException {

    private static final long serialVersionUID = 1;

    UntrustedLinkException(Path link) {
        super(link + " is a symbolic link of another user, which root does not follow."
                + " If it is intended, create it again as root");
    }
}
