package io.etcdagent.simulation.invariants;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.ServingCluster;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.scenarios.RepairFixture;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;

/**
 * The ordering rules of {@code MemberReplacement}, checked against the members and the disk of the host that joins.
 * Some checks retain state so that they can compare it between steps.
 */
public final class JoinPathInvariants {

    private final RepairFixture fixture;
    private final SimulatedHost host;
    private final EtcdNode unitProcess;
    private final Set<MemberId> originalMembers;
    private final Optional<MemberId> oldDataOwner;
    private final Map<MemberId, Long> lastIndexes = new HashMap<>();

    /** The member IDs with which the unit has become ready. */
    private final Set<MemberId> readyMembers = new HashSet<>();

    private Set<MemberId> knownMembers;
    private boolean oldDataReplaced;

    public JoinPathInvariants(RepairFixture fixture, SimulatedHost host) {
        this.fixture = fixture;
        this.host = host;
        unitProcess = fixture.node(host);
        originalMembers = memberIds(fixture.node(fixture.hosts.get(0)).data().orElseThrow());
        knownMembers = originalMembers;
        oldDataOwner = host.data().map(EtcdData::memberId);
    }

    public void register() {
        addInvariant("the unit never bootstraps", this::hasClusterData);
        addInvariant(
                "the unit and the staging etcd never run concurrently",
                () -> !unitProcess.isListening() || !host.programs().isStagingEtcdRunning());
        addInvariant("the old data stays in place until the new data is complete", this::isDataReplacedInOrder);
        addInvariant("a member never loses its log", this::isEveryLogKept);
        addInvariant("a member becomes a voter only after its unit has joined", this::hasEveryVoterJoined);
        addInvariant("the members change only under a disruption record", this::isEveryChangeRecorded);
    }

    /**
     * Adds an invariant that is evaluated only after a process or its data changes, since nothing else can break it.
     */
    private void addInvariant(String name, BooleanSupplier condition) {
        long[] checkedChange = {-1};
        fixture.scheduler.addInvariant(name, () -> {
            long previous = checkedChange[0];
            checkedChange[0] = fixture.etcd.changeCount();
            return previous == checkedChange[0] || condition.getAsBoolean();
        });
    }

    private static Set<MemberId> memberIds(EtcdData data) {
        return data.membership().members().stream().map(Member::id).collect(Collectors.toSet());
    }

    private boolean hasClusterData() {
        return !unitProcess.isListening()
                || unitProcess
                        .runningData()
                        .contains(fixture.clients.acknowledged().get(0));
    }

    private boolean isDataReplacedInOrder() {
        if (oldDataOwner.isEmpty()
                || oldDataReplaced
                || host.data().map(EtcdData::memberId).equals(oldDataOwner)) {
            return true;
        }
        oldDataReplaced = true;
        return host.allCopies().stream()
                .filter(copy -> copy.path().endsWith(".wal"))
                .map(SimulatedHost.DataCopy::data)
                .anyMatch(data -> !originalMembers.contains(data.memberId())
                        && data.membership()
                                .find(data.memberId())
                                .filter(Member::isStarted)
                                .isPresent());
    }

    private boolean isEveryLogKept() {
        for (EtcdNode node : fixture.etcd.network().nodes()) {
            if (node.isListening()) {
                EtcdData data = node.runningData();
                if (lastIndexes.merge(data.memberId(), data.lastIndex(), Math::max) > data.lastIndex()) {
                    return false;
                }
            }
        }
        return true;
    }

    private boolean hasEveryVoterJoined() {
        if (unitProcess.isReady()) {
            readyMembers.add(unitProcess.runningData().memberId());
        }
        return fixture.etcd.servingClusters().stream()
                .flatMap(cluster -> cluster.data().members().voters().stream())
                .filter(voter ->
                        voter.peerUrls().contains(unitProcess.settings().peerUrl()))
                .allMatch(voter -> originalMembers.contains(voter.id()) || readyMembers.contains(voter.id()));
    }

    private boolean isEveryChangeRecorded() {
        for (ServingCluster cluster : fixture.etcd.servingClusters()) {
            Set<MemberId> previous = knownMembers;
            knownMembers = memberIds(cluster.data());
            if (!knownMembers.equals(previous)
                    && cluster.data().keys(SimulatedAgent.KEYS.disruption()).isEmpty()) {
                return false;
            }
        }
        return true;
    }

    /** Returns whether the host's original data is still somewhere on its disk. */
    public boolean isOldDataPreserved() {
        return oldDataOwner.isEmpty()
                || host.allCopies().stream()
                        .anyMatch(copy -> copy.path().endsWith(".wal")
                                && copy.data().memberId().equals(oldDataOwner.get()));
    }
}
