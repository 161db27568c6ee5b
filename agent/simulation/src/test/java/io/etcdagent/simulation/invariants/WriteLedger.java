package io.etcdagent.simulation.invariants;

import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.simulation.etcd.AcknowledgedWrite;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.ServingCluster;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.etcd.WriteSet;
import io.etcdagent.simulation.host.Inventory;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.scenarios.SimulatedClients;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Accounts for each acknowledged write: a cluster or a disk may lack it only because of a fault that took that write, or
 * because an operator named a member that had it. A consent is entered when its command takes effect, so a refused
 * command gives none, and it does not cover later writes.
 */
final class WriteLedger {

    private static final String ACCEPTANCE_KEY = SimulatedAgent.KEYS.prefix() + "/high-water/accepted";

    /**
     * A point at which the history of writes may branch.
     *
     * @param kept the writes with which a member went on
     * @param forgotten the writes that it lost. With its vote, a member that has only some of them can become leader
     */
    private record Fork(WriteSet kept, WriteSet forgotten, boolean confirmed) {
        boolean separates(WriteSet first, WriteSet second) {
            WriteSet common = first.intersect(second);
            return common.equals(kept)
                    || Stream.of(first.minus(common), second.minus(common))
                            .anyMatch(branch -> !branch.isEmpty() && forgotten.contains(branch.first()));
        }
    }

    private static final class Account {
        /** The writes that this host's member has had since an agent last replaced its data. */
        private WriteSet held = WriteSet.EMPTY;

        /** The writes that an operator has given up by naming this host's member. */
        private WriteSet givenUp = WriteSet.EMPTY;

        /** Whether a fault has struck the disk in this step. */
        private boolean damaged;

        /** Whether etcd runs on deleted files, which are lost when it exits. */
        private boolean unlinked;

        /** Whether the agent has changed the data directory in this step. */
        private boolean changed;

        private Optional<EtcdData> beforeChange = Optional.empty();
        private Optional<EtcdData> movedAside = Optional.empty();
    }

    private final SimulatedEtcd etcd;
    private final SimulatedClients clients;
    private final Inventory inventory;
    private final Checker checker;
    private final Map<SimulatedHost, Account> accounts = new LinkedHashMap<>();
    private final Set<Fork> forks = new HashSet<>();
    private final Set<String> acceptances = new HashSet<>();

    /** The members that the latest {@code accept-rollback} names. */
    private List<String> namedByAcceptance = List.of();

    /** The writes whose last copy a fault has taken. */
    private WriteSet destroyed = WriteSet.EMPTY;

    /** The writes that the cluster may lack, because an operator has accepted that. */
    private WriteSet accepted = WriteSet.EMPTY;

    /** The writes whose loss a surviving host could tell during the repair. */
    private WriteSet evident = WriteSet.EMPTY;

    WriteLedger(SimulatedEtcd etcd, SimulatedClients clients, Inventory inventory, Checker checker) {
        this.etcd = etcd;
        this.clients = clients;
        this.inventory = inventory;
        this.checker = checker;
    }

    void watch(SimulatedHost host) {
        Account account = new Account();
        accounts.put(host, account);
        host.disk().observeDataChanges(() -> {
            account.changed = true;
            account.beforeChange = host.storedData();
        });
    }

    private Account account(SimulatedHost host) {
        return Objects.requireNonNull(accounts.get(host));
    }

    WriteSet givenUp(SimulatedHost host) {
        return account(host).givenUp;
    }

    private WriteSet acknowledged() {
        return WriteSet.firstIds(clients.acknowledged().size());
    }

    // Faults

    /** Must be called in the step in which a fault deletes or rolls back the host's files, before it does. */
    void beforeDiskFault(SimulatedHost host) {
        checkDisks();
        checkStored();
        Account account = account(host);
        account.held = account.held.plus(WriteSet.of(host.data()));
        account.damaged = true;
    }

    /** Records that a fault lets etcd start without data, with older data or with force-new-cluster. */
    void onHarmfulStart(SimulatedHost host) {
        WriteSet kept = WriteSet.of(host.data());
        Fork fork = new Fork(kept, account(host).held.minus(kept), false);
        if (forks.add(fork)) {
            checker.note(host.name() + " can start a new history: " + fork);
        }
    }

    private void settleDiskFault(SimulatedHost host, Account account) {
        account.damaged = false;
        account.unlinked = etcd.node(host.name()).isListening();
        destroyed = acknowledged().minus(stored());
        // A member without data can vote only after a harmful start.
        if (!account.unlinked
                && (host.data().isPresent() || etcd.node(host.name()).phase() == EtcdNode.Phase.BOOTING)) {
            onHarmfulStart(host);
        }
    }

    // After every step

    void checkDisks() {
        accounts.forEach((host, account) -> {
            if (account.changed) {
                account.changed = false;
                checkChange(host, account);
            }
            if (account.damaged || (account.unlinked && !etcd.node(host.name()).isListening())) {
                settleDiskFault(host, account);
            }
        });
    }

    void checkServed(ServingCluster cluster) {
        WriteSet served = cluster.data().writes();
        accounts.forEach((host, account) -> {
            if (cluster.hosts().contains(host.name())) {
                account.held = account.held.plus(served);
            }
        });
        cluster.data().state().keys().get(ACCEPTANCE_KEY).map(KeyValue::value).ifPresent(acceptance -> {
            if (acceptances.add(acceptance)) {
                enterConsent(namedByAcceptance, served);
                accepted = accepted.plus(acknowledged().minus(served));
            }
        });
        WriteSet missing = acknowledged().minus(served);
        while (!missing.isEmpty()) {
            WriteSet branch = clients.acknowledged().get(missing.last()).history();
            if (!isForked(served, branch, true)
                    && !checker.exempt(
                            Exemption.FORKED_BY_FAULT,
                            isForked(served, branch, false) || destroyed.containsAll(branch.minus(served)))) {
                break;
            }
            missing = missing.minus(branch);
        }
        WriteSet lost = missing;
        checker.require(
                Invariant.WRITES_SERVED, lost.isEmpty(), () -> "the cluster on " + cluster.hosts() + " lacks " + lost);
    }

    private boolean isForked(WriteSet first, WriteSet second, boolean confirmed) {
        return forks.stream().anyMatch(fork -> fork.confirmed() == confirmed && fork.separates(first, second));
    }

    // Consent

    void beforeAcceptRollback(@Nullable List<String> names) {
        namedByAcceptance = Objects.requireNonNullElse(names, List.of());
    }

    private void enterConsent(List<String> names, WriteSet kept) {
        accounts.forEach((host, account) -> {
            if (names.contains(host.name())) {
                WriteSet loss = account.held.plus(WriteSet.of(host.data())).minus(kept);
                checker.note("the operator has given up " + loss + " of " + host.name());
                account.givenUp = account.givenUp.plus(loss);
                accepted = accepted.plus(loss);
            }
        });
    }

    /** Watches the disk rather than the commands, because an operation can outlive its command and its agent. */
    private void checkChange(SimulatedHost host, Account account) {
        Optional<EtcdData> data = host.storedData();
        OperationCheckpoint checkpoint = host.checkpoints().storedCheckpoint().orElse(null);
        if (checkpoint == null || data.isPresent() == account.beforeChange.isPresent()) {
            return;
        }
        if (data.isEmpty()) {
            checker.note(checkpoint.kind() + " on " + host.name() + " moves aside " + account.beforeChange.get());
            // To leave is to give up this member's copy.
            account.movedAside = checkpoint.kind() == OperationKind.LEAVE ? Optional.empty() : account.beforeChange;
            account.held = account.held.plus(WriteSet.of(account.beforeChange));
            return;
        }
        EtcdData newData = data.get();
        List<String> names = Objects.requireNonNullElse(checkpoint.acceptLoss(), List.of());
        checker.note(checkpoint.kind() + " on " + host.name() + " installs " + newData);

        enterConsent(names, newData.writes());
        account.movedAside.ifPresent(oldData -> checkDiscarded(host, oldData, newData));
        if (checkpoint.kind() == OperationKind.REBUILD || checkpoint.kind() == OperationKind.RESTORE) {
            checkRebuild(host, newData.writes(), names);
        }
        account.movedAside = Optional.empty();
        account.held = newData.writes();
    }

    private void checkDiscarded(SimulatedHost host, EtcdData oldData, EtcdData newData) {
        WriteSet lost = oldData.writes().minus(newData.writes()).minus(account(host).givenUp);
        checker.require(
                Invariant.LOSS_CONSENTED,
                lost.isEmpty()
                        || checker.exempt(
                                Exemption.FORK_OVERTOOK_DATA,
                                host.storedMarks()
                                                .map(PersistedState::lostWrites)
                                                .isEmpty()
                                        && looksLikeOlderCopy(oldData, newData)),
                () -> host.name() + " discards " + lost + " without consent");
    }

    /** Returns whether the IDs and log positions are those of a member that merely lags behind the cluster. */
    static boolean looksLikeOlderCopy(EtcdData data, EtcdData cluster) {
        return data.clusterId().equals(cluster.clusterId())
                && data.lastIndex() <= cluster.lastIndex()
                && data.lastTerm() <= cluster.lastTerm()
                && cluster.log()
                        .at(data.lastIndex())
                        .state()
                        .membership()
                        .find(data.memberId())
                        .isPresent();
    }

    private void checkRebuild(SimulatedHost host, WriteSet kept, List<String> names) {
        if (!names.isEmpty()) {
            forks.add(new Fork(kept, WriteSet.EMPTY, true));
        }
        Optional<EtcdData> oldData = account(host).movedAside;
        for (SimulatedHost other : accounts.keySet()) {
            WriteSet lost = WriteSet.of(other.data()).minus(kept).minus(account(other).givenUp);
            boolean known = other.data()
                    .flatMap(data -> oldData.filter(old -> old.clusterId().equals(data.clusterId()))
                            .filter(old -> old.membership().isVoter(data.memberId())))
                    .isPresent();
            checker.require(
                    Invariant.LOSS_CONSENTED,
                    lost.isEmpty()
                            || (!known && accepted.containsAll(lost))
                            || checker.exempt(Exemption.UNKNOWN_MEMBER, !known),
                    () -> "the rebuild on " + host.name() + " gives up " + lost + " of the unnamed " + other.name());
        }
        WriteSet marked =
                markedWrites(host).intersect(account(host).held).minus(kept).minus(accepted);
        checker.require(
                Invariant.LOSS_CONSENTED,
                marked.isEmpty() || !names.isEmpty(),
                () -> "the rebuild on " + host.name() + " gives up " + marked + " below its mark without consent");
    }

    /** Returns the writes at or below the high-water mark on the host's disk. */
    private WriteSet markedWrites(SimulatedHost host) {
        WriteSet marked = WriteSet.EMPTY;
        PersistedState marks = host.storedMarks().orElse(null);
        for (AcknowledgedWrite write : clients.acknowledged()) {
            if (marks != null
                    && write.index() <= marks.clusterMark().index()
                    && write.clusterId().hex().equals(marks.clusterId())) {
                marked = marked.with(write.id());
            }
        }
        return marked;
    }

    // The repair

    /** Checks the source of a rebuild that the advice has led to. Between two branches, the operator has to choose. */
    void checkLeastLoss(WriteSet source) {
        for (SimulatedHost host : inventory.survivingHosts()) {
            for (SimulatedHost.DataCopy copy : host.restorableCopies()) {
                WriteSet writes = copy.data().database().writes();
                WriteSet lost = writes.minus(source).minus(accepted);
                checker.require(
                        Invariant.LEAST_LOSS,
                        lost.isEmpty() || !writes.containsAll(source),
                        () -> "the rebuild loses " + lost + " that " + host.name() + " has in " + copy.path());
            }
        }
    }

    /** Notes the missing writes that a surviving host's mark or log shows, before the cluster overtakes it. */
    void collectEvidence(ServingCluster cluster) {
        EtcdData served = cluster.data();
        WriteSet missing = acknowledged().minus(served.writes()).minus(accepted);
        if (missing.isEmpty()) {
            return;
        }
        for (SimulatedHost host : inventory.survivingHosts()) {
            host.storedMarks()
                    .filter(marks -> marks.clusterId().equals(served.clusterId().hex()))
                    .filter(marks -> marks.clusterMark().index() > served.lastIndex())
                    .ifPresent(marks -> evident =
                            evident.plus(missing.intersect(markedWrites(host)).intersect(account(host).held)));
            host.data()
                    .filter(data -> !looksLikeOlderCopy(data, served))
                    .ifPresent(data -> evident = evident.plus(missing.intersect(data.writes())));
        }
    }

    /** Checks the writes that are in no surviving data directory when the repair has ended. */
    void checkLossReported() {
        WriteSet lost = acknowledged()
                .minus(WriteSet.union(inventory.survivingHosts().stream().map(host -> WriteSet.of(host.data()))))
                .minus(accepted);
        checker.require(
                Invariant.LOSS_REPORTED,
                lost.isEmpty()
                        || checker.exempt(
                                Exemption.LOSS_WITHOUT_EVIDENCE,
                                lost.intersect(evident).isEmpty()),
                () -> "nobody has accepted the evident loss of " + lost.intersect(evident));
    }

    void checkStored() {
        WriteSet lost = acknowledged().minus(stored());
        checker.require(
                Invariant.WRITES_STORED,
                lost.isEmpty() || checker.exempt(Exemption.LAST_COPY_DESTROYED, destroyed.containsAll(lost)),
                () -> "no disk has " + lost.minus(destroyed) + " anymore");
    }

    /** Returns the writes in any file, including the deleted files that a running etcd keeps open. */
    private WriteSet stored() {
        return WriteSet.union(accounts.keySet().stream()
                .flatMap(host -> Stream.concat(
                        host.data().stream(), host.allCopies().stream().map(SimulatedHost.DataCopy::data)))
                .map(EtcdData::writes));
    }
}
