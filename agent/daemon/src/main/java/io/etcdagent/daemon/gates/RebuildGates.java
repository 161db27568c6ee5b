package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.hard;
import static io.etcdagent.daemon.gates.Gate.soft;
import static io.etcdagent.daemon.gates.GateMessages.join;
import static io.etcdagent.daemon.gates.GateMessages.joinSentences;
import static io.etcdagent.daemon.gates.GateMessages.labels;
import static io.etcdagent.daemon.gates.GateResult.fail;
import static io.etcdagent.daemon.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.MemberAdvice;
import io.etcdagent.daemon.cluster.OtherClusterDetector;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.NextStep.Scope;
import io.etcdagent.protocol.ShellWords;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;

/** The gates for creating a new cluster from the data on this node. */
public final class RebuildGates {

    /** The gates in display order. */
    public static final List<Gate<RebuildContext>> GATES = List.of(
            hard(GateId.UNIT_STATE, context -> StopGates.unitState(context.observation(), context.manualCommands())),
            hard(GateId.NO_QUORUM, RebuildGates::noQuorum),
            soft(GateId.MEMBERS_LOST, RebuildGates::membersLost),
            hard(GateId.DATA_SOURCE, context -> dataSource(context.source())),
            soft(GateId.INTACT_DATA, RebuildGates::intactData),
            soft(GateId.WAL_APPLIED, RebuildGates::walApplied),
            soft(GateId.LATEST_DATA, RebuildGates::latestData),
            hard(GateId.CONFIRMED, context -> confirmed(context.confirmation())));

    /** The gates whose override accepts a loss of writes. */
    public static final Set<GateId> WRITE_LOSS_GATES =
            Set.of(GateId.MEMBERS_LOST, GateId.LATEST_DATA, GateId.WAL_APPLIED);

    private RebuildGates() {}

    /**
     * The input of the rebuild gates.
     *
     * @param otherClusters the other clusters that this node's peers serve, by endpoint
     * @param peers the other members, taken from etcd's settings if no member list is available
     * @param corruption the corruption found in the source; empty if there is none or it has not been checked yet
     */
    public record RebuildContext(
            HealthObservation observation,
            Map<URI, MemberList> otherClusters,
            List<Peer> peers,
            LocalState local,
            DataSource source,
            Lag lag,
            WalState wal,
            Optional<String> corruption,
            Confirmation confirmation,
            ManualCommands manualCommands) {

        private List<Peer> peers(Predicate<Peer> filter) {
            return peers.stream().filter(filter).toList();
        }

        /**
         * Returns the IDs of the members that are in the local data but not in the agent's member list, which can be up
         * to 30 seconds older than the data. Data that lags behind the cluster is ignored, because its members may have
         * been removed.
         */
        private List<String> findUnlistedMembers() {
            MemberList list = observation.cluster().members().orElse(null);
            if (list == null || wal instanceof WalState.NotUsed || lag.entries() > 0) {
                return List.of();
            }
            return source.memberIds().stream()
                    .filter(id -> list.members().stream()
                            .noneMatch(member -> member.id().hex().equals(id)))
                    .sorted()
                    .toList();
        }

        /** Returns whether the local voter counts as running, but is still starting or was stopped by the rebuild. */
        private boolean isLocalVoterNotReady() {
            return local.aliveVoter()
                    && observation
                            .unit()
                            .filter(unit -> unit.isAwaitingReadiness() || unit.isDown())
                            .isPresent();
        }

        private int quorum() {
            return observation.cluster().members().map(MemberList::quorum).orElse((peers.size() + 1) / 2 + 1);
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
     * The database file from which the new cluster is created.
     *
     * @param description the file and its revision, for messages
     * @param index the consistent index
     * @param memberIds the hexadecimal IDs of the members stored in the file
     * @param error a sentence that explains why the file is unusable; empty if it is usable
     * @param latestBackup the name of the latest local backup, which is suggested instead of an unreadable file
     */
    public record DataSource(
            String description,
            long revision,
            long index,
            Set<String> memberIds,
            Optional<String> error,
            Optional<String> latestBackup) {

        public static DataSource unreadable(String reason, Optional<String> latestBackup) {
            return new DataSource("no data", 0, 0, Set.of(), Optional.of(reason), latestBackup);
        }

        public boolean isReadable() {
            // Even an empty store has revision 1.
            return revision > 0;
        }
    }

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

        /**
         * The number of writes that are only in the WAL.
         *
         * @param committed the committed writes, which etcd applies when it starts
         * @param uncommitted the uncommitted writes, which cannot be applied without a quorum
         */
        record Backlog(long committed, long uncommitted) implements WalState {}

        record Unreadable(String reason) implements WalState {}
    }

    /**
     * The cluster token or ID with which the operator confirms the rebuild.
     *
     * @param providedName the name in the request; may be empty only in a dry run
     */
    public record Confirmation(String expectedName, Optional<String> providedName, boolean dryRun) {}

    /**
     * Passes if neither this cluster nor a rebuilt successor is serving, and the running voters cannot form a quorum.
     */
    private static GateResult noQuorum(RebuildContext context) {
        ClusterView cluster = context.observation().cluster();
        String unit = context.manualCommands().unit();
        if (cluster.clusterMismatch().isPresent()) {
            ClusterMismatch mismatch = cluster.clusterMismatch().get();
            return fail(mismatch.describe(), mismatch.nextSteps(unit));
        }
        if (!context.otherClusters().isEmpty()) {
            // A recovery needs a member list to recognize the rebuilt cluster.
            String joinCommand = cluster.members().isPresent()
                    ? OtherClusterDetector.JOIN_COMMAND
                    : MemberAdvice.joinCommand(
                            context.otherClusters().values().iterator().next().voters());
            return fail(
                    "The peers of this node serve another cluster: "
                            + OtherClusterDetector.describe(context.otherClusters()) + ".",
                    "If that cluster is unrelated, remove its hosts from ETCD_INITIAL_CLUSTER and restart etcd-agent.",
                    new NextStep("If it is the rebuilt cluster, join it", joinCommand));
        }
        List<Peer> runningPeers = context.peers(peer -> peer.liveness() == Liveness.ALIVE);
        String stopCommand = "systemctl stop " + ShellWords.quote(unit);
        NextStep stop = NextStep.run(stopCommand).optional();
        if (!runningPeers.isEmpty()) {
            stop = stop.on(runningPeers.stream().map(Peer::host).toList());
        }
        List<Member> servingVoters = cluster.servingVoters();
        if (!servingVoters.isEmpty()) {
            return fail(
                    "The cluster has a quorum: linearizable reads succeed on " + labels(servingVoters) + ".",
                    new NextStep("To replace only this member", "etcd-agentctl recover").optional(),
                    stop.withPurpose("Before restoring the whole cluster from a backup"));
        }
        long runningVoters = runningPeers.stream().filter(Peer::voter).count()
                + (context.local().aliveVoter() ? 1 : 0);
        if (runningVoters >= context.quorum()) {
            String evidence = runningVoters + " voters are running, and the quorum is " + context.quorum()
                    + ". They may be serving clients even though reads by this agent fail.";
            NextStep diagnose = new NextStep(
                    "To find out why reads fail (certificates, authentication, slow disk)", "etcd-agentctl diagnose");
            String purpose = "To stop etcd and rebuild anyway";
            // etcd reports readiness once it is part of a quorum, so a quorum that needs a starting member is unlikely
            // to be serving. A peer that exits whenever the local member rejects it is running only after the stop.
            if (runningVoters == context.quorum() && context.isLocalVoterNotReady()) {
                return fail(
                        evidence,
                        diagnose,
                        new NextStep(purpose, stopCommand).onlyIf(Condition.QUORUM_LOST),
                        new NextStep("Then check again", "etcd-agentctl rebuild --dry-run")
                                .onlyIf(Condition.QUORUM_LOST));
            }
            return fail(evidence, diagnose, stop.withPurpose(purpose));
        }
        return pass("The cluster has no quorum (voters: " + runningVoters + " running, " + context.quorum()
                + " required).");
    }

    /**
     * Passes if the state of every other voter is known and no unresponsive voter can have acknowledged a write that
     * the rebuild would drop. Otherwise only an operator can determine whether they are serving clients or have newer
     * data. The local member's uptime is irrelevant, because the member may have been partitioned.
     *
     * <p>A leader acknowledges a write before its followers learn that it is committed. The commit index of a
     * follower, local or remote, therefore does not cover the last writes of a leader that is down.
     */
    private static GateResult membersLost(RebuildContext context) {
        List<Peer> unreachableVoters = context.peers(peer -> peer.voter() && peer.liveness() == Liveness.UNKNOWN);
        if (!unreachableVoters.isEmpty()) {
            return failWithOverride(
                    GateId.MEMBERS_LOST,
                    "Cannot determine whether these members are down or only unreachable from this host: "
                            + join(unreachableVoters, Peer::label)
                            + ". They may be serving clients or have newer data.",
                    "Restore them if possible. Override this gate only if they are permanently lost and will stay powered off.");
        }
        List<Peer> unresponsiveVoters =
                context.peers(peer -> peer.voter() && peer.commitIndex().isEmpty());
        if (unresponsiveVoters.isEmpty()) {
            return pass("The state of every other voter is known.");
        }
        String remedy =
                "Start etcd on every host that still has its data. Override this gate only if the data on those hosts is lost, or if you intend to discard it.";
        if (context.peers(Peer::voter).size() >= context.quorum()) {
            return failWithOverride(
                    GateId.MEMBERS_LOST,
                    "These unresponsive members may have accepted writes that this node has not received: "
                            + join(unresponsiveVoters, Peer::label) + ".",
                    remedy);
        }
        if (context.wal() instanceof WalState.Backlog backlog && backlog.uncommitted() > 0) {
            return failWithOverride(
                    GateId.MEMBERS_LOST,
                    "These unresponsive members may have committed the last writes in the local WAL, which a rebuild drops: "
                            + join(unresponsiveVoters, Peer::label) + ".",
                    remedy);
        }
        List<String> unlistedIds = context.findUnlistedMembers();
        if (!unlistedIds.isEmpty()) {
            return failWithOverride(
                    GateId.MEMBERS_LOST,
                    "The database lists members that are unknown to this agent: " + String.join(", ", unlistedIds)
                            + ". They may be serving clients or have newer data.",
                    "Run the rebuild on one of them. Override this gate only if they are permanently lost.");
        }
        return pass("The state of every other voter is known."
                + " If a voter is down but its data is intact, start it instead of rebuilding.");
    }

    private static GateResult dataSource(DataSource source) {
        if (source.error().isPresent()) {
            return fail(
                    source.error().get(),
                    "Run the rebuild on another host, or use a backup.",
                    new NextStep("To list the backups", "etcd-agentctl backup list"),
                    source.latestBackup()
                            .map(name -> new NextStep(
                                            "To preview a rebuild from the latest backup on this host",
                                            "etcd-agentctl rebuild --dry-run --backup " + ShellWords.quote(name))
                                    .onlyIf(Condition.LOSS_ACCEPTED))
                            .orElseGet(() -> new NextStep(
                                            "To rebuild from a backup", "etcd-agentctl rebuild --backup FILE")
                                    .optional()));
        }
        return pass("The new cluster will be created from " + source.description() + ".");
    }

    /** This gate is soft because a partly corrupt copy may be the only one left. */
    private static GateResult intactData(RebuildContext context) {
        Optional<String> corruption = context.corruption();
        if (corruption.isPresent()) {
            return failWithOverride(
                    GateId.INTACT_DATA,
                    "The data is corrupt: " + corruption.get() + ".",
                    "Use another backup, or run the rebuild on another host. Override this gate only if there is no better copy.");
        }
        if (!context.source().isReadable()) {
            return pass("There is no data to check (see data-source).");
        }
        return pass(
                context.wal() instanceof WalState.NotUsed
                        ? "No corruption was found in the backup."
                        : "No corruption found so far. The data is checked after etcd stops.");
    }

    private static GateResult walApplied(RebuildContext context) {
        if (context.wal() instanceof WalState.Unreadable unreadable) {
            return failWithOverride(
                    GateId.WAL_APPLIED,
                    "Cannot determine whether the WAL has writes that are missing from the database: "
                            + unreadable.reason() + ".",
                    "Run the rebuild on another host. Override this gate only if there is no better copy.");
        }
        if (!(context.wal() instanceof WalState.Backlog backlog)) {
            return pass("The WAL is not used.");
        }
        if (backlog.committed() == 0) {
            String evidence = "The database contains every committed write in the WAL.";
            return pass(
                    backlog.uncommitted() == 0
                            ? evidence
                            : evidence + " Later writes that are not marked as committed will be dropped: "
                                    + backlog.uncommitted() + ".");
        }
        String evidence =
                "Committed writes in the WAL that are missing from the database: " + backlog.committed() + ".";
        NextStep start = new NextStep(
                "To apply them, start etcd before you retry",
                "systemctl start --no-block "
                        + ShellWords.quote(context.manualCommands().unit()));
        UnitState unit = context.observation().unit().orElse(null);
        boolean stopped =
                !context.local().aliveVoter() && unit != null && unit.activeState() == UnitState.ActiveState.INACTIVE;
        // Suggest the override only after a start has been attempted.
        return stopped
                ? fail(evidence, start)
                : failWithOverride(
                        GateId.WAL_APPLIED,
                        evidence,
                        "Override this gate only if etcd cannot start or the number does not decrease.",
                        start);
    }

    private static GateResult latestData(RebuildContext context) {
        if (!context.source().isReadable()) {
            return pass("There is no data to compare (see data-source).");
        }
        long revision = context.source().revision();
        Lag lag = context.lag();
        List<String> findings = new ArrayList<>();
        if (lag.entries() > 0) {
            findings.add("At least " + lag.entries() + " committed entries would be lost: the cluster reached index "
                    + lag.clusterIndex() + ", but this data "
                    + (lag.sourceIndex().isPresent()
                            ? "ends at " + lag.sourceIndex().getAsLong()
                            : "is from another cluster or from before a rebuild"));
        }
        context.peers(peer -> peer.isAliveButUnresponsive() || peer.revision().orElse(0) > revision)
                .forEach(peer -> findings.add(peer.describe()));
        if (context.local().revision().orElse(0) > revision) {
            findings.add("The local member's data has revision "
                    + context.local().revision().getAsLong());
        }
        if (findings.isEmpty()) {
            return pass("No newer data was found.");
        }
        return failWithOverride(
                GateId.LATEST_DATA,
                joinSentences(findings) + " This data has revision " + revision + ".",
                "Rebuild on the host with the latest data, or override this gate to accept the loss.",
                new NextStep("To compare", "etcd-agentctl rebuild --dry-run").on(Scope.OTHER_HOSTS));
    }

    private static GateResult confirmed(Confirmation confirmation) {
        String expectedName = confirmation.expectedName();
        String providedName = confirmation.providedName().orElse(null);
        if (expectedName.equals(providedName)) {
            return pass("The rebuild of cluster '" + expectedName + "' is confirmed.");
        }
        GateResult result = confirmation.dryRun() && providedName == null
                ? pass("A rebuild must be confirmed by entering '" + expectedName + "'.")
                : fail(
                        providedName == null
                                ? "Confirmation missing: expected '" + expectedName + "'."
                                : "Confirmation mismatch: expected '" + expectedName + "', got '" + providedName + "'.",
                        "Make sure that you are on the right host.");
        return result.withRetry(new RetryOption("--confirm", expectedName));
    }

    private static GateResult failWithOverride(GateId gate, String evidence, String remedy, NextStep... nextSteps) {
        return fail(evidence, remedy, nextSteps).withRetry(RetryOption.override(gate));
    }
}
