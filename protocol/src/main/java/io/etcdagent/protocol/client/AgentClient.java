package io.etcdagent.protocol.client;

import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationsView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.UndeleteRequest;
import io.etcdagent.protocol.UndeleteResult;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import io.etcdagent.protocol.transfer.Frames;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.apache.hc.core5.http.ClassicHttpRequest;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import org.jspecify.annotations.Nullable;

/**
 * A blocking client for the agent API. Each call uses its own connection and returns when the response arrives, the
 * timeout expires or the thread is interrupted. Thread-safe.
 *
 * <p>Streams have no overall timeout. Their {@code idleTimeout} limits how long a read waits for data or a heartbeat.
 */
public final class AgentClient {

    private static final int MAX_RESPONSE_BYTES = 8 << 20;
    private static final int MAX_EVENT_BYTES = 1 << 20;

    private static final int HTTP_CONTINUE = 100;

    /** The status with which an unavailable node sends its complete health report. */
    private static final int HTTP_UNAVAILABLE = 503;

    /** The extra time for a diagnosis, and for a rollout, for which every agent checks its host. */
    private static final Duration WAL_READ_TIMEOUT = Duration.ofMinutes(1);

    private static final byte[] NO_BODY = {};

    private final Transport transport;
    private final Duration timeout;

    /**
     * Creates a client without connecting.
     *
     * @param timeout the timeout for each call, from connecting to the end of the response. For streams, it applies up
     *     to the response headers
     */
    public AgentClient(Transport transport, Duration timeout) {
        this.transport = transport;
        this.timeout = timeout;
    }

    /** Returns the latest health report, even if the node is unavailable. */
    public HealthReport health() throws AgentException {
        return get(Routes.HEALTH, HealthReport.class);
    }

    /** Runs a new health check. Returns the latest report instead if the check takes more than a few seconds. */
    public HealthReport freshHealth() throws AgentException {
        // The agent may check the members first, and then diagnose its own.
        return new AgentClient(transport, timeout.multipliedBy(2))
                .get(Routes.HEALTH + "?fresh=true", HealthReport.class);
    }

    public MembersView members() throws AgentException {
        return get(Routes.MEMBERS, MembersView.class);
    }

    /** Diagnoses why the agent's member is down or unhealthy. */
    public DiagnosisReport diagnosis() throws AgentException {
        return forHostChecks().get(Routes.DIAGNOSIS, DiagnosisReport.class);
    }

    public LockView lock() throws AgentException {
        return get(Routes.LOCK, LockView.class);
    }

    /** Removes the disruption record. */
    public LockView unlock(UnlockRequest request) throws AgentException {
        return post(Routes.UNLOCK, request, Optional.empty(), LockView.class);
    }

    /**
     * Checks whether a pending systemd job may stop etcd now. If so, any required disruption record has been written.
     */
    public GuardResponse guard(GuardRequest request) throws AgentException {
        return post(Routes.GUARD, request, Optional.empty(), GuardResponse.class);
    }

    /** Accepts the cluster's current data after an intentional restore. Requires a quorum. */
    public AcceptedRollback acceptRollback(AcceptRollbackRequest request) throws AgentException {
        return post(Routes.ACCEPT_ROLLBACK, request, Optional.empty(), AcceptedRollback.class);
    }

    /** Returns the active alarms. Requires a quorum. */
    public AlarmsView alarms() throws AgentException {
        return get(Routes.ALARMS, AlarmsView.class);
    }

    /**
     * Starts an operation, or returns the one that was started with the same key.
     *
     * @param idempotencyKey a caller-chosen key, to be reused for retries
     */
    public OperationView startOperation(OperationRequest request, String idempotencyKey) throws AgentException {
        return post(Routes.OPERATIONS, request, Optional.of(idempotencyKey), OperationView.class);
    }

    /** Returns the operations on the agent's node, latest first. */
    public OperationsView operations() throws AgentException {
        return get(Routes.OPERATIONS, OperationsView.class);
    }

    /** Returns the node's requests and incidents. */
    public HistoryView history() throws AgentException {
        return get(Routes.HISTORY, HistoryView.class);
    }

    public OperationView operation(String id) throws AgentException {
        return get(Routes.operation(id), OperationView.class);
    }

    /** Cancels an operation, or throws {@link AgentProblemException} if it can no longer be canceled. */
    public OperationView cancelOperation(String id) throws AgentException {
        return call(new BasicClassicHttpRequest("DELETE", Routes.operation(id)), NO_BODY, OperationView.class);
    }

    /** Opens a stream without events. While it is open, others cannot end the maintenance that has this request ID. */
    public EventStream<OperationEvent> connectOwner(String requestId, Duration idleTimeout) throws AgentException {
        return follow(Routes.owner(requestId), OperationEvent.class, idleTimeout);
    }

    /** Streams the past and future events of an operation. */
    public EventStream<OperationEvent> followOperation(String id, Duration idleTimeout) throws AgentException {
        return follow(Routes.operationEvents(id), OperationEvent.class, idleTimeout);
    }

    /**
     * Starts a rollout, or returns the one that was started with the same key on any agent of the cluster.
     *
     * @param idempotencyKey a caller-chosen key, to be reused for retries
     */
    public RolloutView startRollout(RolloutRequest request, String idempotencyKey) throws AgentException {
        return forHostChecks().post(Routes.ROLLOUTS, request, Optional.of(idempotencyKey), RolloutView.class);
    }

    /** Returns a client that waits while hosts check themselves. */
    private AgentClient forHostChecks() {
        return new AgentClient(transport, timeout.plus(WAL_READ_TIMEOUT));
    }

    /** Returns the active or most recent rollout, or throws {@link AgentProblemException} if there is none. */
    public RolloutView rollout() throws AgentException {
        return get(Routes.ROLLOUT, RolloutView.class);
    }

    /** Returns one of the last ten rollouts. */
    public RolloutView rollout(String id) throws AgentException {
        return get(Routes.rollout(id), RolloutView.class);
    }

    /** Pauses the rollout. If a member is already down, its operation completes first. */
    public RolloutView pauseRollout(RolloutChangeRequest request) throws AgentException {
        return post(Routes.PAUSE_ROLLOUT, request, Optional.empty(), RolloutView.class);
    }

    /** Resumes the rollout and retries failed members. */
    public RolloutView resumeRollout(RolloutChangeRequest request) throws AgentException {
        return forHostChecks().post(Routes.RESUME_ROLLOUT, request, Optional.empty(), RolloutView.class);
    }

    /** Aborts the rollout. A member that is already down is still started again. */
    public RolloutView abortRollout(RolloutChangeRequest request) throws AgentException {
        return post(Routes.ABORT_ROLLOUT, request, Optional.empty(), RolloutView.class);
    }

    /** Reports on a rollout that this client runs, and returns its state. */
    public RolloutView reportRollout(RolloutReport report) throws AgentException {
        return post(Routes.REPORT_ROLLOUT, report, Optional.empty(), RolloutView.class);
    }

    /** Streams the state of the current rollout and its changes. */
    public EventStream<RolloutView> followRollout(Duration idleTimeout) throws AgentException {
        return follow(Routes.ROLLOUT_EVENTS, RolloutView.class, idleTimeout);
    }

    public BackupsView backups() throws AgentException {
        return get(Routes.BACKUPS, BackupsView.class);
    }

    /** Starts a backup or a verification of the existing backups. Poll {@link #backups} for the result. */
    public BackupsView startBackup(BackupRequest request) throws AgentException {
        return post(Routes.BACKUPS, request, Optional.empty(), BackupsView.class);
    }

    /**
     * Sends the file for the restore with the given {@link OperationRequest#requestId}. A refusal arrives before any
     * content is sent.
     *
     * @param progress receives the number of bytes sent so far
     * @throws IOException if the content cannot be read
     */
    public Upload upload(String requestId, InputStream content, long bytes, Duration idleTimeout, LongConsumer progress)
            throws AgentException, IOException {
        return new Upload(put(Routes.upload(requestId), content, bytes, Routes.JSON_LINES, idleTimeout, progress));
    }

    /**
     * Creates those of the keys that are absent.
     *
     * @param namesAndValues the name of each key, followed by its value. Empty for a dry run
     * @param progress receives about how many bytes were sent so far
     */
    public UndeleteResult undelete(
            UndeleteRequest request, List<byte[]> namesAndValues, Duration idleTimeout, LongConsumer progress)
            throws AgentException, IOException {
        List<byte[]> frames = Stream.concat(Stream.of(Messages.toBytes(request)), namesAndValues.stream())
                .toList();
        try (Exchange exchange = put(
                Routes.UNDELETE, Frames.join(frames), Frames.countBytes(frames), Routes.JSON, idleTimeout, progress)) {
            return read(exchange, body -> Messages.read(body, UndeleteResult.class));
        }
    }

    private Exchange put(
            String path,
            InputStream content,
            long bytes,
            String expectedType,
            Duration idleTimeout,
            LongConsumer progress)
            throws AgentException, IOException {
        ClassicHttpRequest request = new BasicClassicHttpRequest("PUT", path);
        request.addHeader("Content-Type", Routes.OCTET_STREAM);
        request.addHeader("Content-Length", bytes);
        request.addHeader("Expect", "100-continue");
        Exchange exchange = start(request, NO_BODY, expectedType);
        if (exchange.status() == HTTP_CONTINUE) {
            exchange = exchange.continueWith(content, bytes, idleTimeout, progress);
        }
        return check(exchange, expectedType);
    }

    /** Lists keys in byte order. */
    public DataStream keys(DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.KEYS + query, idleTimeout);
    }

    /** Reads a key. A key that does not exist is not an error. */
    public KeyResponse key(byte[] key, DataQuery query) throws AgentException {
        try (Exchange exchange = send(get(Routes.key(key) + query), NO_BODY, Routes.JSON)) {
            return read(exchange, KeyLineParser::parseResponse);
        }
    }

    /** Lists the changes to a key since the last compaction, oldest first. */
    public DataStream keyHistory(byte[] key, DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.keyHistory(key) + query, idleTimeout);
    }

    /** Lists the changes to the keys with a prefix since the last compaction. */
    public DataStream changes(DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.CHANGES + query, idleTimeout);
    }

    /** Lists the key count and size per prefix, largest first. */
    public DataStream prefixes(DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.PREFIXES + query, idleTimeout);
    }

    public DataStream leases(DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.LEASES + query, idleTimeout);
    }

    /**
     * Downloads a snapshot, which is the database file followed by its 32-byte SHA-256.
     *
     * @param member the member name or ID, or empty for the agent's member
     */
    public Download snapshot(String member, Duration idleTimeout) throws AgentException {
        String query =
                member.isEmpty() ? "" : "?member=" + Routes.percentEncode(member.getBytes(StandardCharsets.UTF_8));
        return new Download(send(get(Routes.SNAPSHOT + query), NO_BODY, Routes.OCTET_STREAM), idleTimeout);
    }

    /** Returns what a restore or a rebuild would do to the keys. The agent sends whitespace while it compares. */
    public RestorePreview previewRestore(OperationRequest request, Duration idleTimeout) throws AgentException {
        String query = "?backup=" + encode(request.backup()) + "&requestId=" + encode(request.requestId());
        try (Exchange exchange = send(get(Routes.RESTORE_PREVIEW + query), NO_BODY, Routes.JSON)) {
            return read(exchange, exchange.body(idleTimeout), body -> Messages.read(body, RestorePreview.class));
        }
    }

    private static String encode(@Nullable String parameter) {
        return parameter == null ? "" : Routes.percentEncode(parameter.getBytes(StandardCharsets.UTF_8));
    }

    private static ClassicHttpRequest get(String path) {
        return new BasicClassicHttpRequest("GET", path);
    }

    private <T extends Record> T get(String path, Class<T> type) throws AgentException {
        return call(get(path), NO_BODY, type);
    }

    private <T extends Record> T post(String path, Record body, Optional<String> key, Class<T> type)
            throws AgentException {
        ClassicHttpRequest request = new BasicClassicHttpRequest("POST", path);
        key.ifPresent(value -> request.addHeader(Routes.IDEMPOTENCY_KEY, value));
        return call(request, Messages.toBytes(body), type);
    }

    private <T extends Record> T call(ClassicHttpRequest request, byte[] json, Class<T> type) throws AgentException {
        try (Exchange exchange = send(request, json, Routes.JSON)) {
            return read(exchange, body -> Messages.read(body, type));
        }
    }

    private <T extends Record> EventStream<T> follow(String path, Class<T> type, Duration idleTimeout)
            throws AgentException {
        Exchange exchange = send(get(path), NO_BODY, Routes.JSON_LINES);
        return new EventStream<>(exchange, line -> Messages.read(line, type), idleTimeout, MAX_EVENT_BYTES);
    }

    private DataStream data(String path, Duration idleTimeout) throws AgentException {
        return new DataStream(send(get(path), NO_BODY, Routes.JSON_LINES), idleTimeout);
    }

    /** Sends a request and checks the status and media type. The response body is left unread. */
    private Exchange send(ClassicHttpRequest request, byte[] json, String expectedType) throws AgentException {
        return check(start(request, json, expectedType), expectedType);
    }

    private Exchange start(ClassicHttpRequest request, byte[] json, String expectedType) throws AgentException {
        request.addHeader("Accept", expectedType + ", " + Routes.PROBLEM_JSON);
        transport.sudoUser().ifPresent(user -> request.addHeader(Routes.SUDO_USER, user));
        return Exchange.start(transport, transport.connect(timeout), request, json);
    }

    /** Returns the exchange if it has a successful response of the expected type. Otherwise closes it and throws. */
    private static Exchange check(Exchange exchange, String expectedType) throws AgentException {
        try {
            String actualType = exchange.mediaType();
            int status = exchange.status();
            if (actualType.equals(Routes.PROBLEM_JSON)) {
                throw new AgentProblemException(read(exchange, body -> Messages.read(body, Problem.class)));
            }
            if (!actualType.equals(expectedType) || (status > 299 && status != HTTP_UNAVAILABLE)) {
                throw exchange.protocolError(
                        "expected " + expectedType + " but received status " + status + " with "
                                + (actualType.isEmpty() ? "no media type" : actualType),
                        null);
            }
            return exchange;
        } catch (AgentException e) {
            exchange.close();
            throw e;
        }
    }

    private static <T extends Record> T read(Exchange exchange, EventStream.LineParser<T> parser)
            throws AgentException {
        return read(exchange, exchange.body(), parser);
    }

    private static <T extends Record> T read(Exchange exchange, InputStream content, EventStream.LineParser<T> parser)
            throws AgentException {
        try {
            byte[] body = content.readNBytes(MAX_RESPONSE_BYTES + 1);
            if (body.length > MAX_RESPONSE_BYTES) {
                throw exchange.protocolError("the body exceeds " + MAX_RESPONSE_BYTES + " bytes", null);
            }
            return parser.parse(body);
        } catch (IOException e) {
            throw exchange.failure(e);
        } catch (MalformedMessageException e) {
            throw exchange.protocolError(String.valueOf(e.getMessage()), e);
        }
    }
}
