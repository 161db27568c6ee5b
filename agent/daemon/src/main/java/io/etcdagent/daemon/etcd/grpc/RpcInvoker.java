package io.etcdagent.daemon.etcd.grpc;

import io.etcd.jetcd.api.AuthGrpc;
import io.etcd.jetcd.api.AuthenticateRequest;
import io.etcd.jetcd.api.ClusterGrpc;
import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.grpc.Credentials.RequiredPermission;
import io.etcdagent.daemon.host.time.Deadline;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Invokes RPCs on one member, adding deadlines, authentication and error translation.
 *
 * <p>The invoker logs in only after the member rejects a call for a missing or invalid token. Logging in requires a
 * quorum, and calls that need no user must work without one. etcd discards simple tokens on shutdown and five minutes
 * after their last use.
 *
 * <p>If a call has no token and the client has a certificate, etcd uses the certificate's common name as the user
 * instead of rejecting the call. If a login is configured as well, calls therefore carry a placeholder token until the
 * first login.
 */
final class RpcInvoker {

    private static final Metadata.Key<String> TOKEN_HEADER = Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER);

    /** The size limit of a response unless the call sets its own. It equals gRPC's default. */
    private static final int DEFAULT_MAX_RESPONSE_BYTES = 4 << 20;

    private static final String PLACEHOLDER_TOKEN = "login-required";

    /** Metadata reads that are sent without the placeholder token, because they must work without a quorum. */
    private static final Set<MethodDescriptor<?, ?>> PROBES =
            Set.of(MaintenanceGrpc.getStatusMethod(), ClusterGrpc.getMemberListMethod());

    /** How long to omit the placeholder token after etcd 3.4 has rejected it while authentication is disabled. */
    private static final Duration PLACEHOLDER_BACKOFF = Duration.ofMinutes(1);

    private final EtcdChannel channel;

    /** The channels of all members that have accepted a login. Shared by the invokers of one agent. */
    private final Set<EtcdChannel> loginChannels;

    private final Optional<EtcdLogin> login;
    private final BooleanSupplier canSendPassword;
    private final BooleanSupplier hasCertificate;
    private final GrpcErrorMapper errors;
    private final ReentrantLock loginLock = new ReentrantLock();

    /** The authentication token, or null before the first login and while authentication is disabled. */
    private volatile @Nullable String token;

    /** Whether the member rejected the current token, or an unauthenticated call. */
    private volatile boolean tokenRejected;

    private volatile Deadline placeholderBackoff = Deadline.after(Duration.ZERO, System::nanoTime);

    RpcInvoker(
            URI endpoint,
            EtcdChannel channel,
            Credentials credentials,
            BooleanSupplier canSendPassword,
            Set<EtcdChannel> loginChannels) {
        this.canSendPassword = canSendPassword;
        this.hasCertificate = () -> credentials.certificate().get().isPresent() && "https".equals(endpoint.getScheme());
        this.loginChannels = loginChannels;
        this.channel = channel;
        this.login = credentials.login();
        this.errors = new GrpcErrorMapper(endpoint, credentials);
    }

    GrpcErrorMapper errors() {
        return errors;
    }

    /**
     * Invokes a unary RPC.
     *
     * @param action the name of the call in error messages, such as "status request"
     */
    <Q, A> A call(MethodDescriptor<Q, A> method, Q request, String action, Duration timeout) throws EtcdException {
        RequiredPermission permission = RequiredPermission.forService(String.valueOf(method.getServiceName()));
        return call(method, request, action, permission, timeout, DEFAULT_MAX_RESPONSE_BYTES);
    }

    /** Invokes a unary RPC with an explicit permission and response size limit. */
    <Q, A> A call(
            MethodDescriptor<Q, A> method,
            Q request,
            String action,
            RequiredPermission permission,
            Duration timeout,
            int maxBytes)
            throws EtcdException {
        return invoke(
                action,
                permission,
                timeout,
                PROBES.contains(method),
                (rpcChannel, options) -> ClientCalls.blockingUnaryCall(
                        rpcChannel, method, options.withMaxInboundMessageSize(maxBytes), request));
    }

    /** An RPC that honors the deadline in its options and throws {@link StatusRuntimeException} on failure. */
    interface Rpc<T, X extends Exception> {
        T invoke(Channel rpcChannel, CallOptions options) throws EtcdException, X;
    }

    /**
     * Invokes an RPC. If etcd rejects the token, logs in and retries once. This is safe because etcd checks the token
     * before applying anything.
     */
    <T, X extends Exception> T invoke(String action, RequiredPermission permission, Duration timeout, Rpc<T, X> rpc)
            throws EtcdException, X {
        return invoke(action, permission, timeout, false, rpc);
    }

    private <T, X extends Exception> T invoke(
            String action, RequiredPermission permission, Duration timeout, boolean isProbe, Rpc<T, X> rpc)
            throws EtcdException, X {
        Deadline deadline = Deadline.after(timeout, System::nanoTime);
        String usedToken = token;
        String sentToken = usedToken == null && !isProbe && needsPlaceholder() ? PLACEHOLDER_TOKEN : usedToken;
        try {
            try {
                return rpc.invoke(channel(sentToken), callOptions(deadline));
            } catch (StatusRuntimeException e) {
                if (!recordAuthError(usedToken, e.getStatus().getDescription())) {
                    throw e;
                }
            }
            return rpc.invoke(channel(logIn(deadline)), callOptions(deadline));
        } catch (StatusRuntimeException e) {
            throw errors.map(action, permission, Optional.of(timeout), e);
        }
    }

    private boolean needsPlaceholder() {
        return login.isPresent() && hasCertificate.getAsBoolean() && placeholderBackoff.isExpired();
    }

    /** A blocking operation, typically reading the next message of a stream. */
    interface BlockingRead<T> {
        T run() throws StatusException, TimeoutException, InterruptedException;
    }

    /**
     * Runs a blocking operation and converts its checked exceptions to gRPC statuses.
     *
     * @throws StatusRuntimeException on failure, timeout or interrupt
     */
    static <T> T await(BlockingRead<T> read) {
        try {
            return read.run();
        } catch (StatusException e) {
            throw e.getStatus().asRuntimeException();
        } catch (TimeoutException e) {
            throw Status.DEADLINE_EXCEEDED.withCause(e).asRuntimeException();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw Status.CANCELLED.withCause(e).asRuntimeException();
        }
    }

    private static CallOptions callOptions(Deadline deadline) {
        return CallOptions.DEFAULT.withDeadlineAfter(deadline.remaining().toNanos(), TimeUnit.NANOSECONDS);
    }

    /**
     * Returns the token for a new stream, or null if there is none. Streams are not retried, so this method logs in
     * first if the last token was rejected, or if etcd would otherwise authenticate the client by its certificate.
     *
     * @throws StatusRuntimeException if the login fails
     */
    @Nullable
    String tokenForStream(Deadline deadline) throws EtcdException {
        return tokenRejected || (token == null && needsPlaceholder()) ? logIn(deadline) : token;
    }

    /** Returns a channel that attaches the token, if any, to each call. */
    Channel channel(@Nullable String authToken) {
        if (authToken == null) {
            return channel.get();
        }
        return ClientInterceptors.intercept(
                channel.get(), MetadataUtils.newAttachHeadersInterceptor(toHeaders(authToken)));
    }

    private static Metadata toHeaders(@Nullable String authToken) {
        Metadata headers = new Metadata();
        if (authToken != null) {
            headers.put(TOKEN_HEADER, authToken);
        }
        return headers;
    }

    /** Returns the headers with the current token, for a call to the same member on another channel. */
    Metadata currentHeaders() {
        return toHeaders(token);
    }

    /**
     * Marks the token as rejected if the error requires a new login.
     *
     * @param usedToken the token sent with the failed call
     * @param errorText etcd's error message
     * @return whether logging in may fix the error
     */
    boolean recordAuthError(@Nullable String usedToken, @Nullable String errorText) {
        boolean needsLogin = login.isPresent()
                && errorText != null
                && (errorText.contains("user name is empty")
                        || errorText.contains("invalid auth token")
                        || errorText.contains("revision of auth store is old")
                        || (usedToken == null && errorText.contains("permission denied")));
        if (needsLogin && Objects.equals(token, usedToken)) {
            tokenRejected = true;
        }
        return needsLogin;
    }

    /**
     * Logs in, unless another thread has already obtained a new token.
     *
     * @return the token, or null if authentication is disabled
     * @throws EtcdException if the password file is unusable, or the password must not be sent to this endpoint
     * @throws StatusRuntimeException if the login fails
     */
    private @Nullable String logIn(Deadline deadline) throws EtcdException {
        EtcdLogin user = login.orElseThrow();
        if (!canSendPassword.getAsBoolean()) {
            throw EtcdException.permissionDenied(
                    "cannot log in to etcd: the password is not sent without TLS (" + errors.endpoint() + ")",
                    "Advertise an https:// client URL on that member",
                    null);
        }
        if (!await(() -> loginLock.tryLock(deadline.remaining().toNanos(), TimeUnit.NANOSECONDS))) {
            throw Status.DEADLINE_EXCEEDED.asRuntimeException();
        }
        try {
            String currentToken = token;
            if (currentToken != null && !tokenRejected) {
                return currentToken;
            }
            AuthenticateRequest request = AuthenticateRequest.newBuilder()
                    .setName(user.user())
                    .setPassword(user.password())
                    .build();
            String newToken = authenticate(request, deadline);
            token = newToken;
            tokenRejected = false;
            return newToken;
        } catch (StatusRuntimeException e) {
            if (!String.valueOf(e.getStatus().getDescription()).contains("authentication is not enabled")) {
                throw e;
            }
            if (tokenRejected) {
                placeholderBackoff = Deadline.after(PLACEHOLDER_BACKOFF, System::nanoTime);
            }
            token = null;
            tokenRejected = false;
            return null;
        } catch (IOException e) {
            throw new EtcdException(Kind.PERMISSION_DENIED, "cannot log in to etcd: " + e.getMessage(), e);
        } finally {
            loginLock.unlock();
        }
    }

    /**
     * Obtains a token. A status request to a learner may require a token, but learners reject the Authenticate RPC
     * (isRPCSupportedForLearner in api/v3rpc/util.go). In that case, the token is obtained from another member.
     */
    private String authenticate(AuthenticateRequest request, Deadline deadline) {
        StatusRuntimeException refusal;
        try {
            String newToken = authenticate(channel, request, deadline);
            loginChannels.add(channel);
            return newToken;
        } catch (StatusRuntimeException e) {
            if (!String.valueOf(e.getStatus().getDescription()).contains("not supported for learner")) {
                throw e;
            }
            refusal = e;
        }
        loginChannels.remove(channel);
        for (EtcdChannel voterChannel : List.copyOf(loginChannels)) {
            try {
                return authenticate(voterChannel, request, deadline);
            } catch (StatusRuntimeException e) {
                // Remove the member, so that the next login does not also time out if it is unreachable.
                loginChannels.remove(voterChannel);
                refusal.addSuppressed(e);
            }
        }
        throw refusal;
    }

    private static String authenticate(EtcdChannel member, AuthenticateRequest request, Deadline deadline) {
        return ClientCalls.blockingUnaryCall(
                        member.get(), AuthGrpc.getAuthenticateMethod(), callOptions(deadline), request)
                .getToken();
    }
}
