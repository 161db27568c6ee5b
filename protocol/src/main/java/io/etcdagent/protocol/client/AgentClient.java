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
import io.etcdagent.protocol.json.MalformedMessage;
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

    private static final int LARGEST_ANSWER = 8 << 20;
    private static final int LONGEST_EVENT = 1 << 20;

    /** The status with which an unhealthy node answers; the report is complete all the same. */
    private static final int UNAVAILABLE = 503;

    private static final byte[] NOTHING = {};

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

    /** Removes the disruption record. An {@link AgentProblem} says why, if the agent refuses. */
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

    /** Cancels an operation. An {@link AgentProblem} if it is too late for that. */
    public OperationView cancelOperation(String id) throws AgentException {
        return call(new BasicClassicHttpRequest("DELETE", Routes.operation(id)), NOTHING, OperationView.class);
    }

    /** Every event of an operation, from the first one on. */
    public EventStream<OperationEvent> followOperation(String id, Duration idle) throws AgentException {
        return follow(Routes.operationEvents(id), OperationEvent.class, idle);
    }

    /**
     * Starts a rollout, or returns the one that was started with the same key, at whichever agent of the cluster.
     *
     * @param idempotencyKey chosen by the caller; use the same one to try again
     */
    public RolloutView startRollout(RolloutRequest request, String idempotencyKey) throws AgentException {
        return post(Routes.ROLLOUTS, request, Optional.of(idempotencyKey), RolloutView.class);
    }

    /** The rollout that runs, or the one that ended last; an {@link AgentProblem} if there was none. */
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
    public EventStream<RolloutView> followRollout(Duration idle) throws AgentException {
        return follow(Routes.ROLLOUT_EVENTS, RolloutView.class, idle);
    }

    public BackupsView backups() throws AgentException {
        return get(Routes.BACKUPS, BackupsView.class);
    }

    /**
     * Begins to make a backup, or to verify the existing ones. The task in {@link #backups} shows when it has ended.
     */
    public BackupsView beginBackup(BackupRequest request) throws AgentException {
        return post(Routes.BACKUPS, request, Optional.empty(), BackupsView.class);
    }

    /** The keys, in the order of their bytes. */
    public DataStream keys(DataQuery query, Duration idle) throws AgentException {
        return data(Routes.KEYS + query, idle);
    }

    /** One key, as a list with one element or none. */
    public DataStream key(byte[] key, DataQuery query, Duration idle) throws AgentException {
        return data(Routes.key(key) + query, idle);
    }

    /** How many keys and bytes there are under each prefix, the largest first. */
    public DataStream tables(DataQuery query, Duration idle) throws AgentException {
        return data(Routes.TABLES + query, idle);
    }

    public DataStream leases(DataQuery query, Duration idle) throws AgentException {
        return data(Routes.LEASES + query, idle);
    }

    /** Every change, until the stream is closed. */
    public DataStream watch(DataQuery query, Duration idle) throws AgentException {
        return data(Routes.WATCH + query, idle);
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
    public Download snapshot(String member, Duration idle) throws AgentException {
        String which =
                member.isEmpty() ? "" : "?member=" + Routes.percentEncoded(member.getBytes(StandardCharsets.UTF_8));
        return new Download(ask(get(Routes.SNAPSHOT + which), NOTHING, Routes.OCTETS), idle);
    }

    private static ClassicHttpRequest get(String path) {
        return new BasicClassicHttpRequest("GET", path);
    }

    private <T extends Record> T get(String path, Class<T> type) throws AgentException {
        return call(get(path), NOTHING, type);
    }

    private <T extends Record> T post(String path, Record body, Optional<String> key, Class<T> type)
            throws AgentException {
        ClassicHttpRequest request = new BasicClassicHttpRequest("POST", path);
        key.ifPresent(value -> request.addHeader(Routes.IDEMPOTENCY_KEY, value));
        return call(request, Messages.bytes(body), type);
    }

    private <T extends Record> T call(ClassicHttpRequest request, byte[] json, Class<T> type) throws AgentException {
        try (Exchange exchange = ask(request, json, Routes.JSON)) {
            return read(exchange, type);
        }
    }

    private <T extends Record> EventStream<T> follow(String path, Class<T> type, Duration idle) throws AgentException {
        Exchange exchange = ask(get(path), NOTHING, Routes.JSON_LINES);
        return new EventStream<>(exchange, line -> Messages.read(line, type), idle, LONGEST_EVENT);
    }

    private DataStream data(String path, Duration idle) throws AgentException {
        return new DataStream(ask(get(path), NOTHING, Routes.JSON_LINES), idle);
    }

    /**
     * Sends a request and returns the answer, whose body is yet to be read. Throws if the answer has another media
     * type.
     */
    private Exchange ask(ClassicHttpRequest request, byte[] json, String wanted) throws AgentException {
        request.addHeader("Accept", wanted + ", " + Routes.PROBLEM_JSON);
        Exchange exchange = new Exchange(transport, transport.connect(timeout), request, json);
        try {
            String found = exchange.mediaType();
            int status = exchange.status();
            if (found.equals(Routes.PROBLEM_JSON)) {
                throw new AgentProblem(read(exchange, Problem.class));
            }
            if (!found.equals(wanted) || (status > 299 && status != UNAVAILABLE)) {
                throw exchange.protocolError("answered with status " + status + " and "
                        + (found.isEmpty() ? "no media type" : found) + ", where " + wanted + " was asked for");
            }
            return exchange;
        } catch (AgentException e) {
            exchange.close();
            throw e;
        }
    }

    private static <T extends Record> T read(Exchange exchange, Class<T> type) throws AgentException {
        try {
            byte[] body = exchange.body().readNBytes(LARGEST_ANSWER + 1);
            if (body.length > LARGEST_ANSWER) {
                throw exchange.protocolError("answered with more than " + LARGEST_ANSWER + " bytes");
            }
            return Messages.read(body, type);
        } catch (IOException e) {
            throw exchange.failure(e);
        } catch (MalformedMessage e) {
            throw exchange.protocolError("sent what cannot be read: " + e.getMessage());
        }
    }
}
