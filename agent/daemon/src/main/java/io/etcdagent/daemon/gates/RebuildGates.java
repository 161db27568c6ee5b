package io.etcdagent.daemon.gates;

import static io.etcdagent.daemon.gates.Gate.closed;
import static io.etcdagent.daemon.gates.Gate.hard;
import static io.etcdagent.daemon.gates.Gate.open;
import static io.etcdagent.daemon.gates.Gate.soft;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.OtherClusters;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.gates.Gate.Finding;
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
    public static final List<Gate<Situation>> GATES = List.of(
            hard(GateId.UNIT_KNOWN, now -> StopGates.unitKnown(now.observation(), now.manualCommands())),
            hard(GateId.NO_QUORUM, RebuildGates::noQuorum),
            soft(GateId.MEMBERS_LOST, RebuildGates::membersLost),
            hard(GateId.DATA_SOURCE, now -> dataSource(now.source())),
            soft(GateId.INTACT_DATA, now -> intactData(now.damage())),
            soft(GateId.WAL_APPLIED, RebuildGates::walApplied),
            soft(GateId.LATEST_DATA, RebuildGates::newestData),
            hard(GateId.CONFIRMED, now -> confirmed(now.confirmation())));

    private RebuildGates() {}

    /**
     * All facts that these gates use.
     *
     * @param otherClusters describes the other clusters that this node's peers serve
     * @param peers the other members; if there is no member list, those in etcd's settings
     * @param damage what is wrong with the data; empty also if it has not been checked yet
     */
    public record Situation(
            HealthObservation observation,
            Optional<String> otherClusters,
            List<Peer> peers,
            LocalState local,
            DataSource source,
            Lag lag,
            WalState wal,
            Optional<String> damage,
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
     * @param obstacle why it cannot be used, in a sentence; empty if it can
     */
    public record DataSource(
            String description, long revision, long index, Set<String> memberIds, Optional<String> obstacle) {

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
     * @param given empty if the request names no cluster, which only a dry run may do
     */
    public record Confirmation(String expected, Optional<String> given, boolean dryRun) {}

    /** Nobody serves this cluster any more, or one that was rebuilt from it, and too few voters run for a quorum. */
    private static Finding noQuorum(Situation now) {
        ClusterView cluster = now.observation().cluster();
        if (cluster.clusterMismatch().isPresent()) {
            return closed(
                    cluster.clusterMismatch().get().describe(),
                    cluster.clusterMismatch().get().remedy(now.manualCommands().unit()));
        }
        if (now.otherClusters().isPresent()) {
            return closed(
                    "This node's peers serve another cluster: "
                            + now.otherClusters().get() + ".",
                    "If it has nothing to do with this node, remove its host from ETCD_INITIAL_CLUSTER and restart"
                            + " etcd-agent. If the cluster was rebuilt there, let this node join it: "
                            + OtherClusters.joinCommand(now.manualCommands().unit()));
        }
        List<Peer> running = now.peers(peer -> peer.liveness() == Liveness.ALIVE);
        String stopFirst = "first stop etcd on " + (running.isEmpty() ? "this host" : labels(running))
                + ", then repeat this command. To stop it: systemctl stop "
                + now.manualCommands().unit();
        List<Member> serving = cluster.servingVoters();
        if (!serving.isEmpty()) {
            return closed(
                    "The cluster has a quorum: " + OtherMembers.labels(serving) + " can read through it.",
                    "To replace only this member, use etcd-agentctl recover. To take the whole cluster back to a"
                            + " backup, " + stopFirst);
        }
        long alive = running.stream().filter(Peer::voter).count() + (now.local().aliveVoter() ? 1 : 0);
        if (alive >= now.quorum()) {
            return closed(
                    alive + " voters are running, and " + now.quorum() + " are a quorum. They may be serving clients,"
                            + " although this agent cannot read through them.",
                    "Find out why reads fail (certificates, login, slow disk) with etcd-agentctl diagnose. To rebuild"
                            + " anyway, " + stopFirst);
        }
        return open("Running voters: " + alive + "; a quorum needs " + now.quorum() + ".");
    }

    /**
     * Only an operator can know what became of an unreachable host, or what a quorum of the others did without this node.
     * That this node was running all the time proves nothing: it may have been cut off.
     */
    private static Finding membersLost(Situation now) {
        List<Peer> unreachable = now.peers(peer -> peer.voter() && peer.liveness() == Liveness.UNKNOWN);
        if (!unreachable.isEmpty()) {
            return overridable(
                    GateId.MEMBERS_LOST,
                    "Cannot determine whether these members are down or only unreachable from this host: "
                            + labels(unreachable) + ". They may be serving clients, or have newer data.",
                    "Bring them back if you can. If they are permanently lost and stay powered off");
        }
        List<Peer> silent = now.peers(peer -> peer.voter() && peer.commitIndex().isEmpty());
        if (silent.size() >= now.quorum()) {
            return overridable(
                    GateId.MEMBERS_LOST,
                    "Cannot determine whether " + labels(silent) + " accepted writes that this node has not received.",
                    "Start etcd on every host that still has its data. If their data is lost, or if you intend to go back to a backup");
        }
        return open("The state of every other voter is known.");
    }

    private static Finding dataSource(DataSource source) {
        return source.obstacle()
                .map(reason -> closed(
                        reason,
                        "To use a backup: etcd-agentctl backup list; etcd-agentctl rebuild --backup FILE. Or run"
                                + " rebuild on another host"))
                .orElseGet(() -> open("The new cluster gets the data of " + source.description() + "."));
    }

    /** If no better copy is left, a slightly damaged one is worth more than none. */
    private static Finding intactData(Optional<String> damage) {
        return damage.map(description -> overridable(
                        GateId.INTACT_DATA,
                        "The data is damaged: " + description + ".",
                        "Use another backup, or run rebuild on another host. If there is no better copy"))
                .orElseGet(() -> open("No damage is known. The member's own data is checked once etcd is down."));
    }

    private static Finding walApplied(Situation now) {
        if (now.wal() instanceof WalState.Unreadable unreadable) {
            return overridable(
                    GateId.WAL_APPLIED,
                    "Cannot determine whether the WAL has writes that the database lacks: " + unreadable.reason() + ".",
                    "Run rebuild on another host. If there is no better copy");
        }
        if (!(now.wal() instanceof WalState.Backlog backlog)) {
            return open("The WAL is not used.");
        }
        if (backlog.committed() == 0) {
            return open("The database has every committed write of the WAL."
                    + (backlog.uncommitted() == 0
                            ? ""
                            : " Later writes, not known to be committed, are dropped: " + backlog.uncommitted() + "."));
        }
        String evidence = "Committed writes in the WAL that the database lacks: " + backlog.committed() + ".";
        String start = "systemctl start --no-block " + now.manualCommands().unit();
        // No override is suggested before the start that makes it unnecessary has been tried.
        boolean stopped = !now.local().aliveVoter()
                && now.observation()
                        .unit()
                        .filter(unit -> unit.activeState() == UnitState.ActiveState.INACTIVE)
                        .isPresent();
        return stopped
                ? closed(evidence, "Start etcd once, so that it applies them, then repeat this command: " + start)
                : overridable(
                        GateId.WAL_APPLIED,
                        evidence,
                        "etcd applies them when it starts (" + start + "); give it a moment. If it cannot start, or"
                                + " if the number stays the same");
    }

    private static Finding newestData(Situation now) {
        if (!now.source().isReadable()) {
            return open("There is no data to compare; see data-source.");
        }
        long revision = now.source().revision();
        Lag lag = now.lag();
        List<String> findings = new ArrayList<>();
        if (lag.entries() > 0) {
            findings.add("At least " + lag.entries() + " committed entries would be lost: the cluster reached index "
                    + lag.clusterIndex() + ", and this data "
                    + (lag.sourceIndex().isPresent()
                            ? "ends at " + lag.sourceIndex().getAsLong()
                            : "is from another cluster, or from before a rebuild"));
        }
        now.peers(peer -> peer.isAliveButSilent() || peer.revision().orElse(0) > revision)
                .forEach(peer -> findings.add(peer.describe()));
        if (now.local().revision().orElse(0) > revision) {
            findings.add("This node's own data has revision "
                    + now.local().revision().getAsLong());
        }
        return findings.isEmpty()
                ? open("No newer data is known.")
                : overridable(
                        GateId.LATEST_DATA,
                        String.join(". ", findings) + ". This data has revision " + revision + ".",
                        "Compare what etcd-agentctl rebuild --dry-run shows on each host, and rebuild where the data"
                                + " is newest. To accept the loss");
    }

    private static Finding confirmed(Confirmation confirmation) {
        String expected = confirmation.expected();
        if (confirmation.given().filter(expected::equals).isPresent()) {
            return open("The request names this cluster, " + expected + ".");
        }
        Finding finding = confirmation.dryRun() && confirmation.given().isEmpty()
                ? open("The name that confirms a rebuild of this cluster is " + expected + ".")
                : closed(
                        "This cluster is " + expected + ", but the request names "
                                + confirmation.given().orElse("none") + ".",
                        "Make sure that you are on the right host, then repeat the command with --confirm " + expected);
        return finding.retryWith(new RetryOption("--confirm", expected));
    }

    /** @param advice ends with the condition under which an override is right */
    private static Finding overridable(GateId gate, String evidence, String advice) {
        return closed(evidence, advice + ", repeat the command with --override " + gate.wireName())
                .retryWith(RetryOption.override(gate));
    }

    private static String labels(List<Peer> peers) {
        return peers.stream().map(Peer::label).collect(Collectors.joining(", "));
    }
}
