package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.api.http.Request;
import io.etcdagent.daemon.api.http.RequestBody;
import io.etcdagent.daemon.api.http.Response;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.api.http.Router.Method;
import io.etcdagent.daemon.api.http.Router.Route;
import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.DataReader.HistoryQuery;
import io.etcdagent.daemon.inspect.DataReader.KeyQuery;
import io.etcdagent.daemon.inspect.DataReader.KeysQuery;
import io.etcdagent.daemon.inspect.DataReader.LeasesQuery;
import io.etcdagent.daemon.inspect.DataReader.PrefixesQuery;
import io.etcdagent.daemon.inspect.DataReader.Query;
import io.etcdagent.daemon.inspect.DataReader.SnapshotQuery;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.restore.Uploads;
import io.etcdagent.datadir.PrefixSizes;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.AcceptedRollback;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationsView;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.json.Messages;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The route table, which maps each method and path to a required role and an {@link AgentApi} call. */
public final class AgentRoutes {

    private static final String TEXT = "text/plain; charset=utf-8";

    /** The Prometheus text exposition format, which is served regardless of the Accept header. */
    private static final String METRICS_TEXT = "text/plain; version=0.0.4; charset=utf-8";

    /** The YAML media type (RFC 9512). */
    private static final String YAML = "application/yaml";

    private static final String OPERATION = Routes.OPERATIONS + "/{id}";

    private static final String ROLLOUT_BY_ID = Routes.ROLLOUTS + "/{id}";

    private final AgentApi agent;

    public AgentRoutes(AgentApi agent) {
        this.agent = agent;
    }

    public List<Route> routes() {
        return List.of(
                route(Method.GET, Routes.HEALTH, Role.OBSERVE, Routes.JSON, this::health)
                        .slowIf(Request::hasQuery),
                liveness(),
                text("/readyz", TEXT, request -> readiness(/* withReasons= */ true)),
                metrics(agent.metrics()),
                slow(get(Routes.MEMBERS, request -> agent.health().members())),
                slow(get(
                        Routes.HISTORY,
                        request -> LogAccess.filter(agent.health().history(), request.caller()))),
                slow(get(
                        Routes.DIAGNOSIS,
                        request -> LogAccess.filter(agent.health().diagnosis(), request.caller()))),
                slow(get(Routes.ALARMS, request -> agent.locks().alarms())),
                slow(get(Routes.LOCK, request -> agent.locks().lock())),
                mutating(
                        Method.POST,
                        Routes.UNLOCK,
                        request -> agent.locks().unlock(RequestParser.parseUnlock(request), request.caller())),
                mutating(Method.POST, Routes.ACCEPT_ROLLBACK, this::acceptRollback),
                mutating(
                        Method.POST,
                        Routes.GUARD,
                        request -> agent.guard()
                                .decide(
                                        RequestParser.read(request, GuardRequest.class),
                                        request.caller().requester())),
                slow(route(Method.POST, Routes.OPERATIONS, Role.OPERATE, Routes.JSON, this::startOperation)),
                get(
                        Routes.OPERATIONS,
                        request -> new OperationsView(agent.operations().operations())),
                get(OPERATION, request -> agent.operations().operation(request.pathVariable("id"))),
                events(OPERATION + Routes.EVENTS, this::operationEvents),
                mutating(Method.DELETE, OPERATION, request -> agent.operations().cancel(request.pathVariable("id"))),
                route(Method.GET, Routes.OWNERS + "/{id}", Role.OPERATE, Routes.JSON_LINES, this::connectOwner),
                slow(route(Method.POST, Routes.ROLLOUTS, Role.OPERATE, Routes.JSON, this::startRollout)),
                slow(get(Routes.ROLLOUT, request -> agent.rollouts().rollout())),
                changeRollout(Routes.PAUSE_ROLLOUT, RolloutState.PAUSED),
                changeRollout(Routes.RESUME_ROLLOUT, RolloutState.RUNNING),
                changeRollout(Routes.ABORT_ROLLOUT, RolloutState.ABORTED),
                slow(route(Method.POST, Routes.REPORT_ROLLOUT, Role.OPERATE, Routes.JSON, this::reportRollout)),
                events(
                        Routes.ROLLOUT_EVENTS,
                        request -> new Response.Events<RolloutView>(agent.rollouts()::followRollout)),
                // The first matching route wins, so the route by ID must follow that of the current rollout.
                slow(get(ROLLOUT_BY_ID, request -> agent.rollouts().rollout(request.pathVariable("id")))),
                get(Routes.BACKUPS, request -> agent.backups().get()),
                slow(route(Method.POST, Routes.BACKUPS, Role.OPERATE, Routes.JSON, this::startBackup)),
                route(Method.PUT, Routes.UPLOADS + "/{id}", Role.OPERATE, Routes.JSON_LINES, this::upload),
                route(Method.PUT, Routes.UNDELETE, Role.OPERATE, Routes.JSON, this::undelete),
                route(Method.GET, Routes.RESTORE_PREVIEW, Role.INSPECT, Routes.JSON, this::previewRestore),
                text("/openapi.yaml", YAML, request -> openApi()),
                data(Routes.KEYS, Routes.JSON_LINES, AgentRoutes::keys),
                data(Routes.KEYS + "/{key}", Routes.JSON, AgentRoutes::key),
                data(Routes.KEYS + "/{key}/history", Routes.JSON_LINES, AgentRoutes::keyHistory),
                data(Routes.CHANGES, Routes.JSON_LINES, AgentRoutes::changes),
                data(Routes.PREFIXES, Routes.JSON_LINES, AgentRoutes::prefixes),
                data(Routes.LEASES, Routes.JSON_LINES, request -> new LeasesQuery(isSerializable(request))),
                data(Routes.SNAPSHOT, Routes.OCTET_STREAM, AgentRoutes::snapshot));
    }

    /** Returns the routes of the metrics port. Anyone may call them, so the probe quotes no reason. */
    public List<Route> unauthenticated() {
        return List.of(
                liveness(),
                text("/readyz", TEXT, request -> readiness(/* withReasons= */ false)),
                metrics(agent.metrics()));
    }

    private static Route liveness() {
        return text("/livez", TEXT, request -> "ok\n");
    }

    public static Route metrics(Supplier<String> page) {
        return text(Routes.METRICS, METRICS_TEXT, request -> page.get());
    }

    /** Computes a response, its body, or the query for a streaming body. */
    @FunctionalInterface
    private interface Handler<T> {
        T handle(Request request) throws ApiException, RequestRefusedException;
    }

    @FunctionalInterface
    private interface ServiceCall<T> {
        T run() throws ApiException, RequestRefusedException;
    }

    /** Calls a service, and turns its refusal into a problem. */
    private static <T> T call(ServiceCall<T> call) throws ApiException {
        try {
            return call.run();
        } catch (RequestRefusedException e) {
            throw toApiException(e);
        }
    }

    /** Returns the problem that a client receives for a refusal. */
    public static ApiException toApiException(RequestRefusedException e) {
        ProblemType type = switch (e.reason()) {
            case GATE -> ProblemType.REFUSED_BY_GATE;
            case CONFLICT -> ProblemType.CONFLICT;
            case KEY_REUSED -> ProblemType.IDEMPOTENCY_KEY_REUSED;
            case UNSUPPORTED -> ProblemType.BAD_REQUEST;
            case NOT_READY -> ProblemType.NOT_READY;
            case NOT_FOUND -> ProblemType.NOT_FOUND;
        };
        return new ApiException(type.toProblem(e.notice(), e.failedGates(), e.conflict()));
    }

    private static Route route(Method method, String path, Role role, String mediaType, Handler<Response> handler) {
        return new Route(method, path, role, mediaType, request -> call(() -> handler.handle(request)));
    }

    /** Marks a route that waits for etcd, the disk or another program. It gets threads of its own. */
    private static Route slow(Route route) {
        return route.slowIf(request -> true);
    }

    private Route get(String path, Handler<Record> handler) {
        return route(Method.GET, path, Role.OBSERVE, Routes.JSON, request -> document(200, handler.handle(request)));
    }

    private Route mutating(Method method, String path, Handler<Record> handler) {
        return slow(route(method, path, Role.OPERATE, Routes.JSON, request -> document(200, handler.handle(request))));
    }

    private static Route text(String path, String mediaType, Handler<String> handler) {
        return route(
                Method.GET,
                path,
                Role.OBSERVE,
                mediaType.split(";", 2)[0],
                request -> new Response.Document(200, mediaType, handler.handle(request)));
    }

    private static Route events(String path, Handler<Response> handler) {
        return route(Method.GET, path, Role.OBSERVE, Routes.JSON_LINES, handler);
    }

    private Route data(String path, String mediaType, Handler<Query> parser) {
        return route(Method.GET, path, Role.INSPECT, mediaType, request -> {
            Query query = parser.handle(request);
            return new Response.Body(mediaType, output -> agent.data().execute(query, output));
        });
    }

    private static Response.Document document(int status, Record message) {
        return new Response.Document(status, Routes.JSON, Messages.toJson(message));
    }

    /** Returns the OpenAPI document, which is packaged in the protocol module. */
    static String openApi() {
        String file = "etcd-agent.yaml";
        try (InputStream resource = HealthReport.class.getResourceAsStream(file)) {
            if (resource == null) {
                throw new IllegalStateException("Missing resource in the protocol module: " + file);
            }
            return new String(resource.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Response health(Request request) throws ApiException {
        HealthReport report = request.booleanParameter("fresh")
                ? agent.health().freshHealth()
                : agent.health().health();
        return document(report.verdict().isWorking() ? 200 : 503, LogAccess.filter(report, request.caller()));
    }

    /** Fails unless this node is ready. A stale report is treated as not ready, regardless of its verdict. */
    private String readiness(boolean withReasons) throws ApiException {
        HealthReport report = agent.health().health();
        NodeHealth node = report.node();
        if (node.stale()) {
            throw ProblemType.NOT_READY.toException(
                    "The health report for member " + node.memberName() + " is stale (last check at " + node.checkedAt()
                            + ", " + Durations.format(Duration.ofMillis(node.ageMillis())) + " ago).");
        }
        if (!report.verdict().isWorking()) {
            String reasons = Stream.concat(node.reasons().stream(), report.cluster().reasons().stream())
                    .distinct()
                    .collect(Collectors.joining(" "));
            throw ProblemType.NOT_READY.toException("Member " + node.memberName() + " is "
                    + node.verdict().wireName() + " and the cluster is "
                    + report.cluster().verdict().wireName() + "." + (withReasons ? " " + reasons : ""));
        }
        return "ok\n";
    }

    private Response startOperation(Request request) throws ApiException, RequestRefusedException {
        OperationRequest body = RequestParser.parseOperation(request);
        OperationView operation =
                agent.operations().start(body, idempotencyKey(request, body, body.dryRun()), request.caller());
        return accepted(operation, Routes.operation(operation.id()), body.dryRun());
    }

    /**
     * Returns the idempotency key. The key of a dry run is ignored, so that a client can reuse it for the real request.
     */
    private static Optional<IdempotencyKey> idempotencyKey(Request request, Record body, boolean dryRun)
            throws ApiException {
        return RequestParser.parseIdempotencyKey(request, body).filter(key -> !dryRun);
    }

    /**
     * Returns a 202 response. The Location header is omitted for a dry run, so that a client cannot mistake it for a
     * real change.
     */
    private static Response accepted(Record resource, String location, boolean dryRun) {
        Response.Document response = document(202, resource);
        return dryRun ? response : response.withHeader("Location", location);
    }

    private Response connectOwner(Request request) {
        String requestId = request.pathVariable("id");
        return new Response.Events<OperationEvent>(
                subscriber -> agent.operations().connectOwner(requestId));
    }

    private Response operationEvents(Request request) {
        String id = request.pathVariable("id");
        return new Response.Events<OperationEvent>(subscriber ->
                call(() -> agent.operations().followOperation(id, LogAccess.filter(subscriber, request.caller()))));
    }

    private Response startRollout(Request request) throws ApiException, RequestRefusedException {
        RolloutRequest body = RequestParser.parseRollout(request);
        RolloutView rollout =
                agent.rollouts().startRollout(body, idempotencyKey(request, body, body.dryRun()), request.caller());
        return accepted(rollout, Routes.rollout(rollout.id()), body.dryRun());
    }

    private Response reportRollout(Request request) throws ApiException, RequestRefusedException {
        RolloutReport report = RequestParser.parseRolloutReport(request);
        Response.Document response = document(200, agent.rollouts().reportRollout(report));
        return report.equals(RolloutReport.heartbeat(report.rollout())) ? response.asHeartbeat() : response;
    }

    private Response startBackup(Request request) throws ApiException, RequestRefusedException {
        BackupRequest body = RequestParser.parseBackup(request);
        return document(202, agent.backupStarter().start(body));
    }

    /** Sends newlines before the document, which JSON allows, so that the client can tell a slow agent from a dead one. */
    private Response previewRestore(Request request) throws ApiException {
        OperationRequest restore = RequestParser.parsePreview(request);
        return new Response.Body(Routes.JSON, output -> {
            byte[] json = Messages.toBytes(agent.previewer().preview(restore, () -> {
                try {
                    output.write(new byte[] {'\n'}, 0, 1);
                } catch (ClientDisconnectedException e) {
                    throw new CancellationException(e.getMessage());
                }
            }));
            output.write(json, 0, json.length);
        });
    }

    /** Receives a file, and responds with a stream of heartbeats. The copy is kept until that stream ends. */
    private Response upload(Request request) throws ApiException {
        String requestId = request.pathVariable("id");
        RequestParser.checkRequestId(requestId);
        RequestBody body = request.upload();
        return new Response.Body(Routes.JSON_LINES, output -> {
            Uploads.Hold copy = call(() -> agent.uploader().receive(requestId, body.length(), body));
            try {
                output.write(new byte[] {'\n'}, 0, 1);
                CompletableFuture<Boolean> disconnected = new CompletableFuture<>();
                output.onDisconnect(() -> disconnected.complete(true));
                disconnected
                        .completeOnTimeout(false, Uploads.TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                        .join();
            } finally {
                copy.release();
            }
        });
    }

    private Response undelete(Request request) throws ApiException {
        DataInputStream body = new DataInputStream(request.upload());
        return new Response.Body(Routes.JSON, output -> {
            byte[] json;
            try {
                json = Messages.toBytes(agent.undeleter()
                        .run(
                                RequestParser.parseUndelete(body),
                                body,
                                request.caller().requester()));
                // A client reads the response only after it has sent everything.
                body.transferTo(OutputStream.nullOutputStream());
            } catch (IOException e) {
                throw ProblemType.BAD_REQUEST.toException(Notice.of("Cannot read the request body."), e);
            }
            output.write(json, 0, json.length);
        });
    }

    private AcceptedRollback acceptRollback(Request request) throws ApiException, RequestRefusedException {
        AcceptRollbackRequest body = RequestParser.parseAcceptRollback(request);
        try {
            return agent.rollbackAcceptor()
                    .accept(
                            request.caller().requester(),
                            RequestParser.normalizeReason(body.reason()),
                            body.acceptLoss());
        } catch (RequestRefusedException e) {
            if (!e.failedGates().isEmpty() || !e.notice().next().isEmpty()) {
                throw e;
            }
            List<NextStep> plan = agent.health().health().next();
            throw new RequestRefusedException(e.reason(), e.notice().withNext(plan));
        }
    }

    private Route changeRollout(String path, RolloutState targetState) {
        return mutating(
                Method.POST,
                path,
                request -> agent.rollouts()
                        .changeRollout(targetState, RequestParser.parseRolloutChange(request), request.caller()));
    }

    private static Query keys(Request request) throws ApiException {
        KeysQuery query = new KeysQuery(
                request.bytesParameter("prefix"),
                revision(request),
                isSerializable(request),
                request.booleanParameter("keysOnly"),
                valueBytes(request, 0));
        if (query.keysOnly() && query.valueBytes() > 0) {
            throw ProblemType.BAD_REQUEST.toException("keysOnly and valueBytes are mutually exclusive.");
        }
        return query;
    }

    private static Query key(Request request) throws ApiException {
        return new KeyQuery(
                request.pathVariableBytes("key"),
                revision(request),
                isSerializable(request),
                valueBytes(request, Integer.MAX_VALUE));
    }

    private static Query keyHistory(Request request) throws ApiException {
        return new HistoryQuery(
                request.pathVariableBytes("key"),
                /* isPrefix= */ false,
                /* newestFirst= */ false,
                revision(request),
                isSerializable(request));
    }

    private static Query changes(Request request) throws ApiException {
        return new HistoryQuery(
                request.bytesParameter("prefix"),
                /* isPrefix= */ true,
                request.booleanParameter("newestFirst"),
                revision(request),
                isSerializable(request));
    }

    private static Query prefixes(Request request) throws ApiException {
        OptionalInt depth = request.stringParameter("depth").isEmpty()
                ? OptionalInt.empty()
                : OptionalInt.of((int) request.longParameter("depth", 0, PrefixSizes.MAX_DEPTH));
        return new PrefixesQuery(request.bytesParameter("prefix"), depth, revision(request), isSerializable(request));
    }

    private static Query snapshot(Request request) throws ApiException {
        return new SnapshotQuery(request.stringParameter("member"));
    }

    private static long revision(Request request) throws ApiException {
        return request.longParameter("revision", 0, Long.MAX_VALUE);
    }

    /** Returns whether the client requested a serializable read, which needs no quorum but may be stale. */
    private static boolean isSerializable(Request request) throws ApiException {
        return request.booleanParameter("consistency", "l", "s");
    }

    private static int valueBytes(Request request, int defaultValue) throws ApiException {
        return (int) request.longParameter("valueBytes", defaultValue, Integer.MAX_VALUE);
    }
}
