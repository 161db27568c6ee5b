package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.fail;
import static io.etcdagent.daemon.gates.Gate.hard;
import static io.etcdagent.daemon.gates.Gate.pass;
import static io.etcdagent.daemon.gates.Gate.soft;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.Gate.GateResult;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView.RetryOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/** What must hold before a new cluster is created from the data on this node alone. */
public final class RebuildGates {

    /** In the order in which operators read them. */
    public static final List<Gate<RebuildContext>> GATES = List.of(
            hard(GateId.UNIT_KNOWN, context -> StopGates.unitKnown(context.observation(), context.manualCommands())),
            hard(GateId.NO_QUORUM, RebuildGates::noQuorum),
            soft(GateId.MEMBERS_LOST, RebuildGates::membersLost),
            hard(GateId.DATA_SOURCE, context -> dataSource(context.source())),
            soft(GateId.INTACT_DATA, context -> intactData(context.corruption())),
            soft(GateId.WAL_APPLIED, RebuildGates::walApplied),
            soft(GateId.LATEST_DATA, RebuildGates::newestData),
            hard(GateId.CONFIRMED, context -> confirmed(context.confirmation())));

    private RebuildGates() {}

    /**
     * All facts that these gates use.
     *
     * @param otherClusters describes the other clusters that this node's peers serve
     * @param peers the other members; if there is no member list, those in etcd's settings
     * @param corruption what is wrong with the data; empty also if it has not been checked yet
     */
    public record RebuildContext(
            HealthObservation observation,
            Optional<String> otherClusters,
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

        private int quorum() {
            return observation.cluster().members().map(MemberList::quorum).orElse((peers.size() + 1) / 2 + 1);
        }
    }

    /**
     * Another member.
     *
     * @param commitIndex empty if it returns no status
     */
    public record Peer(
            String label, boolean voter, Liveness liveness, OptionalLong commitIndex, OptionalLong revision) {

        private boolean isAliveButSilent() {
            return liveness == Liveness.ALIVE && commitIndex.isEmpty();
        }

        public String describe() {
            if (commitIndex.isPresent()) {
                return label + " has index " + commitIndex.getAsLong()
                        + (revision.isPresent() ? ", revision " + revision.getAsLong() : "");
            }
            return switch (liveness) {
                case ALIVE -> label + " is running, but does not report its data";
                case DEAD -> label + " is down; if its data is intact, start it instead of rebuilding";
                case UNKNOWN -> label + " is unreachable, and may still be running";
            };
        }
    }

    /**
     * This node before the rebuild stopped its etcd.
     *
     * @param aliveVoter whether its member was running and has a vote
     * @param revision of its own data; empty if it has none
     */
    public record LocalState(boolean aliveVoter, OptionalLong revision) {}

    /**
     * The backend file that the new cluster is created from.
     *
     * @param description the file, and how far its data goes
     * @param index its consistent index
     * @param memberIds the members that it lists, in hexadecimal
     * @param error why it cannot be used, in a sentence; empty if it can
     */
    public record DataSource(
            String description, long revision, long index, Set<String> memberIds, Optional<String> error) {

        public static DataSource unreadable(String reason) {
            return new DataSource("no data", 0, 0, Set.of(), Optional.of(reason));
        }

        /** Even an empty store has revision 1. */
        public boolean isReadable() {
            return revision > 0;
        }
    }

    /**
     * How far the source is behind the cluster, in raft entries.
     *
     * @param sourceIndex the last entry that the source covers; empty if it belongs to another cluster
     * @param clusterIndex the highest index known to be committed, from high-water marks, members and the WAL
     */
    public record Lag(OptionalLong sourceIndex, long clusterIndex) {

        public long entries() {
            return Math.max(0, clusterIndex - sourceIndex.orElse(0));
        }
    }

    /** What the local WAL holds beyond the backend file, which is all that a restore reads. */
    public sealed interface WalState {

        /** The source is a backup. */
        record NotUsed() implements WalState {}

        /**
         * The WAL has writes that the backend lacks.
         *
         * @param committed the committed writes, which a start of etcd applies
         * @param uncommitted the later writes, which no member can apply without a quorum
         */
        record Backlog(long committed, long uncommitted) implements WalState {}

        record Unreadable(String reason) implements WalState {}
    }

    /**
     * The name with which the operator confirms the rebuild.
     *
     * @param provided empty if the request names no cluster, which only a dry run may do
     */
    public record Confirmation(String expected, Optional<String> provided, boolean dryRun) {}

    /** Nobody serves this cluster any more, or one that was rebuilt from it, and too few voters run for a quorum. */
    private static GateResult noQuorum(RebuildContext context) {
        ClusterView cluster = context.observation().cluster();
        if (cluster.clusterMismatch().isPresent()) {
            return fail(
                    cluster.clusterMismatch().get().describe(),
                    cluster.clusterMismatch()
                            .get()
                            .remedy(context.manualCommands().unit()));
        }
        if (context.otherClusters().isPresent()) {
            return fail(
                    "This node's peers serve another cluster: "
                            + context.otherClusters().get() + ".",
                    "If it has nothing to do with this node, remove its host from ETCD_INITIAL_CLUSTER and restart"
                            + " etcd-agent. If the cluster was rebuilt there, let this node join it: "
                            + OtherClusters.joinCommand(context.manualCommands().unit()));
        }
        List<Peer> running = context.peers(peer -> peer.liveness() == Liveness.ALIVE);
        String stopFirst = "first stop etcd on " + (running.isEmpty() ? "this host" : labels(running))
                + ", then repeat this command. To stop it: systemctl stop "
                + context.manualCommands().unit();
        List<Member> serving = cluster.servingVoters();
        if (!serving.isEmpty()) {
            return fail(
                    "The cluster has a quorum: " + OtherMembers.labels(serving) + " can read through it.",
                    "To replace only this member, use etcd-agentctl recover. To take the whole cluster back to a"
                            + " backup, " + stopFirst);
        }
        long alive =
                running.stream().filter(Peer::voter).count() + (context.local().aliveVoter() ? 1 : 0);
        if (alive >= context.quorum()) {
            return fail(
                    alive + " voters are running, and " + context.quorum()
                            + " are a quorum. They may be serving clients,"
                            + " although this agent cannot read through them.",
                    "Find out why reads fail (certificates, login, slow disk) with etcd-agentctl diagnose. To rebuild"
                            + " anyway, " + stopFirst);
        }
        return pass("Running voters: " + alive + "; a quorum needs " + context.quorum() + ".");
    }

    /**
     * Only an operator can know what became of an unreachable host, or what a quorum of the others did without this node.
     * That this node was running all the time proves nothing: it may have been cut off.
     */
    private static GateResult membersLost(RebuildContext context) {
        List<Peer> unreachable = context.peers(peer -> peer.voter() && peer.liveness() == Liveness.UNKNOWN);
        if (!unreachable.isEmpty()) {
            return overridable(
                    GateId.MEMBERS_LOST,
                    "Cannot determine whether these members are down or only unreachable from this host: "
                            + labels(unreachable) + ". They may be serving clients, or have newer data.",
                    "Bring them back if you can. If they are permanently lost and stay powered off");
        }
        List<Peer> silent =
                context.peers(peer -> peer.voter() && peer.commitIndex().isEmpty());
        if (silent.size() >= context.quorum()) {
            return overridable(
                    GateId.MEMBERS_LOST,
                    "Cannot determine whether " + labels(silent) + " accepted writes that this node has not received.",
                    "Start etcd on every host that still has its data. If their data is lost, or if you intend to go back to a backup");
        }
        return pass("The state of every other voter is known.");
    }

    private static GateResult dataSource(DataSource source) {
        return source.error()
                .map(reason -> fail(
                        reason,
                        "To use a backup: etcd-agentctl backup list; etcd-agentctl rebuild --backup FILE. Or run"
                                + " rebuild on another host"))
                .orElseGet(() -> pass("The new cluster gets the data of " + source.description() + "."));
    }

    /** If no better copy is left, a slightly damaged one is worth more than none. */
    private static GateResult intactData(Optional<String> corruption) {
        return corruption
                .map(description -> overridable(
                        GateId.INTACT_DATA,
                        "The data is damaged: " + description + ".",
                        "Use another backup, or run rebuild on another host. If there is no better copy"))
                .orElseGet(() -> pass("No damage is known. The member's own data is checked once etcd is down."));
    }

    private static GateResult walApplied(RebuildContext context) {
        if (context.wal() instanceof WalState.Unreadable unreadable) {
            return overridable(
                    GateId.WAL_APPLIED,
                    "Cannot determine whether the WAL has writes that the database lacks: " + unreadable.reason() + ".",
                    "Run rebuild on another host. If there is no better copy");
        }
        if (!(context.wal() instanceof WalState.Backlog backlog)) {
            return pass("The WAL is not used.");
        }
        if (backlog.committed() == 0) {
            return pass("The database has every committed write of the WAL."
                    + (backlog.uncommitted() == 0
                            ? ""
                            : " Later writes, not known to be committed, are dropped: " + backlog.uncommitted() + "."));
        }
        String evidence = "Committed writes in the WAL that the database lacks: " + backlog.committed() + ".";
        String start = "systemctl start --no-block " + context.manualCommands().unit();
        // No override is suggested before the start that makes it unnecessary has been tried.
        boolean stopped = !context.local().aliveVoter()
                && context.observation()
                        .unit()
                        .filter(unit -> unit.activeState() == UnitState.ActiveState.INACTIVE)
                        .isPresent();
        return stopped
                ? fail(evidence, "Start etcd once, so that it applies them, then repeat this command: " + start)
                : overridable(
                        GateId.WAL_APPLIED,
                        evidence,
                        "etcd applies them when it starts (" + start + "); give it a moment. If it cannot start, or"
                                + " if the number stays the same");
    }

    private static GateResult newestData(RebuildContext context) {
        if (!context.source().isReadable()) {
            return pass("There is no data to compare; see data-source.");
        }
        long revision = context.source().revision();
        Lag lag = context.lag();
        List<String> findings = new ArrayList<>();
        if (lag.entries() > 0) {
            findings.add("At least " + lag.entries() + " committed entries would be lost: the cluster reached index "
                    + lag.clusterIndex() + ", and this data "
                    + (lag.sourceIndex().isPresent()
                            ? "ends at " + lag.sourceIndex().getAsLong()
                            : "is from another cluster, or from before a rebuild"));
        }
        context.peers(peer -> peer.isAliveButSilent() || peer.revision().orElse(0) > revision)
                .forEach(peer -> findings.add(peer.describe()));
        if (context.local().revision().orElse(0) > revision) {
            findings.add("This node's own data has revision "
                    + context.local().revision().getAsLong());
        }
        return findings.isEmpty()
                ? pass("No newer data is known.")
                : overridable(
                        GateId.LATEST_DATA,
                        String.join(". ", findings) + ". This data has revision " + revision + ".",
                        "Compare what etcd-agentctl rebuild --dry-run shows on each host, and rebuild where the data"
                                + " is newest. To accept the loss");
    }

    private static GateResult confirmed(Confirmation confirmation) {
        String expected = confirmation.expected();
        if (confirmation.provided().filter(expected::equals).isPresent()) {
            return pass("The request names this cluster, " + expected + ".");
        }
        GateResult finding = confirmation.dryRun() && confirmation.provided().isEmpty()
                ? pass("The name that confirms a rebuild of this cluster is " + expected + ".")
                : fail(
                        "This cluster is " + expected + ", but the request names "
                                + confirmation.provided().orElse("none") + ".",
                        "Make sure that you are on the right host, then repeat the command with --confirm " + expected);
        return finding.retryWith(new RetryOption("--confirm", expected));
    }

    /** @param advice ends with the condition under which an override is right */
    private static GateResult overridable(GateId gate, String evidence, String advice) {
        return fail(evidence, advice + ", repeat the command with --override " + gate.wireName())
                .retryWith(RetryOption.override(gate));
    }

    private static String labels(List<Peer> peers) {
        return peers.stream().map(Peer::label).collect(Collectors.joining(", "));
    }
}
