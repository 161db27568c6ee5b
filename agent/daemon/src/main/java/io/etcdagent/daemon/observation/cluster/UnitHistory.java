package io.etcdagent.daemon.observation.cluster;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.coordination.PhaseRules;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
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
 * Detects stops and restarts of the local etcd that this agent did not cause, by comparing each check's invocation with
 * the previous one and with the agent's last operation. The last invocation is persisted, so changes during the agent's
 * downtime are detected too.
 *
 * <p>A change is reported for one day of wall-clock time, so clock adjustments extend or shorten that period.
 *
 * <p>Not thread-safe.
 */
public final class UnitHistory {

    private static final Logger log = LoggerFactory.getLogger(UnitHistory.class);

    private static final Duration CHANGE_RETENTION = Duration.ofHours(24);

    /** Rate limit for logging changes of the same kind, since etcd may be in a crash loop. */
    private static final Duration MIN_LOG_INTERVAL = Duration.ofMinutes(1);

    /** Supplies the ID of the current boot. */
    public interface BootIdSource {
        String id() throws IOException;
    }

    /**
     * The agent's last operation according to its checkpoint, used to recognize the agent's own stops and starts.
     *
     * @param phase the last phase that was checkpointed
     * @param stoppedInvocation the etcd invocation that the operation was going to stop, if any
     */
    public record LastOperation(
            String operationId,
            OperationKind kind,
            OperationState state,
            Phase phase,
            Optional<String> stoppedInvocation) {

        /** Returns whether this is a maintenance stop that has stopped etcd and is keeping it down. */
        public boolean isKeepingMemberDown() {
            return state == OperationState.RUNNING && kind == OperationKind.STOP && phase == Phase.HOOK;
        }

        /** Returns whether the operation may currently be stopping or starting etcd. */
        public boolean isControllingUnit() {
            return state == OperationState.RUNNING
                    && PhaseRules.mayHaveStoppedEtcd(kind, phase)
                    && !isKeepingMemberDown();
        }

        /**
         * Returns whether the operation stopped the given invocation. If the operation was refused, was canceled or
         * failed at the final check, the checkpoint already shows the stop phase although etcd kept running.
         */
        public boolean hasStopped(Optional<String> invocationId) {
            boolean stopSkipped =
                    phase == Phase.STOP && state != OperationState.RUNNING && state != OperationState.SUCCEEDED;
            return PhaseRules.mayHaveStoppedEtcd(kind, phase)
                    && !stopSkipped
                    && invocationId.isPresent()
                    && invocationId.equals(stoppedInvocation);
        }

        /**
         * Returns whether the operation also started the next invocation. A maintenance stop restarts etcd only if the
         * operation fails.
         */
        boolean hasRestarted(Optional<String> invocationId) {
            return (kind != OperationKind.STOP || PhaseRules.hasReachedStart(kind, phase)) && hasStopped(invocationId);
        }
    }

    /**
     * The latest observed etcd invocation.
     *
     * @param id systemd's invocation ID, or null if it is unknown
     */
    @Json
    public record Invocation(String bootId, @Nullable String id, boolean running) {

        /**
         * Returns the external change between this observation and a later one. A change of unclear origin is treated
         * as external, because a false positive is preferable to a missed change.
         *
         * <p>Only the two end states are compared. Once an operation has reached its stop phase, only a reboot is
         * treated as external, because the operation may stop and start etcd several times and reports the result
         * itself. While the operation's hook is running, a reboot is also ignored, because the hook may have caused it.
         *
         * @param startPending whether the agent was about to start etcd outside an operation when this observation
         *     was made
         * @param lastOperation must be read after {@code current} was observed, so that it includes any stop that
         *     {@code current} reflects
         */
        Optional<ExternalChangeKind> detectExternalChange(
                Invocation current, boolean startPending, Optional<LastOperation> lastOperation) {
            LastOperation operation = lastOperation.orElse(null);
            boolean controllingUnit = operation != null && operation.isControllingUnit();
            if (!bootId.equals(current.bootId)) {
                boolean causedByAgent = controllingUnit && operation != null && operation.phase() == Phase.HOOK;
                return !causedByAgent && (running || current.running)
                        ? Optional.of(ExternalChangeKind.REBOOTED)
                        : Optional.empty();
            }
            if (controllingUnit) {
                return Optional.empty();
            }
            Optional<String> invocationId = Optional.ofNullable(id);
            boolean sameInvocation = Objects.equals(id, current.id);
            if (current.running) {
                boolean causedByAgent = startPending || (operation != null && operation.hasRestarted(invocationId));
                return sameInvocation || causedByAgent ? Optional.empty() : Optional.of(ExternalChangeKind.RESTARTED);
            }
            boolean causedByAgent = !running || (operation != null && operation.hasStopped(invocationId));
            // An invocation that both started and ended between the observations was not stopped by this agent.
            return sameInvocation && causedByAgent ? Optional.empty() : Optional.of(ExternalChangeKind.STOPPED);
        }
    }

    /**
     * The content of {@code invocations.json}.
     *
     * @param externalChange null if there is no recent change
     * @param downSinceReboot whether the host has rebooted and etcd has not been started since
     */
    @Json
    public record PersistedHistory(
            Invocation invocation, @Nullable ExternalChange externalChange, boolean downSinceReboot) {}

    private final StateFile<PersistedHistory> file;
    private final NodeIdentity identity;
    private final BootIdSource bootIdSource;
    private final Supplier<Optional<LastOperation>> lastOperationSource;
    private final Time time;

    private @Nullable PersistedHistory lastHistory;
    private boolean startPending;

    /**
     * Loads the history from the state directory. An unreadable file is moved aside and treated as missing.
     *
     * @param lastOperationSource supplies the agent's last operation, or empty if there is none or it is unknown
     */
    public UnitHistory(
            Path stateDirectory,
            NodeIdentity identity,
            BootIdSource bootIdSource,
            Supplier<Optional<LastOperation>> lastOperationSource,
            Time time) {
        this.file = new StateFile<>(stateDirectory.resolve("invocations.json"), PersistedHistory.class);
        this.identity = identity;
        this.bootIdSource = bootIdSource;
        this.lastOperationSource = lastOperationSource;
        this.time = time;
        this.lastHistory = file.read(UnitHistory::validate).orElse(null);
    }

    private static PersistedHistory validate(PersistedHistory history) {
        if (history.externalChange() != null) {
            // Throws if the timestamp is malformed.
            detectedAt(history.externalChange());
        }
        return history;
    }

    private static Instant detectedAt(ExternalChange change) {
        return Instant.parse(change.detectedAt());
    }

    /** Returns the latest external change, unless it had expired at the last update. */
    Optional<ExternalChange> externalChange() {
        return Optional.ofNullable(lastHistory).map(PersistedHistory::externalChange);
    }

    /** Compares the unit's state with that of the previous update. */
    public void update(UnitState state) {
        Invocation current = toInvocation(state).orElse(null);
        if (current == null) {
            return;
        }
        Optional<LastOperation> lastOperation = lastOperationSource.get();
        Instant cutoff = time.now().minus(CHANGE_RETENTION);
        Optional<ExternalChangeKind> kind = lastHistory == null
                ? Optional.empty()
                : lastHistory.invocation().detectExternalChange(current, startPending, lastOperation);
        if (lastHistory != null && lastHistory.downSinceReboot()) {
            // The agent may start before etcd. The first start after a reboot is not a restart.
            kind = kind.map(
                    detected -> detected == ExternalChangeKind.RESTARTED ? ExternalChangeKind.REBOOTED : detected);
        }
        Optional<ExternalChange> change = kind.isPresent()
                ? Optional.of(report(kind.get()))
                : externalChange().filter(previous -> detectedAt(previous).isAfter(cutoff));
        startPending &= !current.running();
        PersistedHistory history = new PersistedHistory(current, change.orElse(null), isDownSinceReboot(current));
        if (!history.equals(lastHistory)) {
            lastHistory = history;
            file.write(history, "After a restart, the agent may report a spurious external change.");
        }
    }

    private boolean isDownSinceReboot(Invocation current) {
        if (lastHistory == null || current.id() != null) {
            return false;
        }
        return lastHistory.downSinceReboot()
                || !lastHistory.invocation().bootId().equals(current.bootId());
    }

    /**
     * Records that the agent is about to start etcd outside an operation.
     *
     * @param downState the state before the start, which may itself reveal an external change
     */
    public void beforeStart(UnitState downState) {
        update(downState);
        startPending = true;
    }

    /** Returns the invocation that the state describes, or empty if it cannot be determined. */
    private Optional<Invocation> toInvocation(UnitState state) {
        if (state.activeState() == UnitState.ActiveState.UNKNOWN) {
            return Optional.empty();
        }
        try {
            String bootId = bootIdSource.id();
            if (!state.isDown()) {
                return state.invocationId().map(id -> new Invocation(bootId, id, true));
            }
            // systemd discards the invocation ID of an inactive, unreferenced unit.
            String previousId =
                    lastHistory != null && lastHistory.invocation().bootId().equals(bootId)
                            ? lastHistory.invocation().id()
                            : null;
            return Optional.of(new Invocation(bootId, state.invocationId().orElse(previousId), false));
        } catch (IOException e) {
            log.debug("Cannot read the boot ID: {}", e.toString());
            return Optional.empty();
        }
    }

    private ExternalChange report(ExternalChangeKind kind) {
        String subject = identity.unitName() + " on " + identity.host();
        String message = switch (kind) {
            case REBOOTED -> subject + " was stopped by a host reboot";
            case RESTARTED ->
                subject + " was restarted outside the agent (manually, by a package, or after etcd exited)";
            case STOPPED -> subject + " exited or was stopped outside the agent";
        };
        String messageWithHint = message + ". See: " + identity.manualCommands().log();
        Instant now = time.now();
        ExternalChange previous = externalChange().orElse(null);
        boolean recentlyLogged = previous != null
                && previous.kind() == kind
                && detectedAt(previous).isAfter(now.minus(MIN_LOG_INTERVAL));
        if (!recentlyLogged) {
            log.warn("{}", messageWithHint);
        }
        // While the unit is down, the health report already refers to its log.
        return new ExternalChange(
                kind,
                now.truncatedTo(ChronoUnit.SECONDS).toString(),
                kind == ExternalChangeKind.STOPPED ? message + "." : messageWithHint);
    }
}
