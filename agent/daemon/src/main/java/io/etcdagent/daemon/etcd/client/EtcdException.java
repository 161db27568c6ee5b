package io.etcdagent.daemon.etcd.client;

import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.grpc.StatusRuntimeException;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Thrown when a call to etcd fails. The message is a short cause that callers embed in their own messages. */
public final class EtcdException extends Exception {

    private static final long serialVersionUID = 1;

    /** The failures that callers need to distinguish. */
    public enum Kind {
        /** The connection or TLS handshake failed. The call may or may not have been applied. */
        UNREACHABLE,
        /** The call timed out. It may or may not have been applied. */
        TIMEOUT,
        /** Authentication failed, or the user lacks a permission. */
        PERMISSION_DENIED,
        /** The lease or member does not exist, for example because the lease has expired. */
        NOT_FOUND,
        /** The revision has been compacted, or etcd canceled the watch. */
        COMPACTED,
        /** The NOSPACE alarm is active: etcd rejects puts and lease grants until it is disarmed. */
        NO_SPACE,
        /** The member has no leader, for example because it is partitioned. The call was definitely not applied. */
        NO_LEADER,
        /** A key or a prefix is larger than the agent reads at once. */
        TOO_LARGE,
        /** The call was not made, because the member could crash on a damaged page of its database. */
        DAMAGED,
        /** etcd returned any other error. The call was definitely not applied. */
        REFUSED
    }

    private final Kind kind;
    private final @Nullable String remedy;

    public EtcdException(Kind kind, String message) {
        this(kind, message, null);
    }

    public EtcdException(Kind kind, String message, @Nullable Throwable cause) {
        this(kind, message, cause, null);
    }

    private EtcdException(Kind kind, String message, @Nullable Throwable cause, @Nullable String remedy) {
        super(message, cause);
        this.kind = kind;
        this.remedy = remedy;
    }

    /** Returns a {@link Kind#PERMISSION_DENIED} error whose message ends with the remedy. */
    public static EtcdException permissionDenied(String message, String remedy, @Nullable Throwable cause) {
        return new EtcdException(Kind.PERMISSION_DENIED, message + ". " + remedy, cause, remedy);
    }

    /** Returns instructions for granting the missing permission, without a trailing period. */
    public Optional<String> remedy() {
        return Optional.ofNullable(remedy);
    }

    /** Returns the message, which is never null. */
    @Override
    public String getMessage() {
        return Objects.requireNonNull(super.getMessage());
    }

    public Kind kind() {
        return kind;
    }

    /** Returns the type of TLS handshake failure, or empty if the cause is not a TLS failure. */
    public Optional<TlsFailure> tlsFailure() {
        return TlsFailure.of(this);
    }

    /** Returns whether no connection was attempted, because the agent cannot use its TLS files or the endpoint. */
    public boolean isClientFault() {
        return getCause() instanceof StatusRuntimeException failure
                && failure.getCause() instanceof IllegalArgumentException;
    }
}
