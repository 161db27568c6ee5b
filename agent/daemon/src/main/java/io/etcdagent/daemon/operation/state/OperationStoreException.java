package io.etcdagent.daemon.operation.state;

import io.etcdagent.protocol.Notice;

/** Thrown when the checkpoint cannot be read or written. No member may be stopped without a checkpoint. */
public final class OperationStoreException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient Notice notice;

    public OperationStoreException(String message, Throwable cause) {
        this(Notice.of(message), cause);
    }

    OperationStoreException(Notice notice, Throwable cause) {
        super(cause);
        this.notice = notice;
    }

    public Notice notice() {
        return notice;
    }

    @Override
    public String getMessage() {
        return notice.text();
    }
}
