package io.etcdagent.daemon.etcd.grpc;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.grpc.Credentials.RequiredPermission;
import io.etcdagent.daemon.etcd.tls.InvalidCertificateException;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.protocol.Durations;
import io.grpc.Status;
import io.netty.channel.ConnectTimeoutException;
import io.netty.handler.ssl.NotSslRecordException;
import java.net.NoRouteToHostException;
import java.net.URI;
import java.net.UnknownHostException;
import java.security.cert.CertificateParsingException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/**
 * Translates gRPC errors into {@link EtcdException}s with messages of the form "cause (endpoint)".
 *
 * <p>{@link Kind#REFUSED} and {@link Kind#NO_LEADER} guarantee that the call was not applied, so they are used only for
 * errors returned by etcd itself, which start with {@code etcdserver:}, for unimplemented methods, for requests that are
 * too large, and for reads whose response is. After a transport error, the outcome is unknown.
 */
record GrpcErrorMapper(URI endpoint, Credentials credentials) {

    private static final String ETCD_ERROR_PREFIX = "etcdserver: ";

    private static final String NO_LEADER = "etcdserver: no leader";
    /** The error message with which etcd 3.4 denies a stream. Unlike other etcd errors, it has no prefix. */
    private static final String ETCD_34_STREAM_DENIED = "auth: permission denied";

    /** The message of Go's {@code context.DeadlineExceeded}. */
    private static final String SERVER_DEADLINE_EXCEEDED = "context deadline exceeded";

    /** The start of gRPC's error message for an oversized response. */
    private static final String MESSAGE_TOO_LARGE = "gRPC message exceeds maximum size";

    /** The start of the error message with which etcd's gRPC server refuses an oversized request, unread. */
    private static final String REQUEST_TOO_LARGE = "grpc: received message larger than max";

    private static final String TLS_ALERT = "received fatal alert: ";
    private static final int MAX_CAUSES = 20;

    static boolean isResponseTooLarge(@Nullable Throwable failure) {
        return failure != null
                && String.valueOf(Status.fromThrowable(failure).getDescription())
                        .startsWith(MESSAGE_TOO_LARGE);
    }

    /**
     * Translates the error of a failed call.
     *
     * @param action the name of the call as a noun phrase, such as "status request"
     * @param timeout the timeout of the call, or empty for a stream
     */
    EtcdException map(String action, RequiredPermission permission, Optional<Duration> timeout, Throwable failure) {
        Status status = Status.fromThrowable(failure);
        String errorText = Objects.requireNonNullElse(status.getDescription(), "");
        boolean isEtcdError = errorText.startsWith(ETCD_ERROR_PREFIX);
        if (permission == RequiredPermission.USER_DATA && isResponseTooLarge(failure)) {
            return exception(
                    Kind.REFUSED, action + " failed: the response exceeds the agent's limit: " + errorText, failure);
        }
        if (errorText.startsWith(REQUEST_TOO_LARGE)) {
            return exception(Kind.REFUSED, action + " exceeds etcd's max-request-bytes: " + errorText, failure);
        }
        Kind kind = isEtcdError
                ? classifyEtcdError(status.getCode(), errorText)
                : classifyTransportError(status.getCode(), errorText);
        String refusal = action + " was refused: " + (errorText.isEmpty() ? status.getCode() : errorText);
        return switch (kind) {
            case TIMEOUT -> {
                String duration =
                        timeout.map(time -> " after " + Durations.format(time)).orElse("");
                yield exception(
                        kind, isEtcdError ? action + " failed: " + errorText : "request timed out" + duration, failure);
            }
            case UNREACHABLE -> exception(kind, isEtcdError ? errorText : describeTransportError(status), failure);
            case PERMISSION_DENIED -> permissionDenied(refusal, credentials.remedy(permission, errorText), failure);
            case NOT_FOUND, COMPACTED, NO_SPACE, NO_LEADER, TOO_LARGE, DAMAGED, REFUSED ->
                exception(kind, refusal, failure);
        };
    }

    /** Translates the final {@code WatchResponse} of a watch that etcd canceled. */
    EtcdException mapWatchCanceled(String action, RequiredPermission permission, long compactRevision, String reason) {
        String cause = compactRevision > 0 ? "compacted up to revision " + compactRevision : reason;
        String detail = action + " was canceled by etcd" + (cause.isEmpty() ? "" : ": " + cause);
        if (cause.contains(NO_LEADER)) {
            return exception(Kind.NO_LEADER, detail, null);
        }
        boolean denied = Stream.of("permission denied", "user name is empty", "invalid auth token", "auth store is old")
                .anyMatch(reason::contains);
        return denied
                ? permissionDenied(detail, credentials.remedy(permission, reason), null)
                : exception(Kind.COMPACTED, detail, null);
    }

    EtcdException exception(Kind kind, String detail, @Nullable Throwable cause) {
        return new EtcdException(kind, withEndpoint(detail), cause);
    }

    private EtcdException permissionDenied(String detail, String remedy, @Nullable Throwable cause) {
        return EtcdException.permissionDenied(withEndpoint(detail), remedy, cause);
    }

    private String withEndpoint(String detail) {
        return detail + " (" + endpoint + ")";
    }

    private static Kind classifyEtcdError(Status.Code code, String errorText) {
        // The call may have been applied despite these errors.
        if (errorText.contains("request timed out")) {
            return Kind.TIMEOUT;
        }
        if (errorText.contains("server stopped") || errorText.contains("leader changed")) {
            return Kind.UNREACHABLE;
        }
        // etcd uses INVALID_ARGUMENT for a missing user, a wrong password and an outdated token.
        if (errorText.contains("user name is empty")
                || errorText.contains("authentication failed")
                || errorText.contains("revision of auth store is old")) {
            return Kind.PERMISSION_DENIED;
        }
        if (errorText.contains("database space exceeded")) {
            return Kind.NO_SPACE;
        }
        if (errorText.startsWith(NO_LEADER)) {
            return Kind.NO_LEADER;
        }
        return switch (code) {
            case PERMISSION_DENIED, UNAUTHENTICATED -> Kind.PERMISSION_DENIED;
            case NOT_FOUND -> Kind.NOT_FOUND;
            case OUT_OF_RANGE -> errorText.contains("future revision") ? Kind.REFUSED : Kind.COMPACTED;
            case DEADLINE_EXCEEDED, CANCELLED -> Kind.TIMEOUT;
            default -> Kind.REFUSED;
        };
    }

    private static Kind classifyTransportError(Status.Code code, String errorText) {
        if (errorText.startsWith(ETCD_34_STREAM_DENIED)) {
            return Kind.PERMISSION_DENIED;
        }
        return switch (code) {
            case DEADLINE_EXCEEDED -> Kind.TIMEOUT;
            // The deadline also expires on the server. If that happens first, etcd 3.4 reports it as UNKNOWN.
            case UNKNOWN -> errorText.equals(SERVER_DEADLINE_EXCEEDED) ? Kind.TIMEOUT : Kind.UNREACHABLE;
            // The server is an old etcd version, or not etcd at all.
            case UNIMPLEMENTED -> Kind.REFUSED;
            default -> Kind.UNREACHABLE;
        };
    }

    /** Describes the innermost recognized cause. gRPC, Netty and the JDK each add a layer of wrapping. */
    private String describeTransportError(Status status) {
        List<Throwable> causes = Stream.iterate(status.getCause(), Objects::nonNull, Throwable::getCause)
                .limit(MAX_CAUSES)
                .collect(Collectors.toCollection(ArrayList::new));
        String errorText = Stream.concat(
                        Stream.ofNullable(status.getDescription()),
                        causes.stream().map(Throwable::getMessage).filter(Objects::nonNull))
                .distinct()
                .collect(Collectors.joining(": "));
        Collections.reverse(causes);
        return causes.stream()
                .flatMap(cause -> describeCause(cause).stream())
                .findFirst()
                .orElseGet(() -> describeUnrecognized(status, errorText));
    }

    private static Optional<String> describeCause(Throwable cause) {
        String message = String.valueOf(cause.getMessage());
        if (cause instanceof InvalidCertificateException) {
            return Optional.of("server certificate " + message);
        }
        if (cause instanceof SSLException && cause.getCause() instanceof CertificateParsingException malformed) {
            return Optional.of("server certificate cannot be parsed: " + malformed.getMessage());
        }
        if (cause instanceof NotSslRecordException) {
            return Optional.of("server does not use TLS; try an http:// URL");
        }
        if (cause instanceof UnknownHostException) {
            return Optional.of("cannot resolve host name");
        }
        if (cause instanceof ConnectTimeoutException) {
            return Optional.of("connection timed out");
        }
        if (cause instanceof NoRouteToHostException) {
            // Netty's native transport creates this exception without a message.
            return Optional.of("no route to host");
        }

        // Other native socket errors and TLS alerts differ only in their messages.
        String lowerCaseMessage = message.toLowerCase(Locale.ROOT);
        int alert = lowerCaseMessage.indexOf(TLS_ALERT);
        if (TlsFailure.of(cause).equals(Optional.of(TlsFailure.SERVER_UNUSABLE))) {
            return Optional.of("server cannot load its certificate or key");
        }
        if (alert >= 0) {
            return Optional.of("server rejected the client certificate or TLS version: alert "
                    + lowerCaseMessage.substring(alert + TLS_ALERT.length()));
        }
        if (lowerCaseMessage.contains("connection refused")) {
            return Optional.of("connection refused");
        }
        if (lowerCaseMessage.startsWith("handshake timed out")) {
            return Optional.of("the TLS handshake timed out");
        }
        if (lowerCaseMessage.contains("connection timed out")) {
            return Optional.of("connection timed out");
        }
        return Stream.of("no route to host", "network is unreachable", "host is down")
                        .anyMatch(lowerCaseMessage::contains)
                ? Optional.of("no route to host")
                : Optional.empty();
    }

    /** Describes an error without a recognized cause. On an http/https mismatch, etcd simply closes the connection. */
    private String describeUnrecognized(Status status, String errorText) {
        String lowerCaseMessage = errorText.toLowerCase(Locale.ROOT);
        boolean closedByPeer = Stream.of(
                        "connection reset", "broken pipe", "network closed", "connection closed", "channel shutdown")
                .anyMatch(lowerCaseMessage::contains);
        if (closedByPeer) {
            return "connection closed: etcd stopped or does not serve " + endpoint.getScheme();
        }
        // gRPC appends Netty's pipeline, which means nothing to an operator.
        return errorText.isEmpty()
                ? status.getCode().name()
                : errorText.replaceAll("\\s*Channel Pipeline: \\[[^]]*]", "");
    }
}
