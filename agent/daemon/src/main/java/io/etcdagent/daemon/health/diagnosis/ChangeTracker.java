package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail.Suspicion;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.HostPreflight;
import io.etcdagent.daemon.operation.preflight.MemberSetup;
import io.etcdagent.daemon.operation.preflight.MemberSetup.Change;
import io.etcdagent.daemon.operation.preflight.PendingRestartCheck;
import io.etcdagent.protocol.RepairAction;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells how the setup of an unwell member differs from the {@link LastGoodSetup}. Not thread-safe, and blocks on files.
 *
 * <p>A change is reported whenever it was made, and {@link Suspicion} tells the planner what speaks against
 * undoing it. During maintenance, the operator is still editing, so only a new location of the data is reported: it
 * makes intact data look lost.
 */
public final class ChangeTracker {

    private static final Logger log = LoggerFactory.getLogger(ChangeTracker.class);

    /**
     * How long a new setup must work. By then, the other agents have connected to the member, and published a failure.
     */
    static final Duration PROBATION = Duration.ofMinutes(1);

    /** How often a working setup is read. Only a certificate or a file's owner can change it without a new process. */
    private static final Duration WELL_INTERVAL = Duration.ofMinutes(5);

    private static final Duration UNWELL_INTERVAL = Duration.ofSeconds(20);

    /** How long an incident must last before a later change may be a repair. A stop for an edit takes less. */
    static final Duration ONSET = Duration.ofSeconds(10);

    private static final String PEER_URLS = "initial-advertise-peer-urls";

    /** The state of the member. A reading is outdated when it changes. */
    private record Situation(boolean unwell, boolean lasting, boolean inMaintenance, Optional<String> invocation) {}

    /**
     * The result of reading the setup.
     *
     * @param candidate the setup of a working member that is on probation until the expiry
     * @param finding the changes of an unwell member
     */
    private record Reading(
            Situation situation, Deadline expiry, Optional<MemberSetup> candidate, Optional<Finding> finding) {}

    /**
     * A period in which the member is unwell, and not merely stopped.
     *
     * @param suspicion that of all changes in this period; empty until the first change or the onset, whichever is
     * first
     */
    private record Incident(Deadline onset, Optional<Suspicion> suspicion) {
        Incident afterReading(boolean changed) {
            if (suspicion.isPresent() || (!changed && !onset.isExpired())) {
                return this;
            }
            return new Incident(onset, Optional.of(changed ? Suspicion.SUSPECT : Suspicion.POSSIBLE_REPAIR));
        }
    }

    private final HostPreflight.NextStartReader reader;
    private final PendingRestartCheck pendingRestart;
    private final LastGoodSetup lastGood;
    private final Time time;

    private Optional<Incident> incident = Optional.empty();
    private Optional<Reading> lastReading = Optional.empty();

    /** Loads the last good setup from the state directory. */
    public ChangeTracker(
            HostPreflight.NextStartReader reader, PendingRestartCheck pendingRestart, Path stateDirectory, Time time) {
        this.reader = reader;
        this.pendingRestart = pendingRestart;
        this.lastGood = new LastGoodSetup(pendingRestart, stateDirectory);
        this.time = time;
    }

    /**
     * Returns a {@link Symptom#CHANGED} finding if the member is unwell and its setup has changed.
     *
     * @param health with the unit's state, and the findings of all agents
     * @param inMaintenance whether an operator has had the agent stop the member
     * @param onDemand whether a caller is waiting, who may just have edited a file
     */
    public Optional<Finding> check(HealthCheck health, boolean inMaintenance, boolean onDemand) {
        HealthObservation observation = health.observation();
        ClusterView view = observation.cluster();
        UnitState unit = observation.unit().orElseThrow();
        boolean unwell = isUnwell(health.findings(), unit);
        boolean stopped = inMaintenance
                || unit.activeState() == ActiveState.INACTIVE
                || unit.activeState() == ActiveState.DEACTIVATING;
        if (!unwell || (stopped && incident.flatMap(Incident::suspicion).isEmpty())) {
            incident = Optional.empty();
        } else if (incident.isEmpty()) {
            incident = Optional.of(new Incident(time.after(ONSET), Optional.empty()));
        }
        if (!unwell && unit.isAwaitingReadiness()) {
            // The setup has not worked yet: systemd stops even a serving etcd if its start times out.
            lastReading = Optional.empty();
            return Optional.empty();
        }
        Situation situation = new Situation(
                unwell,
                incident.isPresent() && incident.get().onset().isExpired(),
                inMaintenance,
                observation.isInRestartLoop() ? Optional.empty() : unit.invocationId());
        Optional<Reading> valid = lastReading.filter(last -> last.situation().equals(situation));
        if (valid.isEmpty() || valid.get().expiry().isExpired() || (unwell && onDemand)) {
            lastReading = Optional.of(read(situation, valid.flatMap(Reading::candidate), view, unit));
        }
        return lastReading.flatMap(Reading::finding).filter(change -> !inMaintenance || change.movesData());
    }

    /**
     * Returns whether the member fails, is bound to because its start cannot complete, or serves after a loss of
     * writes.
     */
    public static boolean isUnwell(Findings findings, UnitState unit) {
        return findings.isLocalMemberUnwell()
                || unit.isAwaitingFork()
                || findings.view().dataLoss().cluster().isPresent();
    }

    private Reading read(Situation situation, Optional<MemberSetup> proven, ClusterView view, UnitState unit) {
        if (situation.unwell()) {
            Optional<Finding> finding =
                    lastGood.get().isEmpty() || view.localMember().isEmpty()
                            ? Optional.empty()
                            : readNextStart().flatMap(nextStart -> compare(nextStart, view, unit));
            incident = incident.map(period -> period.afterReading(finding.isPresent()));
            return new Reading(situation, time.after(UNWELL_INTERVAL), Optional.empty(), finding);
        }
        Optional<MemberSetup> candidate = readNextStart()
                .flatMap(nextStart -> lastGood.offer(readSetup(nextStart, view), proven, nextStart, unit));
        return new Reading(
                situation, time.after(candidate.isPresent() ? PROBATION : WELL_INTERVAL), candidate, Optional.empty());
    }

    /** Returns empty unless all files are readable. What cannot be read would seem to have been removed. */
    private Optional<NextStart> readNextStart() {
        try {
            return Optional.of(reader.read())
                    .filter(nextStart -> nextStart.unreadableFiles().isEmpty());
        } catch (UnitException e) {
            log.debug("Cannot read what etcd runs with: {}", e.getMessage());
            return Optional.empty();
        }
    }

    /** Returns the setup of the running etcd, or else of its next start. */
    private MemberSetup readSetup(NextStart nextStart, ClusterView view) {
        return MemberSetup.read(
                nextStart,
                nextStart
                        .runningSettings()
                        .filter(running -> nextStart.command().isEtcd())
                        .orElse(nextStart.settings()),
                view.localStatus().map(MemberStatus::version).orElse(""),
                lastGood.get()
                        .map(MemberSetup::salt)
                        .orElseGet(() -> time.randomUuid().toString()));
    }

    /** Returns the changes. The finding has the action START if one was undone, but etcd still runs with it. */
    private Optional<Finding> compare(NextStart nextStart, ClusterView view, UnitState unit) {
        MemberSetup good = lastGood.get().orElseThrow();
        if (nextStart.usesHostCommand()
                && good.hasProgram(nextStart.wrapperProgram().orElseThrow())) {
            // That setup predates the host command, whose binary and flags would pass for changes of etcd's own.
            return Optional.empty();
        }
        MemberSetup setup = readSetup(nextStart, view);
        List<Change> changes = new ArrayList<>(good.findChanges(setup));
        List<ConfigItem> allChanged = items(changes);
        if (unit.mainPid() != 0 && pendingRestart.check(Optional.of(unit)).isPending()) {
            // The unit, the binary and the other variables are known only from their files, which this etcd predates.
            // The last reading tells which of their changes it runs with.
            Optional<Finding> last = lastReading.flatMap(Reading::finding);
            if (changes.isEmpty()) {
                return last.map(finding -> finding.withAction(RepairAction.START));
            }
            List<ConfigItem> applied =
                    last.map(finding -> finding.clues().items()).orElse(List.of());
            changes.removeIf(change -> !change.item().isOfEtcd() && !applied.contains(change.item()));
        }
        if (changes.isEmpty()) {
            return Optional.empty();
        }
        Suspicion suspicion = incident.flatMap(Incident::suspicion).orElse(Suspicion.SUSPECT);
        if (!canGoBack(good, setup, allChanged, nextStart, view)) {
            // A move of the data can be undone by itself, and must be before that data is given up as lost.
            if (items(changes).stream().anyMatch(ConfigItem::locatesData)) {
                changes.removeIf(change -> !change.item().locatesData());
            } else {
                suspicion = Suspicion.IRREVERSIBLE;
            }
        }
        MemberSetup next = MemberSetup.read(nextStart, nextStart.settings(), "", good.salt());
        List<Optional<String>> undo =
                changes.stream().map(Change::undo).distinct().toList();
        boolean undone = !items(good.findChanges(next)).containsAll(items(changes));
        return Optional.of(Finding.of(Symptom.CHANGED, view.localId().orElseThrow(), suspicion)
                .withAction(undone ? RepairAction.START : RepairAction.NONE)
                .withClues(new Finding.Clues(
                        items(changes),
                        Change.describe(changes),
                        Optional.empty(),
                        undo.size() == 1 ? undo.get(0) : Optional.empty())));
    }

    /**
     * Returns whether the last good setup would still pass the preflight. etcd has accepted it before, so only what can
     * have moved on is checked: the cluster version, the member list, and the TLS files.
     */
    private boolean canGoBack(
            MemberSetup former, MemberSetup current, List<ConfigItem> changed, NextStart nextStart, ClusterView view) {
        if ((changed.contains(ConfigItem.BINARY) || changed.contains(ConfigItem.IMAGE))
                && !HostPreflight.isKnownToFitCluster(former.etcdVersion(), nextStart, view)) {
            return false;
        }
        if (changed.contains(ConfigItem.setting(PEER_URLS))
                && PeerUrlChange.find(view.localMember().orElseThrow(), former.recall(PEER_URLS))
                        .filter(change -> !change.isPossibleAlias())
                        .isPresent()) {
            return false;
        }
        return !former.hasObsoleteFile(current, time.now());
    }

    private static List<ConfigItem> items(List<Change> changes) {
        return changes.stream().map(Change::item).distinct().toList();
    }
}
