package io.etcdagent.daemon.etcd;

import io.etcdagent.daemon.etcd.Credentials.RequiredPermission;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.grpc.Status;
import io.netty.channel.ConnectTimeoutException;
import io.netty.handler.ssl.NotSslRecordException;
import java.net.URI;
import java.net.UnknownHostException;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Turns gRPC's status of a failed call into an {@link EtcdException}, in words for operators.
 *
 * <p>{@link Kind#REFUSED} promises that the call was not carried out. So only errors that come from etcd itself may
 * become one. They begin with {@code etcdserver:} (api/v3rpc/rpctypes/error.go). After any other error the outcome is
 * unknown.
 *
 * @param credentials who the agent is to this member
 */
record GrpcErrorMapper(URI endpoint, Credentials credentials) {

    private static final String ETCD_ERROR_PREFIX = "etcdserver: ";

    /** How etcd 3.4 refuses a stream (auth/store.go). */
    private static final String ETCD_34_STREAM_DENIED = "auth: permission denied";

    /** What gRPC says about a response that exceeds the limit (MessageDeframer). */
    private static final String MESSAGE_TOO_LARGE = "gRPC message exceeds maximum size";

    private static final String TLS_ALERT = "received fatal alert: ";

    /** Whether the call failed because the response exceeded the limit. */
    static boolean isResponseTooLarge(@Nullable Throwable failure) {
        return failure != null
                && String.valueOf(Status.fromThrowable(failure).getDescription())
                        .startsWith(MESSAGE_TOO_LARGE);
    }

    /**
     * Describes a call that failed.
     *
     * @param action what the call was to do, for operators: "list members"
     * @param timeout its deadline; empty for a stream, which has none
     */
    EtcdException map(String action, RequiredPermission permission, Optional<Duration> timeout, Throwable failure) {
        Status status = Status.fromThrowable(failure);
        String errorText = Objects.requireNonNullElse(status.getDescription(), "");
        boolean isEtcdError = errorText.startsWith(ETCD_ERROR_PREFIX);
        if (permission == RequiredPermission.USER_DATA && isResponseTooLarge(failure)) {
            return exception(
                    Kind.REFUSED,
                    "\"" + action + "\" was given up: an answer is longer than the agent accepts (" + errorText + ")",
                    failure);
        }
        Kind kind = isEtcdError
                ? classifyEtcdError(status.getCode(), errorText)
                : classifyTransportError(status.getCode(), errorText);
        String detail = switch (kind) {
            case TIMEOUT ->
                "no answer to \"" + action + "\""
                        + timeout.map(time -> " within " + formatDuration(time)).orElse("")
                        + (isEtcdError ? " (" + errorText + ")" : "");
            case UNREACHABLE ->
                "\"" + action + "\" failed: " + (isEtcdError ? errorText : describeTransportError(status));
            case PERMISSION_DENIED ->
                "\"" + action + "\" was refused: " + errorText + ". " + credentials.remedy(permission, errorText);
            case NOT_FOUND, COMPACTED, NO_SPACE, REFUSED ->
                "\"" + action + "\" was refused: " + (errorText.isEmpty() ? status.getCode() : errorText);
        };
        return exception(kind, detail, failure);
    }

    /** Describes a watch that etcd cancelled, from the fields of its last {@code WatchResponse}. */
    EtcdException mapWatchCanceled(String action, RequiredPermission permission, long compactRevision, String reason) {
        String cause = compactRevision > 0 ? "compacted up to revision " + compactRevision : reason;
        String detail = "\"" + action + "\" was given up by etcd: " + (cause.isEmpty() ? "no reason given" : cause);
        boolean denied = Stream.of("permission denied", "user name is empty", "invalid auth token", "auth store is old")
                .anyMatch(reason::contains);
        return denied
                ? exception(Kind.PERMISSION_DENIED, detail + ". " + credentials.remedy(permission, reason), null)
                : exception(Kind.COMPACTED, detail, null).withOldestRevision(compactRevision);
    }

    EtcdException exception(Kind kind, String detail, @Nullable Throwable cause) {
        return new EtcdException(kind, endpoint + ": " + detail, cause);
    }

    private static Kind classifyEtcdError(Status.Code code, String errorText) {
        // After these errors the call may still have been carried out.
        if (errorText.contains("request timed out")) {
            return Kind.TIMEOUT;
        }
        if (errorText.contains("server stopped") || errorText.contains("leader changed")) {
            return Kind.UNREACHABLE;
        }
        // etcd reports a missing user, a wrong password, or a token from before a change of the users as an invalid
        // argument.
        if (errorText.contains("user name is empty")
                || errorText.contains("authentication failed")
                || errorText.contains("revision of auth store is old")) {
            return Kind.PERMISSION_DENIED;
        }
        if (errorText.contains("database space exceeded")) {
            return Kind.NO_SPACE;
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
            // The server does not know the method: it is an old etcd, or no etcd at all.
            case UNIMPLEMENTED -> Kind.REFUSED;
            default -> Kind.UNREACHABLE;
        };
    }

    static String formatDuration(Duration time) {
        return time.toMillis() % 1000 == 0 ? time.toSeconds() + " s" : time.toMillis() + " ms";
    }

    /**
     * Why there is no answer. gRPC, Netty and the JDK wrap exceptions into each other; the innermost one that is known
     * here counts.
     */
    private String describeTransportError(Status status) {
        List<Throwable> causes = new ArrayList<>();
        for (Throwable cause = status.getCause(); cause != null && causes.size() < 20; cause = cause.getCause()) {
            causes.add(cause);
        }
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
        if (cause instanceof CertificateExpiredException) {
            return Optional.of("its TLS certificate has expired (" + message + ")");
        }
        if (cause instanceof CertificateNotYetValidException) {
            return Optional.of("its TLS certificate is not valid yet (" + message + ")");
        }
        if (cause instanceof CertPathBuilderException || cause instanceof CertPathValidatorException) {
            return Optional.of("its TLS certificate is not signed by an authority in the CA file");
        }
        if (cause instanceof NotSslRecordException) {
            return Optional.of("it does not speak TLS; should the URL begin with http://?");
        }
        if (cause instanceof UnknownHostException) {
            return Optional.of("its host name does not resolve");
        }
        if (cause instanceof ConnectTimeoutException) {
            return Optional.of("it does not accept connections: no answer");
        }
        // Errors of native sockets and TLS alerts differ only in their messages.
        String lower = message.toLowerCase(Locale.ROOT);
        int alert = lower.indexOf(TLS_ALERT);
        if (alert >= 0) {
            return Optional.of("it refused our TLS client certificate or TLS version (alert "
                    + lower.substring(alert + TLS_ALERT.length()) + ")");
        }
        if (lower.contains("no subject alternative") || lower.contains("no name matching")) {
            return Optional.of("its TLS certificate is for another name (" + message + ")");
        }
        if (lower.contains("connection refused")) {
            return Optional.of("connection refused; nothing listens there");
        }
        return lower.contains("no route to host") || lower.contains("network is unreachable")
                ? Optional.of("no route to it")
                : Optional.empty();
    }

    /**
     * Describes a failure without a known cause. A member just closes the connection if it is addressed with http
     * instead of https, or the reverse.
     */
    private String describeUnrecognized(Status status, String errorText) {
        String lower = errorText.toLowerCase(Locale.ROOT);
        boolean closedByPeer = Stream.of(
                        "connection reset", "broken pipe", "network closed", "connection closed", "channel shutdown")
                .anyMatch(lower::contains);
        if (closedByPeer) {
            return "it closed the connection: it stopped, or it does not speak " + endpoint.getScheme();
        }
        return errorText.isEmpty() ? status.getCode().name() : errorText;
    }
}
