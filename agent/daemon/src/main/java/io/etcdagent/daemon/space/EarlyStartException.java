package io.etcdagent.daemon.space;

import java.io.IOException;

/** Thrown if another program has started etcd while its database was being rewritten. The file is unchanged. */
final class EarlyStartException extends IOException {
    private static final long serialVersionUID = 1;

    EarlyStartException() {
        super("another program has started etcd meanwhile");
    }
}
