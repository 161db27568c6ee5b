package io.etcdagent.daemon.cluster;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.coordination.PhaseRules;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.HealthReport.ExternalChange;
import io.etcdagent.protocol.HealthReport.ExternalChangeKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects that somebody other than this agent stopped or restarted etcd on this node. It compares the run of etcd at
 * each check with the previous one, and with what this agent did itself. The last run is kept on disk, so that a new
 * agent also detects what happened while none was running.
 *
 * <p>Such a change is shown for a day by the wall clock: for longer if the clock is set back, and not as long if it is
 * set forward.
 *
 * <p>Not thread-safe.
 */
public final class UnitHistory {

    private static final Logger log = LoggerFactory.getLogger(UnitHistory.class);

    private static final Duration CHANGE_RETENTION = Duration.ofHours(24);

    /** A change is not logged if the last one of its kind is more recent: etcd may keep exiting. */
    private static final Duration MIN_LOG_INTERVAL = Duration.ofMinutes(1);

    /** Identifies the present boot of this machine. */
    public interface BootIdSource {
        String id() throws IOException;
    }

    /**
     * This agent's last operation according to its journal. It shows which stops and starts were the agent's own.
     *
     * @param phase the phase that the operation was about to begin, or began last
     * @param stoppedInvocation the run of etcd that the operation was to stop; empty if it was to stop none
     */
    public record LastOperation(
            String operation,
            OperationKind kind,
            OperationState state,
            Phase phase,
            Optional<String> stoppedInvocation) {

        /** Whether this is an explicit stop that was carried out and keeps etcd down. */
        public boolean keepsMemberDown() {
            return state == OperationState.RUNNING && kind == OperationKind.STOP && phase == Phase.HOOK;
        }

        /** Whether the operation may be stopping or starting etcd now. */
        boolean isControllingUnit() {
            return state == OperationState.RUNNING && PhaseRules.mayHaveStoppedEtcd(kind, phase) && !keepsMemberDown();
        }

        /**
         * Whether the operation ended that run of etcd. An operation that was refused, cancelled or failed at the last
         * check before the stop did not: the journal already has the phase of the stop, but etcd kept running.
         */
        public boolean hasStopped(Optional<String> invocationId) {
            boolean undone =
                    phase == Phase.STOP && state != OperationState.RUNNING && state != OperationState.SUCCEEDED;
            return PhaseRules.mayHaveStoppedEtcd(kind, phase)
                    && !undone
                    && invocationId.isPresent()
                    && invocationId.equals(stoppedInvocation);
        }

        /**
         * Whether the operation also started the first run after that one. A stop starts nothing, unless it went wrong.
         */
        boolean hasRestarted(Optional<String> invocationId) {
            return (kind != OperationKind.STOP || PhaseRules.hasReachedStart(kind, phase)) && hasStopped(invocationId);
        }
    }

    /**
     * The newest run of etcd that was seen, whether or not it has ended.
     *
     * @param bootId the boot of the machine during which the run was seen
     * @param id the unit's name for the run; absent while none is known
     * @param running whether the run was still going on
     */
    @Json
    public record Invocation(String bootId, @Nullable String id, boolean running) {

        /**
         * What happened between this check and a later one without this agent's doing. If it is unclear who caused a
         * change, it counts as foreign: one report too many is better than one too few.
         *
         * <p>Many things can happen between two checks, but only the outcomes are compared. While an operation is past
         * its stop, only a reboot counts as foreign: the operation stops and starts etcd itself, perhaps more than
         * once, and reports the result. While the operation's step runs with etcd down, not even a reboot counts,
         * because the step may have caused it.
         *
         * @param startPending whether this agent was about to start etcd, outside of any operation, at this check
         * @param lastOperation this agent's last operation, read after the later check: if it were read before, a stop that the
         *     check shows could be missing
         */
        Optional<ExternalChangeKind> externalChange(
                Invocation current, boolean startPending, Optional<LastOperation> lastOperation) {
            if (!bootId.equals(current.bootId)) {
                boolean causedByAgent = lastOperation
                        .filter(operation -> operation.isControllingUnit() && operation.phase() == Phase.HOOK)
                        .isPresent();
                return !causedByAgent && (running || current.running)
                        ? Optional.of(ExternalChangeKind.REBOOTED)
                        : Optional.empty();
            }
            if (lastOperation.filter(LastOperation::isControllingUnit).isPresent()) {
                return Optional.empty();
            }
            Optional<String> invocationId = Optional.ofNullable(id);
            boolean sameInvocation = Objects.equals(id, current.id);
            if (current.running) {
                boolean causedByAgent = startPending
                        || lastOperation
                                .filter(operation -> operation.hasRestarted(invocationId))
                                .isPresent();
                return sameInvocation || causedByAgent ? Optional.empty() : Optional.of(ExternalChangeKind.RESTARTED);
            }
            boolean causedByAgent = !running
                    || lastOperation
                            .filter(operation -> operation.hasStopped(invocationId))
                            .isPresent();
            // This includes a run that began and ended between the two checks: whoever started it, this agent did not
            // end it.
            return sameInvocation && causedByAgent ? Optional.empty() : Optional.of(ExternalChangeKind.STOPPED);
        }
    }

    /**
     * The file {@code runs.json}.
     *
     * @param externalChange absent if there is no change left to show
     */
    @Json
    public record PersistedHistory(
            Invocation invocation, @Nullable ExternalChange externalChange) {}

    private final StateFile<PersistedHistory> file;
    private final NodeIdentity identity;
    private final Supplier<String> memberLabel;
    private final BootIdSource boot;
    private final Supplier<Optional<LastOperation>> lastOperationSource;
    private final Time time;

    private Optional<PersistedHistory> last;
    private boolean startPending;

    /**
     * Reads what was remembered in a directory. A file that this agent cannot understand is moved aside and counts as
     * missing.
     *
     * @param cache names the local member in messages
     * @param lastOperationSource returns this agent's newest operation; empty also if that is unknown
     */
    public UnitHistory(
            Path stateDirectory,
            NodeIdentity identity,
            MemberCache cache,
            BootIdSource boot,
            Supplier<Optional<LastOperation>> lastOperationSource,
            Time time) {
        this.file =
                new StateFile<>(stateDirectory.resolve("runs.json"), PersistedHistory.class, "a record of etcd's runs");
        this.identity = identity;
        this.memberLabel = cache::localLabel;
        this.boot = boot;
        this.lastOperationSource = lastOperationSource;
        this.time = time;
        this.last = file.read(UnitHistory::validate);
    }

    private static PersistedHistory validate(PersistedHistory stored) {
        Optional.ofNullable(stored.externalChange()).ifPresent(UnitHistory::detectedAt);
        return stored;
    }

    private static Instant detectedAt(ExternalChange change) {
        return Instant.parse(change.detectedAt());
    }

    /** The newest foreign change that is still shown, as of the last check. */
    Optional<ExternalChange> externalChange() {
        return last.flatMap(stored -> Optional.ofNullable(stored.externalChange()));
    }

    /** Compares the unit's state with the one at the previous check. */
    public void update(UnitState state) {
        Invocation current = toInvocation(state).orElse(null);
        if (current == null) {
            return;
        }
        Optional<LastOperation> lastOperation = lastOperationSource.get();
        Instant cutoff = time.now().minus(CHANGE_RETENTION);
        Optional<ExternalChange> change = last.flatMap(
                        previous -> previous.invocation().externalChange(current, startPending, lastOperation))
                .map(this::report)
                .or(() ->
                        externalChange().filter(previous -> detectedAt(previous).isAfter(cutoff)));
        startPending &= !current.running();
        PersistedHistory history = new PersistedHistory(current, change.orElse(null));
        if (!last.equals(Optional.of(history))) {
            last = Optional.of(history);
            file.write(history, "may report a change twice, or its own as somebody else's");
        }
    }

    /**
     * Notes that this agent is about to start an etcd that is down, outside of any operation.
     *
     * @param downState the state before the start, which may itself be a foreign change
     */
    public void aboutToStart(UnitState downState) {
        update(downState);
        startPending = true;
    }

    /** The run that a state shows; empty if there is nothing to compare. */
    private Optional<Invocation> toInvocation(UnitState state) {
        if (state.activeState() == UnitState.ActiveState.UNKNOWN) {
            return Optional.empty();
        }
        try {
            String bootId = boot.id();
            if (!state.isDown()) {
                return state.invocationId().map(invocationId -> new Invocation(bootId, invocationId, true));
            }
            // systemd forgets the invocation of a unit that is down and that nothing refers to.
            Optional<String> previousId = last.map(PersistedHistory::invocation)
                    .filter(previous -> previous.bootId().equals(bootId))
                    .map(Invocation::id);
            return Optional.of(new Invocation(
                    bootId, state.invocationId().or(() -> previousId).orElse(null), false));
        } catch (IOException e) {
            log.debug("The boot id cannot be read, so nothing is compared: {}", e.toString());
            return Optional.empty();
        }
    }

    private ExternalChange report(ExternalChangeKind kind) {
        String subject = identity.unitName() + " of " + memberLabel.get() + " on " + identity.host();
        String message = switch (kind) {
            case REBOOTED -> subject + " was stopped by a reboot of the host, not by this agent";
            case RESTARTED ->
                subject + " was restarted, but not by this agent: by hand, by a package, or because etcd exited";
            case STOPPED -> subject + " was stopped or exited, but not by this agent";
        };
        message += "; see: etcd-agentctl status; " + identity.manualCommands().log();
        Instant now = time.now();
        if (externalChange()
                .filter(previous ->
                        previous.kind() == kind && detectedAt(previous).isAfter(now.minus(MIN_LOG_INTERVAL)))
                .isEmpty()) {
            log.warn("{}", message);
        }
        return new ExternalChange(kind, now.truncatedTo(ChronoUnit.SECONDS).toString(), message);
    }
}
