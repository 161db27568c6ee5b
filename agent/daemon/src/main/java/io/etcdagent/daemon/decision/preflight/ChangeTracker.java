package io.etcdagent.daemon.decision.preflight;

import io.etcdagent.daemon.decision.preflight.MemberSetup.Change;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.ConfigItem;
import io.etcdagent.daemon.observation.cluster.Finding;
import io.etcdagent.daemon.observation.cluster.StateFile;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.protocol.RepairAction;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the last {@link MemberSetup} with which the local member worked, and tells what has changed since while the
 * member is unwell. Not thread-safe, and blocks on files.
 *
 * <p>Only a change that came before the trouble is a suspect. A later one is an attempt to repair it. During
 * maintenance, the operator is still editing, so the only suspect is a new location of the data: it makes intact data look lost.
 * The same holds if the last good setup would no longer pass the preflight, because a suspect is advised to be undone.
 */
public final class ChangeTracker {

    private static final Logger log = LoggerFactory.getLogger(ChangeTracker.class);

    /** How long a new setup must work. By then, the other agents have connected to the member, and published a failure. */
    static final Duration PROBATION = Duration.ofMinutes(1);

    /** How often a working setup is read. Only a certificate or a file's owner can change it without a new process. */
    private static final Duration WELL_INTERVAL = Duration.ofMinutes(5);

    private static final Duration UNWELL_INTERVAL = Duration.ofSeconds(20);

    /** How long trouble must last before later changes count as repairs. A stop for an edit takes less. */
    static final Duration ONSET = Duration.ofSeconds(10);

    /** How many changes are described. More would not fit on a screen. */
    private static final int MAX_DETAILS = 4;

    private static final String PEER_URLS = "initial-advertise-peer-urls";

    private final HostPreflight.NextStartReader reader;
    private final PendingRestartCheck pendingRestart;
    private final StateFile<MemberSetup> file;
    private final Time time;

    private Optional<MemberSetup> good;
    private Optional<MemberSetup> candidate = Optional.empty();
    private Optional<Finding> finding = Optional.empty();

    /** When the trouble begins to count as lasting. Empty while the member is well or merely stopped. */
    private Optional<Deadline> onset = Optional.empty();

    /** The changes at the onset of the trouble; empty until then. */
    private Optional<Set<ConfigItem>> suspects = Optional.empty();

    /** What was last reported in the current trouble. */
    private List<Change> reported = List.of();

    private List<Object> circumstances = List.of();
    private Deadline nextReading;

    /** Loads the last good setup from the state directory. */
    public ChangeTracker(
            HostPreflight.NextStartReader reader, PendingRestartCheck pendingRestart, Path stateDirectory, Time time) {
        this.reader = reader;
        this.pendingRestart = pendingRestart;
        this.file = MemberSetup.lastGoodFile(stateDirectory);
        this.time = time;
        // 0.3.0 also saved a setup with force-new-cluster.
        this.good = file.read(Function.identity())
                .filter(saved -> !forcesNewCluster(saved.recall(ForceNewClusterCheck.SETTING)));
        this.nextReading = time.after(Duration.ZERO);
    }

    /**
     * Returns a {@link Symptom#CHANGED} finding if the member is unwell and has a suspect change.
     *
     * @param view with the findings of all agents
     * @param inMaintenance whether an operator has had the agent stop the member
     * @param onDemand whether a caller is waiting, who may just have edited a file
     */
    public Optional<Finding> check(ClusterView view, UnitState unit, boolean inMaintenance, boolean onDemand) {
        boolean unwell = view.isLocalMemberUnwell();
        boolean stopped = inMaintenance
                || unit.activeState() == ActiveState.INACTIVE
                || unit.activeState() == ActiveState.DEACTIVATING;
        if (!unwell) {
            onset = Optional.empty();
            suspects = Optional.empty();
            reported = List.of();
        } else if (onset.isEmpty() || (stopped && suspects.isEmpty())) {
            onset = stopped ? Optional.empty() : Optional.of(time.after(ONSET));
        }
        boolean lasting = onset.filter(Deadline::isExpired).isPresent();
        List<Object> current =
                List.of(unwell, lasting, inMaintenance, unit.isInRestartLoop() ? "" : unit.invocationId());
        boolean moved = !current.equals(circumstances);
        circumstances = current;
        if (moved) {
            candidate = Optional.empty();
        }
        if (moved || nextReading.isExpired() || (unwell && onDemand)) {
            nextReading = time.after(unwell ? UNWELL_INTERVAL : WELL_INTERVAL);
            finding = Optional.empty();
            try {
                read(view, unit, unwell, lasting);
            } catch (UnitException e) {
                log.debug("Cannot read what etcd runs with: {}", e.getMessage());
            }
        }
        return finding.filter(
                change -> !inMaintenance || change.clues().items().stream().anyMatch(ConfigItem::locatesData));
    }

    private void read(ClusterView view, UnitState unit, boolean unwell, boolean lasting) throws UnitException {
        if (unwell && (good.isEmpty() || view.localMember().isEmpty())) {
            return;
        }
        NextStart nextStart = reader.read();
        if (!nextStart.unreadableFiles().isEmpty()) {
            // What cannot be read would seem to have been removed.
            return;
        }
        String salt =
                good.map(MemberSetup::salt).orElseGet(() -> time.randomUuid().toString());
        MemberSetup setup = MemberSetup.read(
                nextStart,
                nextStart
                        .runningSettings()
                        .filter(running -> nextStart.command().isEtcd())
                        .orElse(nextStart.settings()),
                view.localId().flatMap(view::status).map(MemberStatus::version).orElse(""),
                salt);
        if (!unwell) {
            if (isUntriedManifest(nextStart) || mayForceNewCluster(nextStart)) {
                return;
            }
            consider(setup, nextStart, unit);
            return;
        }
        List<Change> changes = new ArrayList<>(good.orElseThrow().findChanges(setup));
        // The unit, the binary and the other variables are known only from their files, which a running etcd may
        // predate.
        boolean pending =
                unit.mainPid() != 0 && pendingRestart.check(Optional.of(unit)).isPending();
        changes.removeIf(change -> pending && !change.item().isOfEtcd());
        if (lasting && suspects.isEmpty()) {
            suspects = Optional.of(changes.stream().map(Change::item).collect(Collectors.toSet()));
        }
        suspects.ifPresent(items -> changes.removeIf(change -> !items.contains(change.item())));
        if (!changes.isEmpty() && !canGoBack(setup, nextStart, view)) {
            changes.removeIf(change -> !change.item().locatesData());
        }
        if (!changes.isEmpty()) {
            List<ConfigItem> remaining =
                    good.orElseThrow().findChanges(MemberSetup.read(nextStart, nextStart.settings(), "", salt)).stream()
                            .map(Change::item)
                            .toList();
            boolean reverted =
                    !remaining.containsAll(changes.stream().map(Change::item).toList());
            finding = Optional.of(toFinding(view.localId().orElseThrow(), changes, reverted));
            reported = changes;
        } else if (!reported.isEmpty()
                && pending
                && good.orElseThrow().findChanges(setup).isEmpty()) {
            finding = Optional.of(toFinding(view.localId().orElseThrow(), reported, true));
        }
    }

    /**
     * Returns whether the last good setup would still pass the preflight. etcd has accepted it before, so only what can
     * have moved on is checked: the cluster version, the member list, and the TLS files.
     */
    private boolean canGoBack(MemberSetup current, NextStart nextStart, ClusterView view) {
        MemberSetup former = good.orElseThrow();
        List<ConfigItem> changed =
                former.findChanges(current).stream().map(Change::item).toList();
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

    /**
     * Returns whether the running etcd or its next start has force-new-cluster. However well it works, it is for one
     * start.
     */
    private static boolean mayForceNewCluster(NextStart nextStart) {
        return nextStart
                        .runningSettings()
                        .filter(ChangeTracker::forcesNewCluster)
                        .isPresent()
                || !ForceNewClusterCheck.check(nextStart).isEmpty();
    }

    private static boolean forcesNewCluster(EtcdSettings settings) {
        return settings.isEnabled(ForceNewClusterCheck.SETTING);
    }

    /** Saves a working setup as the last good one after its probation. The first needs none: it replaces nothing. */
    private void consider(MemberSetup current, NextStart nextStart, UnitState unit) {
        MemberSetup saved = good.orElse(null);
        // A change that awaits a restart has not been tried.
        MemberSetup tried = saved != null
                        && !saved.equals(current)
                        && pendingRestart.check(Optional.of(unit)).isPending()
                ? saved.withReloadedFilesOf(current)
                : current;
        if (tried.equals(saved)) {
            candidate = Optional.empty();
        } else if (saved == null || candidate.equals(Optional.of(tried))) {
            if (tried.equals(current)) {
                nextStart.sources().pod().ifPresent(ChangeTracker::saveManifest);
            }
            good = Optional.of(tried);
            file.write(tried, "After a restart, the agent may not know what has changed.");
        } else {
            candidate = Optional.of(tried);
            nextReading = time.after(PROBATION);
        }
    }

    /** Returns whether the kubelet cannot run the manifest or may have passed it over, even if the member works. */
    private static boolean isUntriedManifest(NextStart nextStart) {
        return nextStart.sources().pod().isPresent()
                && (!nextStart.errors().isEmpty()
                        || !nextStart.sources().pod().get().copies().isEmpty()
                        || nextStart
                                .runningSettings()
                                .filter(running -> !running.findChanges(nextStart.settings())
                                        .isEmpty())
                                .isPresent());
    }

    private static void saveManifest(NextStart.Pod pod) {
        try {
            new AtomicFile(pod.lastGood()).write(pod.text());
        } catch (IOException e) {
            log.warn("Cannot save a copy of {}: {}", pod.manifest(), e.toString());
        }
    }

    private static Finding toFinding(MemberId member, List<Change> changes, boolean reverted) {
        List<String> all = changes.stream().map(Change::description).distinct().toList();
        List<String> details = new ArrayList<>(all.subList(0, Math.min(all.size(), MAX_DETAILS)));
        if (all.size() > MAX_DETAILS) {
            details.add("There are " + (all.size() - MAX_DETAILS) + " more changes.");
        }
        return Finding.of(Symptom.CHANGED, member)
                .withAction(reverted ? RepairAction.START : RepairAction.NONE)
                .withClues(new Finding.Clues(
                        changes.stream().map(Change::item).distinct().toList(), details, Optional.empty()));
    }
}
