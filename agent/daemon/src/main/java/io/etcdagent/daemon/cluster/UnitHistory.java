package io.etcdagent.daemon.cluster;

import io.avaje.jsonb.Json;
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

    private static final Duration TOLD_FOR = Duration.ofHours(24);

    /** A change is not logged if the last one of its kind is more recent: etcd may keep exiting. */
    private static final Duration LOG_AGAIN = Duration.ofMinutes(1);

    /** Identifies the present boot of this machine. */
    public interface Boot {
        String id() throws IOException;
    }

    /**
     * This agent's last operation according to its journal. It shows which stops and starts were the agent's own.
     *
     * @param phase the phase that the operation was about to begin, or began last
     * @param runBefore the run of etcd that the operation was to stop; empty if it was to stop none
     */
    public record OwnOperation(
            String operation, OperationKind kind, OperationState state, Phase phase, Optional<String> runBefore) {

        /** Whether this is an explicit stop that was carried out and keeps etcd down. */
        public boolean keepsDown() {
            return state == OperationState.RUNNING && kind == OperationKind.STOP && phase == Phase.HOOK;
        }

        /** Whether the operation may be stopping or starting etcd now. */
        boolean atWork() {
            return state == OperationState.RUNNING && kind.mayHaveStoppedEtcd(phase) && !keepsDown();
        }

        /**
         * Whether the operation ended that run of etcd. An operation that was refused, cancelled or failed at the last
         * check before the stop did not: the journal already has the phase of the stop, but etcd kept running.
         */
        public boolean stopped(Optional<String> run) {
            boolean undone =
                    phase == Phase.STOP && state != OperationState.RUNNING && state != OperationState.SUCCEEDED;
            return kind.mayHaveStoppedEtcd(phase) && !undone && run.isPresent() && run.equals(runBefore);
        }

        /**
         * Whether the operation also started the first run after that one. A stop starts nothing, unless it went wrong.
         */
        boolean startedAfter(Optional<String> run) {
            return (kind != OperationKind.STOP || kind.startBegan(phase)) && stopped(run);
        }
    }

    /**
     * The newest run of etcd that was seen, whether or not it has ended.
     *
     * @param bootId the boot of the machine during which the run was seen
     * @param invocation the unit's name for the run; absent while none is known
     * @param running whether the run was still going on
     */
    @Json
    public record Run(String bootId, @Nullable String invocation, boolean running) {

        /**
         * What happened between this check and a later one without this agent's doing. If it is unclear who caused a
         * change, it counts as foreign: one report too many is better than one too few.
         *
         * <p>Many things can happen between two checks, but only the outcomes are compared. While an operation is past
         * its stop, only a reboot counts as foreign: the operation stops and starts etcd itself, perhaps more than
         * once, and reports the result. While the operation's step runs with etcd down, not even a reboot counts,
         * because the step may have caused it.
         *
         * @param ownStartAhead whether this agent was about to start etcd, outside of any operation, at this check
         * @param own this agent's last operation, read after the later check: if it were read before, a stop that the
         *     check shows could be missing
         */
        Optional<ExternalChangeKind> foreignChange(Run now, boolean ownStartAhead, Optional<OwnOperation> own) {
            if (!bootId.equals(now.bootId)) {
                boolean ours = own.filter(work -> work.atWork() && work.phase() == Phase.HOOK)
                        .isPresent();
                return !ours && (running || now.running) ? Optional.of(ExternalChangeKind.REBOOTED) : Optional.empty();
            }
            if (own.filter(OwnOperation::atWork).isPresent()) {
                return Optional.empty();
            }
            Optional<String> run = Optional.ofNullable(invocation);
            boolean same = Objects.equals(invocation, now.invocation);
            if (now.running) {
                boolean ours = ownStartAhead
                        || own.filter(work -> work.startedAfter(run)).isPresent();
                return same || ours ? Optional.empty() : Optional.of(ExternalChangeKind.RESTARTED);
            }
            boolean ours = !running || own.filter(work -> work.stopped(run)).isPresent();
            // This includes a run that began and ended between the two checks: whoever started it, this agent did not
            // end it.
            return same && ours ? Optional.empty() : Optional.of(ExternalChangeKind.STOPPED);
        }
    }

    /**
     * The file {@code runs.json}.
     *
     * @param foreign absent if there is no change left to show
     */
    @Json
    public record Stored(Run run, @Nullable ExternalChange foreign) {}

    private final StateFile<Stored> file;
    private final NodeIdentity identity;
    private final Supplier<String> member;
    private final Boot boot;
    private final Supplier<Optional<OwnOperation>> ownOperation;
    private final Time time;

    private Optional<Stored> last;
    private boolean ownStartAhead;

    /**
     * Reads what was remembered in a directory. A file that this agent cannot understand is moved aside and counts as
     * missing.
     *
     * @param known names the local member in messages
     * @param ownOperation returns this agent's newest operation; empty also if that is unknown
     */
    public UnitHistory(
            Path stateDirectory,
            NodeIdentity identity,
            MemberCache known,
            Boot boot,
            Supplier<Optional<OwnOperation>> ownOperation,
            Time time) {
        this.file = new StateFile<>(stateDirectory.resolve("runs.json"), Stored.class, "a record of etcd's runs");
        this.identity = identity;
        this.member = known::localLabel;
        this.boot = boot;
        this.ownOperation = ownOperation;
        this.time = time;
        this.last = file.read(UnitHistory::whole);
    }

    private static Stored whole(Stored stored) {
        Optional.ofNullable(stored.foreign()).ifPresent(UnitHistory::at);
        return stored;
    }

    private static Instant at(ExternalChange change) {
        return Instant.parse(change.detectedAt());
    }

    /** The newest foreign change that is still shown, as of the last check. */
    Optional<ExternalChange> foreign() {
        return last.flatMap(stored -> Optional.ofNullable(stored.foreign()));
    }

    /** Compares the unit's state with the one at the previous check. */
    public void see(UnitState state) {
        Run now = run(state).orElse(null);
        if (now == null) {
            return;
        }
        Optional<OwnOperation> own = ownOperation.get();
        Instant tooOld = time.now().minus(TOLD_FOR);
        Optional<ExternalChange> told = last.flatMap(before -> before.run().foreignChange(now, ownStartAhead, own))
                .map(this::report)
                .or(() -> foreign().filter(before -> at(before).isAfter(tooOld)));
        ownStartAhead &= !now.running();
        Stored seen = new Stored(now, told.orElse(null));
        if (!last.equals(Optional.of(seen))) {
            last = Optional.of(seen);
            file.write(seen, "may report a change twice, or its own as somebody else's");
        }
    }

    /**
     * Notes that this agent is about to start an etcd that is down, outside of any operation.
     *
     * @param down the state before the start, which may itself be a foreign change
     */
    public void aboutToStart(UnitState down) {
        see(down);
        ownStartAhead = true;
    }

    /** The run that a state shows; empty if there is nothing to compare. */
    private Optional<Run> run(UnitState state) {
        if (state.activeState() == UnitState.ActiveState.UNKNOWN) {
            return Optional.empty();
        }
        try {
            String now = boot.id();
            if (!state.isDown()) {
                return state.invocationId().map(run -> new Run(now, run, true));
            }
            // systemd forgets the invocation of a unit that is down and that nothing refers to.
            Optional<String> remembered = last.map(Stored::run)
                    .filter(before -> before.bootId().equals(now))
                    .map(Run::invocation);
            return Optional.of(
                    new Run(now, state.invocationId().or(() -> remembered).orElse(null), false));
        } catch (IOException e) {
            log.debug("The boot id cannot be read, so nothing is compared: {}", e.toString());
            return Optional.empty();
        }
    }

    private ExternalChange report(ExternalChangeKind kind) {
        String who = identity.unitName() + " of " + member.get() + " on " + identity.host();
        String message = switch (kind) {
            case REBOOTED -> who + " was stopped by a reboot of the host, not by this agent";
            case RESTARTED ->
                who + " was restarted, but not by this agent: by hand, by a package, or because etcd exited";
            case STOPPED -> who + " was stopped or exited, but not by this agent";
        };
        message += "; see: etcd-agentctl status; " + identity.manualCommands().log();
        Instant now = time.now();
        if (foreign()
                .filter(before -> before.kind() == kind && at(before).isAfter(now.minus(LOG_AGAIN)))
                .isEmpty()) {
            log.warn("{}", message);
        }
        return new ExternalChange(kind, now.truncatedTo(ChronoUnit.SECONDS).toString(), message);
    }
}
