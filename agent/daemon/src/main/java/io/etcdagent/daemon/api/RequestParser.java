package io.etcdagent.daemon.api;

import io.etcdagent.daemon.http.ApiException;
import io.etcdagent.daemon.http.ProblemType;
import io.etcdagent.daemon.http.Request;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Reads the bodies of requests that change something, and refuses whatever makes no sense before anything is done.
 *
 * <p>It is stricter than clients are with answers: an unknown field refuses the request, because if a misspelt
 * {@code dryRun} were skipped, etcd would be stopped.
 */
final class RequestParser {

    private static final Pattern HOOK_NAME = Pattern.compile("[a-z0-9][a-z0-9._-]*");
    private static final Pattern IDEMPOTENCY_KEY = Pattern.compile("[\\x21-\\x7e]{1,128}");
    private static final Pattern VERSION = Pattern.compile("v?[0-9]{1,6}([.][0-9]{1,6}){0,2}");

    private static final int MAX_FAILURE_BUDGET = 100;
    private static final int MAX_REASON_LENGTH = 500;
    private static final double MAX_SETTLE_SECONDS = 3600;

    private RequestParser() {}

    static OperationRequest operation(Request request) throws ApiException {
        OperationRequest operation = read(request, OperationRequest.class);
        checkReason(operation.reason());
        checkHook(operation.hook());
        checkSettle(operation.settleSeconds());
        // Whether these gates can be overridden is checked later. Here only the reason is required.
        require(
                operation.overrides() == null
                        || operation.overrides().isEmpty()
                        || !normalizeReason(operation.reason()).isEmpty(),
                "\"overrides\" need a \"reason\": it is kept for the audit.");
        require(
                operation.keepRevisions() == null
                        || (operation.kind() == OperationKind.CLEAR_ALARM && operation.keepRevisions() >= 0),
                "\"keepRevisions\" is for clear-alarm, and 0 or more.");
        require(
                operation.kind() == OperationKind.REBUILD
                        || (operation.cluster() == null && operation.backup() == null),
                "\"cluster\" and \"backup\" are for rebuild.");
        return operation;
    }

    static RolloutRequest rollout(Request request) throws ApiException {
        RolloutRequest rollout = read(request, RolloutRequest.class);
        checkReason(rollout.reason());
        checkHook(rollout.hook());
        checkSettle(rollout.settleSeconds());
        require(
                rollout.hook() == null || rollout.kind() != RolloutKind.DEFRAGMENT,
                "\"hook\" is for restarts: a defragmentation stops nothing.");
        require(
                rollout.failureBudget() >= 0 && rollout.failureBudget() <= MAX_FAILURE_BUDGET,
                "\"failureBudget\" must be between 0 and " + MAX_FAILURE_BUDGET + '.');
        String version = rollout.ifVersionOlderThan();
        require(
                version == null || VERSION.matcher(version).matches(),
                "\"ifVersionOlderThan\" must be a version of etcd, such as 3.5.0.");
        List<String> members = rollout.members();
        require(
                members == null || !members.isEmpty(),
                "\"members\" must name at least one member, or be left out for all.");
        return rollout;
    }

    static RolloutChangeRequest rolloutChange(Request request) throws ApiException {
        RolloutChangeRequest change = read(request, RolloutChangeRequest.class);
        checkReason(change.reason());
        return change;
    }

    static BackupRequest backup(Request request) throws ApiException {
        return read(request, BackupRequest.class);
    }

    static UnlockRequest unlock(Request request) throws ApiException {
        UnlockRequest unlock = read(request, UnlockRequest.class);
        checkReason(unlock.reason());
        require(!unlock.reason().isBlank(), "\"reason\" must say why the record is removed.");
        return unlock;
    }

    static AcceptRollbackRequest acceptRollback(Request request) throws ApiException {
        AcceptRollbackRequest body = read(request, AcceptRollbackRequest.class);
        checkReason(body.reason());
        require(!body.reason().isBlank(), "\"reason\" must say why the rollback is accepted.");
        return body;
    }

    /**
     * The idempotency key, if there is one, with a digest of the request. Requests with the same meaning must have the
     * same digest, however they were written. So it is made from the agent's own JSON, which orders the fields and
     * leaves out those without a value.
     */
    static Optional<IdempotencyKey> idempotencyKey(Request request, Record body) throws ApiException {
        Optional<String> value = request.header(Routes.IDEMPOTENCY_KEY);
        require(
                value.isEmpty() || IDEMPOTENCY_KEY.matcher(value.get()).matches(),
                "Idempotency-Key must be 1 to 128 visible ASCII characters.");
        return value.map(key -> new IdempotencyKey(key, digest(request.target() + '\n' + Messages.toJson(body))));
    }

    private static String digest(String text) {
        try {
            byte[] digest = MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8));
            return HexFormat.of().formatHex(digest);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every Java has SHA-256", e);
        }
    }

    private static <T extends Record> T read(Request request, Class<T> type) throws ApiException {
        try {
            return Messages.readStrict(request.body().getBytes(StandardCharsets.UTF_8), type);
        } catch (MalformedMessageException e) {
            throw ProblemType.BAD_REQUEST.toException(
                    "The request body cannot be read: " + e.getMessage() + ". Nothing was done.");
        }
    }

    private static void checkReason(@Nullable String reason) throws ApiException {
        require(
                reason == null
                        || (reason.length() <= MAX_REASON_LENGTH
                                && reason.codePoints().noneMatch(Character::isISOControl)),
                "\"reason\" must be one line of at most " + MAX_REASON_LENGTH + " characters.");
    }

    private static void checkHook(@Nullable String hook) throws ApiException {
        require(
                hook == null || HOOK_NAME.matcher(hook).matches(),
                "\"hook\" must name a file in /etc/etcd-agent/hooks.d: lower-case letters, digits, dot, underscore"
                        + " and hyphen, the first a letter or a digit.");
    }

    private static void checkSettle(@Nullable Double seconds) throws ApiException {
        require(
                seconds == null || (seconds >= 0 && seconds <= MAX_SETTLE_SECONDS),
                "\"settleSeconds\" must be between 0 and " + (int) MAX_SETTLE_SECONDS + '.');
    }

    /** The reason as it is kept, after it was checked; empty if none was given. */
    static String normalizeReason(@Nullable String reason) {
        return Objects.requireNonNullElse(reason, "").strip();
    }

    private static void require(boolean condition, String message) throws ApiException {
        if (!condition) {
            throw ProblemType.BAD_REQUEST.toException(message + " Nothing was done.");
        }
    }
}
