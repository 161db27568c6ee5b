package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.assessment.DataContents.Database;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Loss;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.datadir.wal.WalWrites;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;

/** Whether the local data has acknowledged writes that a cluster lacks. Performs no I/O. */
public record UniqueWrites(Level level, String evidence) {

    public enum Level {
        NONE,
        POSSIBLE,
        CERTAIN
    }

    public static final UniqueWrites NONE =
            new UniqueWrites(Level.NONE, "This host has no writes that the cluster lacks.");

    /**
     * The serving cluster with which the data is compared.
     *
     * @param listsHost whether one of its started members has this host's peer URL
     * @param reachedIndex the index that this agent has seen on another branch of that cluster's history, or 0
     * @param revision its revision; read only if the local data belongs to another cluster
     */
    record Target(
            ClusterView view,
            boolean listsHost,
            Optional<RebuildRecord> rebuild,
            long reachedIndex,
            OptionalLong revision) {

        /** Returns the highest position among the serving voters, or 0. Any other member may have diverged. */
        private long max(ToLongFunction<MemberStatus> position) {
            return view.servingStatuses().mapToLong(position).max().orElse(0);
        }
    }

    static UniqueWrites possible(String reason) {
        return new UniqueWrites(Level.POSSIBLE, "This host may have writes that the cluster lacks: " + reason + ".");
    }

    private static UniqueWrites certain(String reason) {
        return new UniqueWrites(Level.CERTAIN, "This host has writes that the cluster lacks: " + reason + ".");
    }

    /** Empty unless the local member has diverged. A transaction can then have succeeded on it alone. */
    static Optional<UniqueWrites> ofDivergence(ClusterView target) {
        return target.localMember().filter(target::isDiverged).map(member -> possible("its data differs from theirs"));
    }

    static UniqueWrites of(DataContents data, HealthObservation host, Target target) {
        ClusterView own = host.cluster();
        boolean unused = data.database().filter(Database::unused).isPresent();
        // The finding stands until the member is replaced, so it outlives a wiped disk.
        boolean wiped = data.owner().isAbsent() && unused;
        Optional<UniqueWrites> diverged = ofDivergence(target.view());
        if (diverged.isPresent() && !wiped) {
            return diverged.get();
        }
        if (data.owner().isUnreadable()) {
            return possible("its WAL is unreadable");
        }
        if (data.owner().isAbsent()
                && (own.clusterMismatch().isPresent() || own.localStatus().isPresent())) {
            return possible("etcd is running without its files");
        }
        UniqueWrites result = NONE;
        if (!unused) {
            boolean stopped = host.unit().filter(unit -> unit.mainPid() == 0).isPresent();
            result = data.owner().isForeignTo(target.view())
                    ? compareWithSource(data, own, target)
                    : compareLogs(data, stopped, target);
        }
        // Hosts that have started with etcd's defaults share a cluster ID, but no history.
        boolean unrelated = unused && data.isStandalone();
        return result.level == Level.NONE && !unrelated && target.reachedIndex() > target.max(MemberStatus::raftIndex)
                ? possible("its own cluster had reached index " + target.reachedIndex())
                : result;
    }

    /** Compares another cluster's data with the target. Only the record of a rebuild links their positions. */
    private static UniqueWrites compareWithSource(DataContents data, ClusterView own, Target target) {
        String clusterId = data.owner().cluster().orElseThrow().hex();
        RebuildRecord source = target.rebuild().orElse(null);
        long revision = data.database().map(Database::revision).orElse(0L);
        if (source == null || !clusterId.equals(source.sourceClusterId())) {
            // A restore keeps the revision of its source, and reinstalled hosts start from 1.
            return revision > target.revision().orElse(revision)
                    ? certain("its data has revision " + revision + ", and the cluster only revision "
                            + target.revision().getAsLong())
                    : possible("its data belongs to cluster " + clusterId + ", and is not merged");
        }
        if (revision > source.revision()) {
            return certain("its data (revision " + revision + ") is newer than the source of the rebuild (revision "
                    + source.revision() + ")");
        }
        // Hosts that come back without their data bootstrap the old cluster ID again, and count from the beginning.
        if (own.dataLoss().cluster().isPresent()) {
            return possible("its cluster has lost writes, and may have accepted others in their place");
        }
        WalWrites log = data.log().orElse(null);
        if (log != null && !canReplayTo(source, data, log)) {
            return possible("its data seems older than the source of the rebuild, but may have another history");
        }
        // The commit index is not synced, so entries beyond it may have been acknowledged too.
        return log != null && log.count(source.index(), log.lastIndex()) == 0
                ? NONE
                : possible("its log may be newer than the source of the rebuild");
    }

    /**
     * Returns whether the data reaches both the index and the revision of the source. Either alone may be a coincidence.
     * An unapplied write raises the revision by at most one. That is only an upper bound, so such writes count only if
     * the log ends exactly where the source does.
     */
    private static boolean canReplayTo(RebuildRecord source, DataContents data, WalWrites log) {
        long applied = data.database().map(Database::index).orElse(0L);
        long revision = Math.max(1, data.database().map(Database::revision).orElse(0L));
        long unapplied = log.lastIndex() == source.index() ? log.count(applied, log.lastIndex()) : 0;
        return log.lastIndex() >= source.index() && revision + unapplied >= source.revision();
    }

    private static UniqueWrites compareLogs(DataContents data, boolean stopped, Target target) {
        ClusterView cluster = target.view();
        long lastTerm = data.log().map(WalWrites::lastTerm).orElse(0L);
        long term = target.max(MemberStatus::raftTerm);
        // The cluster soon overtakes the writes that it has lost, so this compares with its position when the loss was
        // found. A log that has followed the cluster since then ends in one of the terms that it has had since then.
        Loss loss = cluster.dataLoss().lostWrites().orElse(null);
        if (loss != null
                && cluster.mayLackLocalWrites()
                && data.commitIndex() > loss.actual().index()
                && data.log().isPresent()
                && (lastTerm < loss.actual().term() || lastTerm > term)) {
            return certain("it has committed index " + data.commitIndex() + ", and the cluster went back to "
                    + loss.actual().index());
        }
        if (data.commitIndex() > target.max(MemberStatus::raftIndex)) {
            String reason = "it has committed index " + data.commitIndex() + ", and the cluster only "
                    + target.max(MemberStatus::raftIndex);
            // A follower may lag, and a running member may have advanced since the cluster was observed.
            return stopped && cluster.leaderCommitIndex().isPresent() ? certain(reason) : possible(reason);
        }
        if (cluster.mayLackLocalWrites()) {
            return possible("the other members have lost acknowledged writes");
        }
        if (lastTerm > term) {
            return possible("its log has entries of a later term");
        }
        if (data.busy()) {
            return possible("its etcd is writing too fast for its data to be compared");
        }
        List<Member> members = cluster.members().orElseThrow().members();
        Predicate<MemberId> isStored =
                id -> data.database().map(file -> file.members().contains(id)).orElse(true);
        Optional<MemberId> owner = data.owner().member();
        boolean listed = owner.map(id -> cluster.find(id).isPresent()).orElse(target.listsHost());
        if (!listed && owner.filter(isStored.negate()).isPresent()) {
            // A member that has applied its own removal shares the cluster's log up to that entry.
            return NONE;
        }
        // --force-new-cluster keeps the cluster ID, removes all other members, and drops uncommitted entries
        // (restartAsStandaloneNode in etcd 3.5). New writes soon hide that, so only the member lists still show it.
        if (members.stream().map(Member::id).filter(isStored).count() < 2) {
            return possible(
                    data.isStandalone()
                            ? "clients have used its etcd as a cluster of one"
                            : "they have fewer than two members in common, as after --force-new-cluster");
        }
        // The other disks may have been rolled back unnoticed, but that always causes an election.
        boolean unchanged = lastTerm == term
                && members.stream().filter(Member::isStarted).map(Member::id).allMatch(isStored);
        return listed || unchanged
                ? NONE
                : possible("its member was down when it was removed, and the others may have lost data since");
    }
}
