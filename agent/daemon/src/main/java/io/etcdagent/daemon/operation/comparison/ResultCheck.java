package io.etcdagent.daemon.operation.comparison;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.comparison.Comparison.Goal;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The end of every procedure that touches the member: fails it if the {@link Comparison} finds a loss, so that the same
 * work is not done on the other hosts.
 *
 * <p>The first measurement is saved, because a maintenance spans several operations, and perhaps a boot. Confined to the
 * thread that runs the operations.
 */
public final class ResultCheck {
    private static final Duration RETRY_INTERVAL = Duration.ofMillis(500);

    /**
     * What the first operation of a maintenance has found and was asked for.
     *
     * @param version the version that an upgrade has named
     */
    @Json
    public record Before(Aim aim, @Nullable String version, boolean preflightOverridden, Measurement measurement) {}

    /** The content of the file. */
    @Json
    public record Saved(@Nullable Before before) {}

    private final Meter meter;
    private final DependentServices services;
    private final Spelling spelling;
    private final StateFile<Saved> file;
    private final Time time;
    private @Nullable Before before;
    private @Nullable Before saved;

    /** Loads the saved measurement. */
    public ResultCheck(Meter meter, DependentServices services, Spelling spelling, Path path, Time time) {
        this.meter = meter;
        this.services = services;
        this.spelling = spelling;
        this.file = new StateFile<>(path, StoredFormat.BEFORE, Saved.class);
        this.time = time;
        this.before = file.read(Function.identity()).map(Saved::before).orElse(null);
        this.saved = before;
    }

    public static ResultCheck create(HostContext host, OperationServices operations) {
        return new ResultCheck(
                new MemberMeter(host, operations.localEtcd(), operations.observer()),
                new DependentServices(
                        host.unit(),
                        host.stateDirectory().resolve("dependents.json"),
                        operations.lifecycle().verifyTimeout(),
                        host.time()),
                host.unit().spelling(),
                host.stateDirectory().resolve("before.json"),
                host.time());
    }

    /** Returns whether the operation is measured and compared. */
    public static boolean covers(OperationKind kind) {
        return Aim.of(kind).isPresent();
    }

    /**
     * Records what works, just before the member is touched. What an earlier operation of the maintenance found stays.
     *
     * @param unfinished the checkpoint of that earlier operation. If its measurement is missing, it still has the aim
     */
    public void recordBefore(OperationRequest request, Optional<OperationCheckpoint> unfinished) {
        services.remember();
        if (before == null) {
            Aim requested = Aim.of(request.kind()).orElseThrow();
            Optional<OperationCheckpoint> upgrade = unfinished.filter(
                    stop -> requested == Aim.START && Aim.of(stop.kind()).equals(Optional.of(Aim.UPGRADE)));
            Aim aim = upgrade.isPresent() ? Aim.UPGRADE : requested;
            boolean overridden = GateId.findAll(Objects.requireNonNullElse(request.overrides(), List.of()))
                    .contains(GateId.PREFLIGHT);
            // A host that changes its cluster owes nothing to the clients of the former one.
            boolean sameService = request.kind() != OperationKind.JOIN && request.kind() != OperationKind.LEAVE;
            before = new Before(
                    aim,
                    upgrade.map(OperationCheckpoint::subject).orElse(request.targetVersion()),
                    overridden,
                    sameService ? meter.measureBefore(aim) : Measurement.UNKNOWN);
            save();
        }
    }

    /** Returns whether something was recorded, and has yet to be compared. */
    public boolean isPending() {
        return before != null || services.expectsAny();
    }

    /** Drops what was recorded, because no maintenance is under way. */
    public void forget() {
        services.forget();
        before = null;
        save();
    }

    /**
     * Compares, once, at the end of a maintenance.
     *
     * @param done whether the member's own work is done. Otherwise the operation has named its failure, and only the
     *     stopped services are added
     * @param cluster the cluster that the operation has put the member in, if it is known
     */
    public OperationResult verify(
            OperationResult result, boolean done, Optional<ClusterId> cluster, OperationEvents events)
            throws InterruptedException {
        List<String> stoppedServices = List.of();
        OperationResult checked = result;
        try {
            stoppedServices = services.findStopped(done, events);
        } catch (UnitException e) {
            Notice notice =
                    result.notice().withDetail("Cannot check the services that depend on etcd: " + e.getMessage());
            checked = done ? result.asFailure(notice) : result.withNotice(notice);
        }
        Before first = Objects.requireNonNullElse(before, new Before(Aim.START, null, false, Measurement.UNKNOWN));
        Goal goal = done && !result.skipped()
                ? findGoal(first, events.view(), cluster)
                : new Goal(Aim.NONE, null, null, false);
        Comparison comparison = compare(goal, first.measurement(), stoppedServices, events);
        if (goal.aim() != Aim.NONE) {
            // The file stays until forget(), so that a crash before the result is saved leads to another comparison.
            before = null;
        }
        List<Loss> losses = comparison.losses();
        if (losses.isEmpty()) {
            return checked;
        }
        LossReport report = new LossReport(comparison, losses, spelling);
        if (!done) {
            return checked.withNotice(report.addTo(checked.notice()));
        }
        events.setLosses(
                losses.stream().map(loss -> loss.kind().wireName()).distinct().toList(),
                report.hasOnlyServices() ? stoppedServices : null);
        return checked.asFailure(report.replace(checked.notice()));
    }

    /** A start has the aim of the stop that it ends. An upgrade must bring its version only if its command has succeeded. */
    private static Goal findGoal(Before first, OperationView last, Optional<ClusterId> cluster) {
        Aim own = Aim.of(last.kind()).orElseThrow();
        Aim aim = own == Aim.START && first.aim().appliesChanges() ? first.aim() : own;
        boolean installed = own == Aim.START && last.requestId() != null && last.failure() == null;
        return new Goal(
                aim,
                cluster.map(ClusterId::hex).orElse(null),
                installed ? first.version() : null,
                first.preflightOverridden());
    }

    /** Measures until nothing is lost, or a loss has outlasted its grace period. */
    private Comparison compare(Goal goal, Measurement first, List<String> stoppedServices, OperationEvents events)
            throws InterruptedException {
        String name = events.view().memberName();
        if (goal.aim() == Aim.NONE) {
            return new Comparison(name, goal, first, Measurement.UNKNOWN, stoppedServices);
        }
        long startNanos = time.nanos();
        while (true) {
            events.recordHeartbeat();
            Duration elapsed = Duration.ofNanos(time.nanos() - startNanos);
            Comparison comparison =
                    new Comparison(name, goal, first, meter.measureAfter(goal.aim(), first), stoppedServices);
            List<Loss> losses = comparison.losses().stream()
                    .filter(loss -> loss.kind() != Loss.Kind.SERVICES)
                    .toList();
            if (losses.stream().allMatch(loss -> loss.gracePeriod().compareTo(elapsed) <= 0)) {
                return comparison;
            }
            events.reportMinor("checking that everything still works");
            time.signal().await(RETRY_INTERVAL);
        }
    }

    private void save() {
        if (!Objects.equals(before, saved)
                && file.write(
                        new Saved(before), "If the agent restarts during a maintenance, a loss may go unreported.")) {
            saved = before;
        }
    }
}
