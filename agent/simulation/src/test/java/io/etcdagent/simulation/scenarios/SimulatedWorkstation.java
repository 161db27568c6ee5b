package io.etcdagent.simulation.scenarios;

import io.etcdagent.ctl.restore.ClusterRebuild;
import io.etcdagent.ctl.restore.Host;
import io.etcdagent.ctl.restore.HostException;
import io.etcdagent.ctl.restore.Obstacle;
import io.etcdagent.ctl.restore.Operator;
import io.etcdagent.ctl.restore.RebuildPlan;
import io.etcdagent.ctl.restore.RebuildResult;
import io.etcdagent.daemon.api.AgentApi;
import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.restore.Uploads;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Runs the shipped {@link ClusterRebuild} against simulated agents, over connections that can fail. */
final class SimulatedWorkstation implements Operator {

    private static final Caller CALLER = new Caller("op", Role.OPERATE);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    /** As in etcd-agentctl. */
    private static final Duration RETRY_TIMEOUT = Duration.ofMinutes(1);

    /** Thrown through the procedure when the workstation is turned off. */
    static final class TurnedOffException extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    private final Scheduler scheduler;
    private final List<SimulatedHost> hosts;
    private final Consumer<RebuildPlan> planListener;
    private final Map<SimulatedHost, Long> disconnectedUntil = new HashMap<>();
    private final Map<Integer, Runnable> faults = new HashMap<>();
    private final Map<String, byte[]> files = new HashMap<>();

    /** Ends the connection that keeps a copy on a host. */
    private final Map<SimulatedHost, Host.Copy> openUploads = new HashMap<>();

    private boolean cutsNextCopy;
    private int requests;
    private int commands;
    private boolean delaysNextRequest;
    private boolean skipsChecks;
    private boolean signaled;
    private boolean delaysExit;

    SimulatedWorkstation(Scheduler scheduler, List<SimulatedHost> hosts, Consumer<RebuildPlan> planListener) {
        this.scheduler = scheduler;
        this.hosts = hosts;
        this.planListener = planListener;
    }

    /** Runs the command with typed consent. Returns empty if the workstation is turned off, or reaches no host. */
    Optional<RebuildResult> run(OperationRequest request) throws IOException, InterruptedException {
        try {
            RebuildResult result = connect(request).run();
            scheduler.record("workstation:", result.status(), result.obstacles());
            return Optional.of(result);
        } catch (TurnedOffException | HostException e) {
            scheduler.record("workstation:", e);
            return Optional.empty();
        } finally {
            faults.clear();
            signaled = false;
            delaysExit = false;
            delaysNextRequest = false;
        }
    }

    /** Runs the part of {@code start} with a list of hosts that precedes the starts. */
    void releaseStoppedMembers() throws InterruptedException {
        try {
            connect(OperationRequest.of(OperationKind.REBUILD)).releaseStoppedMembers();
        } catch (TurnedOffException e) {
            scheduler.record("workstation:", e);
        }
    }

    private ClusterRebuild connect(OperationRequest request) {
        return new ClusterRebuild(
                hosts.stream().<Host>map(Connection::new).toList(),
                this,
                request.withRequestId("request-" + ++commands));
    }

    /** Injects a fault right after the given number of further operations have been submitted in the next run. */
    void afterRequests(int count, Runnable fault) {
        faults.put(requests + count, fault);
    }

    /** Presses Ctrl-C. */
    void signal() {
        signaled = true;
        if (!delaysExit) {
            throw new TurnedOffException();
        }
    }

    void disconnect(SimulatedHost host, Duration duration) {
        disconnectedUntil.put(host, scheduler.deadlineAfter(duration));
        endUpload(host);
    }

    private void endUpload(SimulatedHost host) {
        Optional.ofNullable(openUploads.remove(host)).ifPresent(Host.Copy::delete);
    }

    /** Puts a file on the workstation. */
    void writeFile(String path, byte[] content) {
        files.put(path, content);
    }

    /** Has the next copy of a file end halfway. */
    void cutNextCopy() {
        cutsNextCopy = true;
    }

    /** Has the next request fail, and reach its agent some time later. */
    void delayNextRequest() {
        delaysNextRequest = true;
    }

    /** Removes the preparation from the procedure: its checks pass, whatever the agents answer. */
    void skipChecks() {
        skipsChecks = true;
    }

    @Override
    public void showProgress(String message) {
        scheduler.record("workstation:", message);
    }

    @Override
    public void showPlan(RebuildPlan plan, Optional<RestorePreview> preview) {
        planListener.accept(plan);
    }

    @Override
    public boolean confirmLoss(List<String> members) {
        sleep(scheduler.randomLogDuration(Duration.ofSeconds(20)));
        return true;
    }

    @Override
    public void deferSignals() {
        delaysExit = true;
    }

    @Override
    public boolean hasCanceled() {
        return signaled;
    }

    @Override
    public void onPointOfNoReturn() {
        delaysExit = false;
        if (signaled) {
            throw new TurnedOffException();
        }
    }

    @Override
    public void sleep(Duration duration) {
        scheduler.sleep(duration, "the workstation waits");
    }

    private final class Connection implements Host {

        private final SimulatedHost host;
        private @Nullable SourceView source;
        private boolean passes;

        Connection(SimulatedHost host) {
            this.host = host;
        }

        @Override
        public String name() {
            return host.name();
        }

        @Override
        public HealthReport health() throws HostException {
            return call(Duration.ZERO, api -> api.health().freshHealth());
        }

        @Override
        public Copy upload(OperationRequest request) throws HostException {
            byte[] file = Objects.requireNonNull(files.get(request.backup()));
            InputStream content = new ByteArrayInputStream(file, 0, cutsNextCopy ? file.length / 2 : file.length);
            cutsNextCopy = false;
            Copy copy = call(Duration.ZERO, api -> {
                Uploads.Hold hold =
                        api.uploader().receive(Objects.requireNonNull(request.requestId()), file.length, content);
                return () -> release(api, hold);
            });
            openUploads.put(host, copy);
            return () -> endUpload(host);
        }

        @Override
        public RestorePreview preview(OperationRequest request) {
            try {
                return call(Duration.ZERO, api -> api.previewer().preview(request, () -> {}));
            } catch (HostException e) {
                return RestorePreview.NONE.withNotCompared("no response");
            }
        }

        /** Does what the agent does when the connection ends, unless that process has died. */
        private void release(AgentApi receiver, Uploads.Hold hold) {
            try {
                host.call(api -> {
                    if (api.equals(receiver)) {
                        hold.release();
                    }
                    return true;
                });
            } catch (ApiException e) {
                throw new AssertionError(e);
            }
        }

        @Override
        public OperationView submit(OperationRequest request) throws HostException {
            Optional<IdempotencyKey> key = Optional.of(new IdempotencyKey("key-" + ++requests, "digest"));
            SimulatedHost.ApiCall<OperationView> start = api -> api.operations().start(request, key, CALLER);
            passes = skipsChecks
                    && (request.kind() == OperationKind.CHECK_JOIN || request.kind() == OperationKind.PREPARE_REBUILD);
            if (delaysNextRequest) {
                delaysNextRequest = false;
                scheduler.newProcess("network").start("late request", () -> deliverLate(start));
                throw failure("request timed out", true);
            }
            OperationView operation = call(RETRY_TIMEOUT, start);
            faults.getOrDefault(requests, () -> {}).run();
            return operation;
        }

        private void deliverLate(SimulatedHost.ApiCall<OperationView> start) {
            sleep(scheduler.randomLogDuration(Duration.ofSeconds(30)));
            try {
                call(Duration.ZERO, start);
            } catch (HostException e) {
                scheduler.record("the late request is lost:", e);
            }
        }

        @Override
        public OperationView await(OperationView operation) throws HostException {
            OperationView view = operation;
            long deadline = scheduler.deadlineAfter(Duration.ofMinutes(10));
            while (view.state() == OperationState.RUNNING) {
                if (scheduler.nanos() > deadline) {
                    // The operator loses patience.
                    throw new TurnedOffException();
                }
                sleep(POLL_INTERVAL);
                view = call(RETRY_TIMEOUT, api -> api.operations().operation(operation.id()));
            }
            source = view.source() == null ? source : view.source();
            return passes
                    ? view.toBuilder()
                            .state(OperationState.SUCCEEDED)
                            .gates(List.of())
                            .source(source)
                            .build()
                    : view;
        }

        @Override
        public List<NextStep> adapt(List<NextStep> steps) {
            return steps;
        }

        private <T> T call(Duration timeout, SimulatedHost.ApiCall<T> call) throws HostException {
            long deadline = scheduler.deadlineAfter(timeout);
            while (true) {
                boolean connected = host.isPoweredOn() && scheduler.nanos() >= disconnectedUntil.getOrDefault(host, 0L);
                String error = "no response";
                try {
                    Optional<T> response = connected ? host.call(call) : Optional.empty();
                    if (response.isPresent()) {
                        return response.get();
                    }
                } catch (ApiException e) {
                    error = String.valueOf(e.getMessage());
                }
                if (scheduler.nanos() >= deadline) {
                    throw failure(error, !connected);
                }
                sleep(POLL_INTERVAL);
            }
        }

        private HostException failure(String message, boolean hostMayBeDown) {
            return new HostException(new Obstacle(this, Notice.of(message), List.of(), hostMayBeDown));
        }

        @Override
        public String toString() {
            return name();
        }
    }
}
