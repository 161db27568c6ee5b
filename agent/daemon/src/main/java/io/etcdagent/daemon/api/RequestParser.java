package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Request;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.datadir.Sha256;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.OperationField;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.UndeleteRequest;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import io.etcdagent.protocol.transfer.Frames;
import java.io.DataInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Parses and validates the bodies of mutating requests.
 *
 * <p>Unknown fields are rejected, because ignoring a misspelled {@code dryRun} would stop etcd.
 */
final class RequestParser {

    private static final Pattern IDEMPOTENCY_KEY = Pattern.compile("[\\x21-\\x7e]{1,128}");
    private static final Pattern ENDPOINT = Pattern.compile("https?://[\\w.:\\[\\]-]{1,260}");

    /** The placeholder for the reason in the help text and the man pages. */
    private static final String REASON_PLACEHOLDER = "TEXT";

    private static final String VERSION_HINT = " The client may be of another version than this agent.";

    private static final int MAX_NAMES = 64;
    private static final int MAX_UNDELETE_HEADER_BYTES = 16 << 10;
    private static final long MAX_UNDELETE_COUNT = 1L << 40;
    private static final double MAX_SETTLE_SECONDS = (double) FieldRules.MAX_SETTLE_TIME.toSeconds();

    private RequestParser() {}

    static OperationRequest parseOperation(Request request) throws ApiException {
        OperationRequest operation = read(request, OperationRequest.class);
        require(
                operation.kind() != OperationKind.REBOOT_LOCK,
                "The kind reboot-lock cannot be requested. Use stop-for-reboot, or enable etcd-agent-guard.service.");
        checkFields(operation);
        require(operation.dryRun() || operation.kind() != OperationKind.CHECK_JOIN, "check-join must be a dry run.");
        require(!operation.dryRun() || operation.kind() != OperationKind.RELEASE, "A release cannot be a dry run.");
        checkReason(operation.reason());

        checkBackup(operation);
        require(
                FieldRules.isLine(operation.subject()) && FieldRules.isLine(operation.failure()),
                "\"backup\", \"member\", \"program\" and \"failure\" must each be one line.");

        require(
                FieldRules.isVersion(operation.targetVersion()),
                "The target version must be a version number, such as 3.6.17.");
        checkSettleSeconds(operation.settleSeconds());
        // Whether the named gates can be overridden is checked later.
        checkOverrideReason(operation.overrides(), operation.reason());
        require(
                operation.keepRevisions() == null || operation.keepRevisions() >= 0,
                "\"keepRevisions\" must not be negative.");
        checkAcceptLoss(operation.acceptLoss());
        String endpoint = operation.endpoint();
        require(
                endpoint == null
                        || (ENDPOINT.matcher(endpoint).matches()
                                && EtcdSettings.parseUrl(endpoint).isPresent()),
                "\"endpoint\" must be a client URL, such as https://10.0.0.1:2379.");
        return operation;
    }

    private static void checkFields(OperationRequest operation) throws ApiException {
        OperationKind kind = operation.kind();
        for (OperationField field : OperationField.values()) {
            String name = '"' + field.jsonName() + '"';
            if (field.isSetIn(operation)) {
                require(kind.allows(field), name + " is not valid for " + kind.wireName() + "." + VERSION_HINT);
            } else {
                require(!kind.requires(field), name + " is required for " + kind.wireName() + ".");
            }
        }
    }

    private static void checkOverrideReason(@Nullable List<String> gates, @Nullable String reason) throws ApiException {
        require(
                gates == null || gates.isEmpty() || !normalizeReason(reason).isEmpty(),
                "\"overrides\" requires a \"reason\" for the audit log.");
    }

    static RolloutRequest parseRollout(Request request) throws ApiException {
        RolloutRequest rollout = read(request, RolloutRequest.class);
        checkReason(rollout.reason());

        checkSettleSeconds(rollout.settleSeconds());
        checkOverrideReason(rollout.overrides(), rollout.reason());
        require(
                FieldRules.isRolloutOverrides(rollout.overrides())
                        && (rollout.overrides() == null || rollout.kind() != RolloutKind.DEFRAGMENT),
                "A rollout can override only the gate preflight, and only for a restart.");
        List<String> members = rollout.members();
        require(members == null || !members.isEmpty(), "\"members\" must not be empty. Omit it to select all voters.");
        RolloutKind kind = rollout.kind();
        for (String field : Arrays.asList(rollout.subject(), rollout.clientHost())) {
            require(
                    field == null || (kind != null && kind.needsClient() && FieldRules.isReason(field)),
                    "\"subject\" and \"clientHost\" must each be one line, and are only for a rollout that the caller runs.");
        }
        return rollout;
    }

    static RolloutReport parseRolloutReport(Request request) throws ApiException {
        RolloutReport report = read(request, RolloutReport.class);
        RolloutState end = report.end();
        require(
                end == null
                        || end == RolloutState.SUCCEEDED
                        || end == RolloutState.FAILED
                        || end == RolloutState.INTERRUPTED,
                "\"end\" must be succeeded, failed or interrupted.");
        return report;
    }

    static RolloutChangeRequest parseRolloutChange(Request request) throws ApiException {
        RolloutChangeRequest change = read(request, RolloutChangeRequest.class);
        checkReason(change.reason());
        return change;
    }

    static void checkRequestId(@Nullable String requestId) throws ApiException {
        require(FieldRules.isId(requestId), "\"requestId\" must be a short word of letters, digits and hyphens.");
    }

    static BackupRequest parseBackup(Request request) throws ApiException {
        BackupRequest backup = read(request, BackupRequest.class);
        require(
                FieldRules.isVersion(backup.beforeUpgradeTo()),
                "\"beforeUpgradeTo\" must be a version number, such as 3.6.17.");
        return backup;
    }

    /** Returns the restore that a preview is for, or else a rebuild. */
    static OperationRequest parsePreview(Request request) throws ApiException {
        String backup = request.stringParameter("backup");
        String requestId = request.stringParameter("requestId");
        OperationRequest restore = OperationRequest.newCluster(backup.isEmpty() ? null : backup)
                .withRequestId(requestId.isEmpty() ? null : requestId);
        checkBackup(restore);
        return restore;
    }

    private static void checkBackup(OperationRequest operation) throws ApiException {
        checkRequestId(operation.requestId());
        require(
                !operation.restoresFile() || operation.requestId() != null,
                "\"backup\" must be the name of a backup, unless a file was uploaded under the \"requestId\".");
    }

    /** Reads the first frame of the body. */
    static UndeleteRequest parseUndelete(DataInputStream body) throws ApiException, IOException {
        UndeleteRequest undelete = read(Frames.read(body, MAX_UNDELETE_HEADER_BYTES), UndeleteRequest.class);
        require(
                Stream.of(undelete.keys(), undelete.bytes())
                        .allMatch(count -> count >= 0 && count <= MAX_UNDELETE_COUNT),
                "\"keys\" and \"bytes\" must be between 0 and " + MAX_UNDELETE_COUNT + ".");
        require(isBase64(undelete.prefix()), "\"prefix\" must be base64.");
        return undelete;
    }

    private static boolean isBase64(String text) {
        try {
            return Base64.getEncoder()
                    .encodeToString(Base64.getDecoder().decode(text))
                    .equals(text);
        } catch (IllegalArgumentException e) {
            return false;
        }
    }

    static UnlockRequest parseUnlock(Request request) throws ApiException {
        UnlockRequest unlock = read(request, UnlockRequest.class);
        checkReason(unlock.reason());
        require(!unlock.reason().isBlank(), "\"reason\" must not be blank.");
        return unlock;
    }

    static AcceptRollbackRequest parseAcceptRollback(Request request) throws ApiException {
        AcceptRollbackRequest body = read(request, AcceptRollbackRequest.class);
        checkReason(body.reason());
        checkAcceptLoss(body.acceptLoss());
        return body;
    }

    /**
     * Returns the idempotency key, if any, with a digest of the request. The digest is computed from the re-serialized
     * body, so that it does not depend on field order, whitespace or explicit nulls.
     */
    static Optional<IdempotencyKey> parseIdempotencyKey(Request request, Record body) throws ApiException {
        Optional<String> value = request.header(Routes.IDEMPOTENCY_KEY);
        require(
                value.isEmpty() || IDEMPOTENCY_KEY.matcher(value.get()).matches(),
                "Idempotency-Key must be 1 to 128 visible ASCII characters.");
        return value.map(key -> new IdempotencyKey(key, digest(request.target() + '\n' + Messages.toJson(body))));
    }

    private static String digest(String text) {
        return HexFormat.of().formatHex(Sha256.newDigest().digest(text.getBytes(StandardCharsets.UTF_8)));
    }

    static <T extends Record> T read(Request request, Class<T> type) throws ApiException {
        return read(request.body().getBytes(StandardCharsets.UTF_8), type);
    }

    private static <T extends Record> T read(byte[] json, Class<T> type) throws ApiException {
        try {
            return Messages.readStrict(json, type);
        } catch (MalformedMessageException e) {
            throw ProblemType.BAD_REQUEST.toException(
                    "Cannot parse the request body: " + e.getMessage() + "." + VERSION_HINT + " Nothing was changed.");
        }
    }

    private static void checkReason(@Nullable String reason) throws ApiException {
        require(
                !normalizeReason(reason).equals(REASON_PLACEHOLDER),
                "Replace the placeholder " + REASON_PLACEHOLDER + " with the reason for the audit log.");
        require(
                FieldRules.isReason(reason),
                "\"reason\" must be one line of at most " + FieldRules.MAX_REASON_LENGTH + " characters.");
    }

    private static void checkAcceptLoss(@Nullable List<String> names) throws ApiException {
        require(
                names == null || (names.size() <= MAX_NAMES && names.stream().allMatch(FieldRules::isReason)),
                "\"acceptLoss\" must be a list of member names.");
    }

    private static void checkSettleSeconds(@Nullable Double seconds) throws ApiException {
        require(
                seconds == null || (seconds >= 0 && seconds <= MAX_SETTLE_SECONDS),
                "\"settleSeconds\" must be between 0 and " + (int) MAX_SETTLE_SECONDS + '.');
    }

    /** Returns the trimmed reason, or an empty string if none was given. */
    static String normalizeReason(@Nullable String reason) {
        return Objects.requireNonNullElse(reason, "").strip();
    }

    private static void require(boolean condition, String message) throws ApiException {
        if (!condition) {
            throw ProblemType.BAD_REQUEST.toException(message + " Nothing was changed.");
        }
    }
}
