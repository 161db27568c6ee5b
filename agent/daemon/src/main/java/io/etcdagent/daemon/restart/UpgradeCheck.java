package io.etcdagent.daemon.restart;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.DataCheck;
import io.etcdagent.daemon.operation.preflight.HostPreflight;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.wal.V2Data;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks whether another version of etcd would start with this host's settings and data. That version is not installed
 * yet, so {@code EtcdValidator} cannot run it. Thread-safe.
 */
public final class UpgradeCheck {

    private static final Logger log = LoggerFactory.getLogger(UpgradeCheck.class);

    /** The first version that has no v2 API, and that takes the member list from the database file. */
    private static final EtcdVersion FIRST_WITHOUT_V2 = new EtcdVersion(3, 6, 0);

    private static final Duration WAL_READ_TIMEOUT = Duration.ofSeconds(20);

    private static final String FORCE_SNAPSHOT =
            "make every member take a snapshot: set snapshot-count (ETCD_SNAPSHOT_COUNT) to 1, restart the members,"
                    + " revert the setting, and restart them again.";

    private final HostPreflight.NextStartReader reader;
    private final Supplier<Optional<EtcdSettings>> currentSettings;
    private final Time time;

    /**
     * Creates the check without performing any I/O.
     *
     * @param currentSettings supplies the settings of the running etcd, which are used to locate its data
     */
    public UpgradeCheck(
            HostPreflight.NextStartReader reader, Supplier<Optional<EtcdSettings>> currentSettings, Time time) {
        this.reader = reader;
        this.currentSettings = currentSettings;
        this.time = time;
    }

    /** Returns the cluster version in the local database file, or empty if it cannot be read. */
    public Optional<EtcdVersion> clusterVersion() {
        return currentSettings.get().flatMap(DataCheck::storedClusterVersion);
    }

    /**
     * Returns a failed gate for each finding. May block for several seconds, because it reads the WAL.
     *
     * @param cluster a fresh observation
     */
    public List<GateView> check(EtcdVersion target, ClusterView cluster) {
        EtcdVersion current = cluster.localStatus()
                .flatMap(status -> EtcdVersion.parse(status.version()))
                .orElse(null);
        EtcdSettings settings = currentSettings.get().orElse(null);
        if (current == null || settings == null || clusterVersion().isEmpty()) {
            return List.of(notChecked("etcd is not responding, or its database file is unreadable"));
        }
        if (!current.isOlderThan(target.withoutPatch())) {
            return List.of();
        }
        List<GateView> failures = new ArrayList<>();
        try {
            NextStart next = reader.read();
            failures.addAll(checkSettings(next, target));
            if (current.isOlderThan(FIRST_WITHOUT_V2) && !target.isOlderThan(FIRST_WITHOUT_V2)) {
                failures.addAll(checkV2Data(settings));
                failures.addAll(checkStoredMembers(settings, cluster));
            } else if (next.isComplete()) {
                HostPreflight.checkV2Api(next, target, cluster, time.after(WAL_READ_TIMEOUT))
                        .ifPresent(finding -> failures.add(v2Failure(finding.message(), finding.remedy() + ".")));
            }
        } catch (UnitException | IOException | CorruptionException e) {
            log.debug("Cannot check this host for an upgrade", e);
            failures.add(notChecked(String.valueOf(e.getMessage())));
        }
        return failures;
    }

    private static GateView notChecked(String reason) {
        return GateView.fail(GateId.UPGRADE_CHECKED, "Cannot complete the check: " + reason + ".")
                .withRemedy("Retry.")
                .withNext(List.of(NextStep.here("If the error persists", ControlAgent.CHECK_CONFIG)));
    }

    private static List<GateView> checkSettings(NextStart next, EtcdVersion target) {
        if (!next.isComplete()) {
            // Only the running process shows what a wrapper passes to etcd.
            return next.runningSettings()
                    .map(running -> RemovedSettings.check(running, name -> true, target).stream()
                            .map(gate -> gate.withRemedy(gate.remedy() + " Then restart the member."))
                            .toList())
                    .orElseGet(() -> List.of(notChecked("etcd's settings are not visible to the agent")));
        }
        Predicate<String> isFlag = next.command().flags()::containsKey;
        if (next.configFile().isEmpty()) {
            return RemovedSettings.check(next.settings(), isFlag, target);
        }
        // With a config file, etcd ignores command-line flags but still parses them.
        EtcdSettings flags = EtcdSettings.of(
                next.command().flags(), next.command().origin(), next.settings().workingDirectory());
        return Stream.concat(
                        RemovedSettings.check(flags, isFlag, target).stream(),
                        RemovedSettings.check(next.settings(), name -> false, target).stream())
                .toList();
    }

    private List<GateView> checkV2Data(EtcdSettings settings) throws IOException {
        V2Data data = DataCheck.readV2Data(settings, time.after(WAL_READ_TIMEOUT));
        List<GateView> failures = new ArrayList<>();
        if (data.hasKeys()) {
            failures.add(v2Failure(
                    "The v2 store has keys, users or roles, which prevent etcd 3.6 from starting.",
                    "Move them to the v3 API, and delete them and their directories (ETCDCTL_API=2 etcdctl rm --recursive). Then turn the v2 API off and "
                            + FORCE_SNAPSHOT));
        } else if (data.hasRequests()) {
            failures.add(v2Failure(
                    "The WAL has v2 requests, which cause etcd 3.6 to panic. etcd 3.4 also logs one for each request to /health.",
                    "If there are v2 keys, move them to the v3 API and delete them. With the v2 API off, "
                            + FORCE_SNAPSHOT));
        }
        if (settings.isEnabled("enable-v2")) {
            failures.add(v2Failure(
                    "The running etcd serves the v2 API, so one request could crash all upgraded members.",
                    "Once all v2 keys are deleted, remove enable-v2 (ETCD_ENABLE_V2) and restart the members."));
        }
        return failures;
    }

    private static GateView v2Failure(String evidence, String remedy) {
        return GateView.fail(GateId.NO_V2_DATA, evidence).withRemedy(remedy);
    }

    private static List<GateView> checkStoredMembers(EtcdSettings settings, ClusterView cluster)
            throws IOException, CorruptionException {
        List<StoredMember> stored = MvccStore.read(settings.databaseFile(), MvccStore::members)
                .value()
                .members();
        return compareMembers(stored, cluster.allMembers());
    }

    /**
     * Compares the stored members with the live ones. Up to etcd 3.5, the member list comes from the v2 store, so
     * errors in the database file go unnoticed. A member's entry is rewritten when it starts, but only on the members
     * that already run a fixed release. Upgrading to that release is therefore not enough, and the members must be
     * restarted again.
     */
    static List<GateView> compareMembers(List<StoredMember> stored, List<Member> live) {
        Map<String, StoredMember> remaining = new TreeMap<>();
        stored.forEach(member -> remaining.put(member.id(), member));
        List<String> differences = new ArrayList<>();
        for (Member member : live) {
            StoredMember entry = remaining.remove(member.id().hex());
            if (entry == null) {
                differences.add(member.label() + " is missing");
            } else if (entry.learner() != member.learner()) {
                differences.add(member.label() + (entry.learner() ? " is a learner" : " is a voter"));
            }
        }
        remaining.keySet().forEach(id -> differences.add("the removed member " + id + " is present"));
        return differences.isEmpty()
                ? List.of()
                : List.of(
                        GateView.fail(
                                        GateId.STORED_MEMBERS,
                                        "etcd 3.6 would use the member list in the database file, in which "
                                                + String.join(", ", differences) + ".")
                                .withRemedy(
                                        "If that remains once all members run the latest release of etcd 3.5, restart them again."));
    }
}
