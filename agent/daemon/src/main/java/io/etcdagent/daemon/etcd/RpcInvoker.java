package io.etcdagent.daemon.etcd;

import io.etcd.jetcd.api.AuthGrpc;
import io.etcd.jetcd.api.AuthenticateRequest;
import io.etcdagent.daemon.etcd.Credentials.RequiredPermission;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.time.Deadline;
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
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * Makes the calls to one member: with a deadline, as a logged-in user if the member requires one, and with errors that
 * operators understand.
 *
 * <p>The agent logs in only after the member has refused a call for lack of a valid token: a login needs a quorum, and
 * calls that need no user must work without one. etcd forgets simple tokens when it stops, and five minutes after their
 * last use.
 */
final class RpcInvoker {

    private static final Metadata.Key<String> TOKEN_HEADER = Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER);

    /** The default limit for a response, the same as gRPC's. */
    private static final int DEFAULT_MAX_RESPONSE_BYTES = 4 << 20;

    private final EtcdChannel channel;
    private final Optional<EtcdLogin> login;
    private final GrpcErrorMapper errors;
    private final ReentrantLock loginLock = new ReentrantLock();

    /** The token of the last login; empty before the first one. */
    private volatile Optional<String> token = Optional.empty();

    /** Whether the member has refused a call that used the current token, or none. */
    private volatile boolean tokenRejected;

    /** @param credentials who the agent is to this member */
    RpcInvoker(URI endpoint, EtcdChannel channel, Credentials credentials) {
        this.channel = channel;
        this.login = credentials.login();
        this.errors = new GrpcErrorMapper(endpoint, credentials);
    }

    /** Translates the errors of failed calls. */
    GrpcErrorMapper errors() {
        return errors;
    }

    /**
     * Makes a call that has one response.
     *
     * @param action what the call does, for operators: "list members"
     */
    <Q, A> A call(MethodDescriptor<Q, A> method, Q request, String action, Duration timeout) throws EtcdException {
        RequiredPermission permission = RequiredPermission.forService(String.valueOf(method.getServiceName()));
        return call(method, request, action, permission, timeout, DEFAULT_MAX_RESPONSE_BYTES);
    }

    /**
     * Makes a call that has one response.
     *
     * @param maxBytes the limit for the response
     */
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
                (rpcChannel, options) -> ClientCalls.blockingUnaryCall(
                        rpcChannel, method, options.withMaxInboundMessageSize(maxBytes), request));
    }

    /** A call that ends at its deadline, on the server too. It throws a {@link StatusRuntimeException} if it fails. */
    interface Rpc<T, X extends Exception> {
        T invoke(Channel rpcChannel, CallOptions options) throws EtcdException, X;
    }

    /**
     * Makes a call. If etcd refuses it for lack of a valid token, logs in and makes the call again. That is safe,
     * because etcd checks the token before it does anything.
     */
    <T, X extends Exception> T invoke(String action, RequiredPermission permission, Duration timeout, Rpc<T, X> rpc)
            throws EtcdException, X {
        Deadline deadline = Deadline.after(timeout, System::nanoTime);
        Optional<String> usedToken = token;
        try {
            try {
                return rpc.invoke(channel(usedToken), callOptions(deadline));
            } catch (StatusRuntimeException e) {
                if (!recordAuthError(usedToken, e.getStatus().getDescription())) {
                    throw e;
                }
            }
            return rpc.invoke(channel(Optional.of(logIn(deadline))), callOptions(deadline));
        } catch (StatusRuntimeException e) {
            throw errors.map(action, permission, Optional.of(timeout), e);
        }
    }

    /** Waits for the next message of a stream. */
    interface BlockingRead<T> {
        T run() throws StatusException, TimeoutException, InterruptedException;
    }

    /**
     * Waits, and turns every failure into a status.
     *
     * @throws StatusRuntimeException if the call has failed, the time is up, or the thread was interrupted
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
     * The token for a stream. A stream cannot simply be tried again after a refusal, so this logs in first if the last
     * token was refused.
     *
     * @throws StatusRuntimeException if etcd refuses the login, or does not answer
     */
    Optional<String> tokenForStream(Deadline deadline) throws EtcdException {
        return tokenRejected ? Optional.of(logIn(deadline)) : token;
    }

    /** The channel for the next call, which sends this token. */
    Channel channel(Optional<String> sentToken) {
        if (sentToken.isEmpty()) {
            return channel.get();
        }
        Metadata headers = new Metadata();
        headers.put(TOKEN_HEADER, sentToken.get());
        return ClientInterceptors.intercept(channel.get(), MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    /**
     * Whether a login would help a call that was refused. Remembers it for the next calls.
     *
     * @param usedToken the token that the call used
     * @param errorText etcd's error message
     */
    boolean recordAuthError(Optional<String> usedToken, @Nullable String errorText) {
        boolean needsLogin = login.isPresent()
                && errorText != null
                && (errorText.contains("user name is empty")
                        || errorText.contains("invalid auth token")
                        || errorText.contains("revision of auth store is old"));
        if (needsLogin && token.equals(usedToken)) {
            tokenRejected = true;
        }
        return needsLogin;
    }

    /**
     * Logs in, or returns the token that another thread has got meanwhile.
     *
     * @throws EtcdException if the password cannot be read
     * @throws StatusRuntimeException if etcd refuses the login, or does not answer
     */
    private String logIn(Deadline deadline) throws EtcdException {
        EtcdLogin user = login.orElseThrow();
        if (!await(() -> loginLock.tryLock(deadline.remaining().toNanos(), TimeUnit.NANOSECONDS))) {
            throw Status.DEADLINE_EXCEEDED.asRuntimeException();
        }
        try {
            Optional<String> currentToken = token;
            if (currentToken.isPresent() && !tokenRejected) {
                return currentToken.get();
            }
            AuthenticateRequest request = AuthenticateRequest.newBuilder()
                    .setName(user.user())
                    .setPassword(user.password())
                    .build();
            String newToken = ClientCalls.blockingUnaryCall(
                            channel.get(), AuthGrpc.getAuthenticateMethod(), callOptions(deadline), request)
                    .getToken();
            token = Optional.of(newToken);
            tokenRejected = false;
            return newToken;
        } catch (IOException e) {
            throw errors.exception(Kind.PERMISSION_DENIED, "no login: " + e.getMessage(), e);
        } finally {
            loginLock.unlock();
        }
    }
}
