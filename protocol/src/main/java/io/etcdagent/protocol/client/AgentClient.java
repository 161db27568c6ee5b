package io.etcdagent.protocol.client;

import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.AgentsView;
import io.etcdagent.protocol.AlarmsView;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.GatesReport;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.NodeView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationsView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutsView;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.UsersView;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Optional;
import org.apache.hc.core5.http.ClassicHttpRequest;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;

/**
 * The client of an agent, with one method for each request. Every call blocks until it has an answer, its timeout is
 * over, or its thread is interrupted, and may throw each kind of {@link AgentException}. Thread-safe: each call has a
 * connection of its own, which is closed after it.
 *
 * <p>A stream can be followed until it is closed. Its limit {@code idle} says how long the agent may send nothing, not
 * even an empty line, while somebody waits.
 */
public final class AgentClient {

    private static final int MAX_RESPONSE_BYTES = 8 << 20;
    private static final int MAX_EVENT_BYTES = 1 << 20;

    /** The status with which an unhealthy node answers; the report is complete all the same. */
    private static final int HTTP_UNAVAILABLE = 503;

    private static final byte[] NO_BODY = {};

    private final Transport transport;
    private final Duration timeout;

    /**
     * Creates a client, which does not connect yet.
     *
     * @param timeout for each call, from connecting to the last byte of the answer; for a stream, to the head of the
     *     answer
     */
    public AgentClient(Transport transport, Duration timeout) {
        this.transport = transport;
        this.timeout = timeout;
    }

    /** The last report. An unhealthy one is no exception. */
    public HealthReport health() throws AgentException {
        return get(Routes.HEALTH, HealthReport.class);
    }

    /** A new report. If it takes more than a few seconds, the agent returns the last one. */
    public HealthReport freshHealth() throws AgentException {
        return get(Routes.HEALTH + "?fresh=true", HealthReport.class);
    }

    public NodeView node() throws AgentException {
        return get(Routes.NODE, NodeView.class);
    }

    public MembersView members() throws AgentException {
        return get(Routes.MEMBERS, MembersView.class);
    }

    /** The gates that a restart of the agent's member would have to pass now. */
    public GatesReport gates() throws AgentException {
        return get(Routes.GATES, GatesReport.class);
    }

    /** Why the agent's member is down or sick. */
    public DiagnosisReport diagnosis() throws AgentException {
        return get(Routes.DIAGNOSIS, DiagnosisReport.class);
    }

    public LockView lock() throws AgentException {
        return get(Routes.LOCK, LockView.class);
    }

    /** Removes the disruption record. An {@link AgentProblemException} says why, if the agent refuses. */
    public LockView unlock(UnlockRequest request) throws AgentException {
        return post(Routes.UNLOCK, request, Optional.empty(), LockView.class);
    }

    /** Declares that the cluster's present data is the intended one; needs a quorum. */
    public AcceptedRollback acceptRollback(AcceptRollbackRequest request) throws AgentException {
        return post(Routes.ACCEPT_ROLLBACK, request, Optional.empty(), AcceptedRollback.class);
    }

    /** The active alarms; needs a quorum. */
    public AlarmsView alarms() throws AgentException {
        return get(Routes.ALARMS, AlarmsView.class);
    }

    public AgentsView agents() throws AgentException {
        return get(Routes.AGENTS, AgentsView.class);
    }

    /**
     * Starts an operation, or returns the one that was started with the same key.
     *
     * @param idempotencyKey chosen by the caller; use the same one to try again
     */
    public OperationView startOperation(OperationRequest request, String idempotencyKey) throws AgentException {
        return post(Routes.OPERATIONS, request, Optional.of(idempotencyKey), OperationView.class);
    }

    /** The operations of this node, newest first. */
    public OperationsView operations() throws AgentException {
        return get(Routes.OPERATIONS, OperationsView.class);
    }

    public OperationView operation(String id) throws AgentException {
        return get(Routes.operation(id), OperationView.class);
    }

    /** Cancels an operation. An {@link AgentProblemException} if it is too late for that. */
    public OperationView cancelOperation(String id) throws AgentException {
        return call(new BasicClassicHttpRequest("DELETE", Routes.operation(id)), NO_BODY, OperationView.class);
    }

    /** Every event of an operation, from the first one on. */
    public EventStream<OperationEvent> followOperation(String id, Duration idleTimeout) throws AgentException {
        return follow(Routes.operationEvents(id), OperationEvent.class, idleTimeout);
    }

    /**
     * Starts a rollout, or returns the one that was started with the same key, at whichever agent of the cluster.
     *
     * @param idempotencyKey chosen by the caller; use the same one to try again
     */
    public RolloutView startRollout(RolloutRequest request, String idempotencyKey) throws AgentException {
        return post(Routes.ROLLOUTS, request, Optional.of(idempotencyKey), RolloutView.class);
    }

    /** The rollout that runs, or the one that ended last; an {@link AgentProblemException} if there was none. */
    public RolloutView rollout() throws AgentException {
        return get(Routes.ROLLOUT, RolloutView.class);
    }

    /** The last ten rollouts. */
    public RolloutsView rollouts() throws AgentException {
        return get(Routes.ROLLOUTS, RolloutsView.class);
    }

    /** Pauses the rollout: no further member is stopped. One that is down already is brought back first. */
    public RolloutView pauseRollout(RolloutChangeRequest request) throws AgentException {
        return post(Routes.PAUSE_ROLLOUT, request, Optional.empty(), RolloutView.class);
    }

    /** Resumes the rollout. Members that failed are tried again. */
    public RolloutView resumeRollout(RolloutChangeRequest request) throws AgentException {
        return post(Routes.RESUME_ROLLOUT, request, Optional.empty(), RolloutView.class);
    }

    /** Ends the rollout for good. A member that is down already is brought back all the same. */
    public RolloutView abortRollout(RolloutChangeRequest request) throws AgentException {
        return post(Routes.ABORT_ROLLOUT, request, Optional.empty(), RolloutView.class);
    }

    /** The current rollout now, and after each change. */
    public EventStream<RolloutView> followRollout(Duration idleTimeout) throws AgentException {
        return follow(Routes.ROLLOUT_EVENTS, RolloutView.class, idleTimeout);
    }

    public BackupsView backups() throws AgentException {
        return get(Routes.BACKUPS, BackupsView.class);
    }

    /**
     * Begins to make a backup, or to verify the existing ones. The task in {@link #backups} shows when it has ended.
     */
    public BackupsView startBackup(BackupRequest request) throws AgentException {
        return post(Routes.BACKUPS, request, Optional.empty(), BackupsView.class);
    }

    /** The keys, in the order of their bytes. */
    public DataStream keys(DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.KEYS + query, idleTimeout);
    }

    /** One key, as a list with one element or none. */
    public DataStream key(byte[] key, DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.key(key) + query, idleTimeout);
    }

    /** How many keys and bytes there are under each prefix, the largest first. */
    public DataStream tables(DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.TABLES + query, idleTimeout);
    }

    public DataStream leases(DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.LEASES + query, idleTimeout);
    }

    /** Every change, until the stream is closed. */
    public DataStream watch(DataQuery query, Duration idleTimeout) throws AgentException {
        return data(Routes.WATCH + query, idleTimeout);
    }

    public UsersView users() throws AgentException {
        return get(Routes.USERS, UsersView.class);
    }

    public RolesView roles() throws AgentException {
        return get(Routes.ROLES, RolesView.class);
    }

    /**
     * A member's snapshot: its backend file, followed by the SHA-256 of that file in 32 bytes.
     *
     * @param member its name or id; empty for the agent's own member
     */
    public Download snapshot(String member, Duration idleTimeout) throws AgentException {
        String query =
                member.isEmpty() ? "" : "?member=" + Routes.percentEncode(member.getBytes(StandardCharsets.UTF_8));
        return new Download(send(get(Routes.SNAPSHOT + query), NO_BODY, Routes.OCTET_STREAM), idleTimeout);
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
            return read(exchange, type);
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

    /**
     * Sends a request and returns the answer, whose body is yet to be read. Throws if the answer has another media
     * type.
     */
    private Exchange send(ClassicHttpRequest request, byte[] json, String expectedType) throws AgentException {
        request.addHeader("Accept", expectedType + ", " + Routes.PROBLEM_JSON);
        Exchange exchange = new Exchange(transport, transport.connect(timeout), request, json);
        try {
            String actualType = exchange.mediaType();
            int status = exchange.status();
            if (actualType.equals(Routes.PROBLEM_JSON)) {
                throw new AgentProblemException(read(exchange, Problem.class));
            }
            if (!actualType.equals(expectedType) || (status > 299 && status != HTTP_UNAVAILABLE)) {
                throw exchange.protocolError("answered with status " + status + " and "
                        + (actualType.isEmpty() ? "no media type" : actualType) + ", where " + expectedType
                        + " was asked for");
            }
            return exchange;
        } catch (AgentException e) {
            exchange.close();
            throw e;
        }
    }

    private static <T extends Record> T read(Exchange exchange, Class<T> type) throws AgentException {
        try {
            byte[] body = exchange.body().readNBytes(MAX_RESPONSE_BYTES + 1);
            if (body.length > MAX_RESPONSE_BYTES) {
                throw exchange.protocolError("answered with more than " + MAX_RESPONSE_BYTES + " bytes");
            }
            return Messages.read(body, type);
        } catch (IOException e) {
            throw exchange.failure(e);
        } catch (MalformedMessageException e) {
            throw exchange.protocolError("sent what cannot be read: " + e.getMessage());
        }
    }
}
