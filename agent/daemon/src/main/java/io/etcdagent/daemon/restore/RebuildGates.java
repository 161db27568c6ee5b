package io.etcdagent.daemon.restore;

import static io.etcdagent.daemon.etcd.model.Member.labels;
import static io.etcdagent.daemon.operation.gates.Gate.hard;
import static io.etcdagent.daemon.operation.gates.Gate.soft;
import static io.etcdagent.daemon.operation.gates.GateMessages.join;
import static io.etcdagent.daemon.operation.gates.GateMessages.joinSentences;
import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.assessment.DataSource;
import io.etcdagent.daemon.cluster.probe.OtherClusterDetector;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.recover.LossGate;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** The gates for creating a new cluster from the data on this node. */
public final class RebuildGates {

    /** The gates in display order. {@link #checkLoss} follows if they pass. */
    public static final List<Gate<RebuildContext>> GATES = List.of(
            hard(GateId.UNIT_STATE, context -> StopGates.unitState(context.observation(), context.spelling())),
            hard(GateId.NO_QUORUM, RebuildGates::noQuorum),
            hard(GateId.DATA_SOURCE, context -> dataSource(context.source())),
            soft(GateId.INTACT_DATA, RebuildGates::intactData));

    private RebuildGates() {}

    /**
     * The input of the rebuild gates.
     *
     * @param otherClusters the other clusters that this node's peers serve, by endpoint
     * @param peers the other members in the member list, or else in etcd's settings, and those that only the local data has
     * @param quorum the quorum of that list or those settings. Members that only the data has may have been removed, so they
     *     must not raise it
     * @param corruption the corruption found in the source; empty if there is none or it has not been checked yet
     */
    public record RebuildContext(
            HealthObservation observation,
            Map<URI, MemberList> otherClusters,
            List<Peer> peers,
            int quorum,
            LocalState local,
            DataSource source,
            Lag lag,
            WalState wal,
            Optional<String> corruption,
            Spelling spelling) {

        /** Returns the number of committed entries that are known to be missing from the source. */
        public long lostEntries() {
            return lag.entries() + unappliedWrites();
        }

        /** Returns whether the source is a backup. The member's own data would come with its WAL. */
        boolean isFromBackup() {
            return wal instanceof WalState.NotUsed;
        }

        /** Returns whether a backup replaces the data of the only member, which then need not be stopped in advance. */
        public boolean restoresSoleMember() {
            ClusterView cluster = observation.cluster();
            return isFromBackup()
                    && cluster.localMember().isPresent()
                    && cluster.observations().size() == 1
                    && peers.stream().noneMatch(peer -> peer.liveness() == Liveness.ALIVE);
        }

        /** Returns what is known to be wrong with the source's data. */
        public Optional<String> findCorruption() {
            ClusterView cluster = observation.cluster();
            return corruption.or(() -> cluster.localMember()
                    .filter(member -> cluster.isDiverged(member) && !isFromBackup())
                    .map(member -> "it differs from that of the former majority"));
        }

        public long unappliedWrites() {
            return wal instanceof WalState.Backlog backlog ? backlog.committed() : 0;
        }

        /** Returns whether the peer has more data than the source, or is running and does not tell. */
        private boolean mayBeNewer(Peer peer) {
            return peer.isAliveButUnresponsive()
                    || peer.revision().orElse(0) > source.revision()
                    || peer.commitIndex().orElse(0) > lag.sourceIndex().orElse(0);
        }

        /**
         * Returns whether enough voters run for a quorum, although none has formed. Their logs may conflict, in which
         * case a lower index does not prove that the source has a peer's writes.
         */
        private boolean mayHaveConflictingLogs() {
            return local.aliveVoter() && runningPeers() + 1 >= quorum;
        }

        private int runningPeers() {
            return peers(peer -> peer.voter() && peer.liveness() == Liveness.ALIVE)
                    .size();
        }

        private List<Peer> peers(Predicate<Peer> filter) {
            return peers.stream().filter(filter).toList();
        }
    }

    /**
     * Another member of the old cluster.
     *
     * @param commitIndex empty if the member returned no status
     */
    public record Peer(
            String label,
            String host,
            boolean voter,
            Liveness liveness,
            OptionalLong commitIndex,
            OptionalLong revision) {

        private boolean isAliveButUnresponsive() {
            return liveness == Liveness.ALIVE && commitIndex.isEmpty();
        }

        /** Returns the state of the peer as a sentence without a final period. */
        public String describe() {
            if (commitIndex.isPresent()) {
                return label + " has index " + commitIndex.getAsLong()
                        + (revision.isPresent() ? ", revision " + revision.getAsLong() : "");
            }
            return switch (liveness) {
                case ALIVE -> label + " is running but does not report its status";
                case DEAD -> label + " is down";
                case UNKNOWN -> label + " is unreachable and may still be running";
            };
        }
    }

    /**
     * The state of the local member before the rebuild stopped it.
     *
     * @param aliveVoter whether the member was a running voter
     * @param revision the revision of its data; empty if it has no data
     */
    public record LocalState(boolean aliveVoter, OptionalLong revision) {}

    /**
     * The lag of the source behind the cluster, in Raft entries.
     *
     * @param sourceIndex the last entry in the source; empty if the source belongs to another cluster
     * @param clusterIndex the highest commit index found in the high-water marks, the members and the WAL
     */
    public record Lag(OptionalLong sourceIndex, long clusterIndex) {
        public long entries() {
            return Math.max(0, clusterIndex - sourceIndex.orElse(0));
        }
    }

    /** The writes in the local WAL that are missing from the database file. A restore reads only the database file. */
    public sealed interface WalState {

        /** The source is a backup, so the WAL is irrelevant. */
        record NotUsed() implements WalState {}

        /** The number of committed writes that are only in the WAL. etcd applies them when it starts. */
        record Backlog(long committed) implements WalState {}

        record Unreadable(String reason) implements WalState {}
    }

    /** Passes if neither this cluster nor a rebuilt successor is serving, and the other running voters cannot form a quorum. */
    private static GateResult noQuorum(RebuildContext context) {
        ClusterView cluster = context.observation().cluster();
        if (!context.otherClusters().isEmpty()) {
            return fail(
                    "The peers of this node serve another cluster: "
                            + OtherClusterDetector.describe(context.otherClusters()) + ".",
                    "To discard that cluster, first stop etcd on its hosts. If it is unrelated, remove them from ETCD_INITIAL_CLUSTER and restart etcd-agent.");
        }
        if (context.restoresSoleMember()) {
            return pass("The cluster has no other member, and is down from the stop of this one until its start.");
        }
        GateResult result = noQuorum(
                cluster,
                context.runningPeers(),
                context.local().aliveVoter() && mayServe(cluster, cluster.localMember()),
                context.quorum());
        // Nobody must be told to stop a working cluster for a backup that cannot be restored.
        return context.isFromBackup() && !result.passed() && !context.source().isReadable()
                ? result.withCause(GateId.DATA_SOURCE)
                : result;
    }

    /** Evaluates the no-quorum gate for the host of a member, or for one without a member, on a health check alone. */
    public static GateView previewNoQuorum(ClusterView cluster, Optional<Member> source) {
        List<Member> running = cluster.members().stream()
                .flatMap(list -> list.voters().stream())
                .filter(voter -> cluster.liveness(voter) == Liveness.ALIVE)
                .toList();
        boolean sourceRuns = source.filter(running::contains).isPresent();
        int quorum = cluster.members().map(MemberList::quorum).orElse(1);
        return noQuorum(cluster, running.size() - (sourceRuns ? 1 : 0), sourceRuns && mayServe(cluster, source), quorum)
                .toView(GateId.NO_QUORUM);
    }

    /** Reads also fail on an overloaded cluster, whose members then still follow a leader. */
    private static boolean mayServe(ClusterView cluster, Optional<Member> member) {
        return cluster.quorum() == Quorum.UNKNOWN
                || member.flatMap(entry -> cluster.observation(entry.id()))
                        .filter(MemberObservation::isReady)
                        .isPresent();
    }

    /** Passes if no quorum serves or runs. The rebuild stops the local etcd, so that counts only if it may serve. */
    private static GateResult noQuorum(ClusterView cluster, long runningPeers, boolean localVoterMayServe, int quorum) {
        if (cluster.quorum() == Quorum.SERVING) {
            return fail(
                    "The cluster has a quorum: linearizable reads succeed on " + labels(cluster.servingVoters()) + ".",
                    "To restore the whole cluster from a backup, list all hosts in --host, or first stop etcd on them.");
        }
        long runningVoters = runningPeers + (localVoterMayServe ? 1 : 0);
        if (runningVoters >= quorum) {
            return fail(
                    runningVoters + " voters are running, and the quorum is " + quorum
                            + ". They may be serving clients even though reads by this agent fail.",
                    "To rebuild anyway, first stop etcd on their hosts.");
        }
        return pass((cluster.quorum() == Quorum.LOST ? "The cluster has no quorum" : "This host reaches no quorum")
                + " (other voters: " + runningPeers + " running, " + quorum + " required).");
    }

    /**
     * Evaluates the gates of a stop for a rebuild on another host. A member that is not serving gives up only its own
     * data. One that may be serving gives up the quorum, and with it the data of all members.
     */
    public static List<GateView> checkStop(HealthObservation observation, String localName, OperationRequest request) {
        ClusterView cluster = observation.cluster();
        boolean down = observation.unitMatches(UnitState::isDown) || observation.isInRestartLoop();
        if (down
                || (cluster.quorum() != Quorum.SERVING
                        && cluster.clusterMismatch().isEmpty()
                        && !mayServe(cluster, cluster.localMember()))) {
            return List.of(
                    GateView.pass(GateId.NO_QUORUM, "No quorum depends on this member."),
                    LossGate.check(List.of(localName), "The rebuild replaces this member's data.", request));
        }
        if (request.backup() == null) {
            return List.of(GateView.fail(GateId.NO_QUORUM, "This member may be serving clients.")
                    .withRemedy("A working cluster is given up only to restore a backup."));
        }
        List<String> members = Stream.concat(
                        Stream.of(localName),
                        cluster.observations().stream()
                                .map(MemberObservation::member)
                                .filter(Member::isStarted)
                                .map(Member::name))
                .toList();
        return List.of(
                LossGate.check(members, "The cluster loses its quorum, and all writes since the backup.", request));
    }

    private static GateResult dataSource(DataSource source) {
        if (source.error().isEmpty()) {
            return pass("The new cluster will be created from " + source.description() + ".");
        }
        // Data that is only blocked may be the best copy, so no other source is suggested for it.
        return source.condition() == SourceCondition.MISSING || source.condition() == SourceCondition.CORRUPT
                ? fail(source.error().get(), "Use another backup, or the data of another host.")
                : fail(source.error().get(), NextStep.manual("Repair that, and repeat the command"));
    }

    /** Passes unless the data is corrupt. The gate is soft because a partly corrupt copy may be the only one left. */
    private static GateResult intactData(RebuildContext context) {
        Optional<String> corruption = context.findCorruption();
        if (corruption.isPresent()) {
            return fail(
                            "The data is corrupt: " + corruption.get() + ".",
                            "Use another backup, or run the rebuild on another host. Override this gate only if there is no better copy.")
                    .withRetry(RetryOption.override(GateId.INTACT_DATA));
        }
        if (!context.source().isReadable()) {
            return GateResult.skip("There is no data to check (see data-source).");
        }
        return pass(
                context.isFromBackup()
                        ? "No corruption was found in the backup."
                        : "No corruption found so far. The data is checked after etcd stops.");
    }

    /**
     * Passes if the request names every member that may have writes that the source lacks. That includes each voter
     * that does not respond, whatever the local data shows: a leader acknowledges a write before its followers learn
     * that it is committed. If there is no such member, the local one must be named, so that no rebuild is unconfirmed.
     */
    public static GateView checkLoss(RebuildContext context, String localName, OperationRequest request) {
        List<String> members = new ArrayList<>();
        List<String> findings = new ArrayList<>();
        findings.add(BackupName.describeLoss(
                request, context.source().revision(), context.observation().observedAt()));
        Lag lag = context.lag();
        if (lag.entries() > 0) {
            findings.add("At least " + lag.entries() + " committed entries are missing"
                    + (lag.sourceIndex().isPresent()
                            ? ""
                            : ": the source is from another cluster or from before a rebuild"));
        }
        for (Peer peer : context.peers()) {
            if (context.mayBeNewer(peer) || (peer.voter() && peer.commitIndex().isEmpty())) {
                members.add(peer.host());
                findings.add(peer.describe());
            } else if (peer.voter() && peer.commitIndex().isPresent() && context.mayHaveConflictingLogs()) {
                members.add(peer.host());
                findings.add(peer.describe() + ", but its writes may differ");
            }
        }
        Optional<String> localLoss = findLocalLoss(context);
        localLoss.ifPresent(findings::add);
        if (localLoss.isPresent() || members.isEmpty()) {
            members.add(localName);
        }
        GateView gate = LossGate.check(members, joinSentences(findings), request);
        return gate.passed() ? gate : withAlternative(gate, context);
    }

    private static Optional<String> findLocalLoss(RebuildContext context) {
        if (context.wal() instanceof WalState.Unreadable unreadable) {
            return Optional.of("The local WAL may have later writes, but cannot be read: " + unreadable.reason());
        }
        if (context.unappliedWrites() > 0) {
            return Optional.of("Committed writes that are only in the local WAL: " + context.unappliedWrites());
        }
        long revision = context.local().revision().orElse(0);
        if (revision > context.source().revision()) {
            return Optional.of("The local member's data has revision " + revision);
        }
        return context.isFromBackup()
                ? Optional.of("The backup replaces any data of the local member")
                : Optional.empty();
    }

    /** Adds the way to lose less, if there may be one. */
    private static GateView withAlternative(GateView gate, RebuildContext context) {
        // etcd applies its WAL even without a quorum, but a start does not help if the last one has failed.
        boolean mayStart = !context.local().aliveVoter()
                && context.observation().unitMatches(unit -> unit.isDown() && unit.result() != ServiceResult.EXIT_CODE);
        if (context.unappliedWrites() > 0 && mayStart) {
            return gate.withNext(List.of(context.spelling()
                    .here("To keep the writes in the WAL, start etcd before you retry", Control.START)));
        }
        // A log can be longer without more writes, after elections or a restore.
        List<Peer> newerPeers = context.peers(peer -> context.mayBeNewer(peer)
                && peer.revision().orElse(Long.MAX_VALUE) >= context.source().revision());
        if (!newerPeers.isEmpty()) {
            return gate.withRemedy("A rebuild may lose less on: " + join(newerPeers, Peer::host) + ".");
        }
        return context.peers().isEmpty()
                ? gate
                : gate.withRemedy("Give up only members that are permanently lost. If they are running behind a"
                        + " network fault or come back, two clusters will accept writes.");
    }
}
