package io.etcdagent.daemon.etcd;

import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/** A call to etcd that failed. The message is for operators. */
public final class EtcdException extends Exception {

    private static final long serialVersionUID = 1;

    /** What went wrong, as far as it matters to callers. */
    public enum Kind {
        /** No connection: refused, reset, no route, or TLS failed. The call may or may not have been carried out. */
        UNREACHABLE,
        /** No answer within the deadline. The call may or may not have been carried out. */
        TIMEOUT,
        /** etcd answered that this user lacks the permission. */
        PERMISSION_DENIED,
        /** The lease or member does not exist, for instance because the lease has expired. */
        NOT_FOUND,
        /** The revision was compacted, or etcd cancelled the watch. */
        COMPACTED,
        /** etcd is out of space: it rejects puts and new leases until its alarm is disarmed. */
        NO_SPACE,
        /** etcd answered with any other error. It certainly did not carry out the call. */
        REFUSED
    }

    private final Kind kind;
    private final long oldestRevision;

    public EtcdException(Kind kind, String message) {
        this(kind, message, null);
    }

    public EtcdException(Kind kind, String message, @Nullable Throwable cause) {
        this(kind, message, cause, 0);
    }

    private EtcdException(Kind kind, String message, @Nullable Throwable cause, long oldestRevision) {
        super(message, cause);
        this.kind = kind;
        this.oldestRevision = oldestRevision;
    }

    /** The same failure, with the oldest revision that still exists after the compaction; 0 if that is unknown. */
    public EtcdException withOldestRevision(long revision) {
        return new EtcdException(kind, getMessage(), this, revision);
    }

    /** After a compaction, the oldest revision that still exists, if it is known. */
    public OptionalLong oldestRevision() {
        return oldestRevision > 0 ? OptionalLong.of(oldestRevision) : OptionalLong.empty();
    }

    /** Never null, unlike that of other exceptions. */
    @Override
    public String getMessage() {
        return Objects.requireNonNull(super.getMessage());
    }

    public Kind kind() {
        return kind;
    }

    /** Why the TLS handshake failed; empty if the call failed for another reason. */
    public Optional<TlsFailure> tlsFailure() {
        return TlsFailure.of(this);
    }
}
