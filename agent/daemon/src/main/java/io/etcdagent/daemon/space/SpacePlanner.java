package io.etcdagent.daemon.space;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.model.SpaceUsage;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Action.StartRollout;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Decides what a database needs to stay within its quota: a compaction, a defragmentation, the clearing of NOSPACE, or
 * less data. Performs no I/O.
 *
 * <p>A compaction loses the history and a defragmentation blocks a member, so each is planned only if it gains enough.
 */
public final class SpacePlanner {

    /** The share of the quota that is worth reclaiming from a database that nears it. */
    private static final int MIN_GAIN_PERCENT = 5;

    /** The size from which a file that is mostly waste is worth shrinking, as for the check {@code fragmentation}. */
    private static final long LARGE_FILE_BYTES = 100L << 20;

    private static final Step COMPACT_AND_CLEAR_ALARM =
            Steps.CLEAR_ALARM.withPurpose("To discard old revisions and clear the alarm");

    private static final Step SEE_REST =
            Step.here("Then, to see what remains", Show.CAUSE).asSequel();

    private final ClusterView cluster;
    private final MemberQuotas quotas;

    /** The smallest of the members' quotas. */
    private final Quota quota;

    /**
     * Creates a planner for the cluster as it is now.
     *
     * @param localQuota the local member's quota. The view has those of the others during NOSPACE
     */
    public SpacePlanner(ClusterView cluster, Quota localQuota) {
        this.cluster = cluster;
        this.quotas = new MemberQuotas(cluster, localQuota);
        this.quota = quotas.smallest();
    }

    /**
     * Returns the steps that the measured database needs, in order. Empty if it needs none.
     *
     * @param etcdctl connects to one serving voter
     */
    public List<Step> plan(SpaceUsage usage, Etcdctl etcdctl, Supervisor supervisor) {
        List<Step> steps =
                hasAlarm() ? planDuringAlarm(usage, etcdctl, supervisor) : planWithoutAlarm(usage, etcdctl, supervisor);
        boolean blocked = cluster.servingVoters().isEmpty()
                || !voters().stream().allMatch(cluster::isServing)
                || !cluster.alarms().stream().allMatch(Alarm::isNoSpace);
        return blocked && !steps.isEmpty()
                ? List.of(Step.here("Space can be reclaimed only in a healthy cluster. To see what to do", Show.CAUSE))
                : steps;
    }

    /** The alarm blocks the lock that a defragmentation needs, so the one operation that clears it does everything. */
    private List<Step> planDuringAlarm(SpaceUsage usage, Etcdctl etcdctl, Supervisor supervisor) {
        List<Step> steps = new ArrayList<>();
        if (!quotas.tooSmall().isEmpty()) {
            steps.addAll(correctQuota(supervisor));
        } else if (keepsHistory()) {
            steps.add(Steps.CLEAR_ALARM);
        } else if (quota.lacksRoomAt(usage.bytesAfterCompaction())) {
            steps.addAll(makeRoom(etcdctl, supervisor));
        } else {
            steps.add(quota.percentOf(usage.compactableBytes()) <= 1 ? Steps.CLEAR_ALARM : COMPACT_AND_CLEAR_ALARM);
        }
        // The measured member need not be the one that is full.
        String members = cluster.alarms().stream()
                .map(alarm -> NextStep.sanitizeName(cluster.label(alarm.member())))
                .distinct()
                .sorted()
                .collect(Collectors.joining(", "));
        steps.set(0, steps.get(0).afterSentence("Writes are refused (alarm NOSPACE on " + members + ")."));
        return steps;
    }

    private List<Step> planWithoutAlarm(SpaceUsage usage, Etcdctl etcdctl, Supervisor supervisor) {
        long file = usage.fileBytes();
        long compactable = usage.compactableBytes();
        // Free pages alone may make enough room, and releasing them loses nothing.
        long inUse = file - usage.freeBytes();
        boolean compacts = isWorthReclaiming(compactable, quota.isHalfFilledBy(inUse) ? file : inUse);
        long gain = usage.freeBytes() + (compacts ? compactable : 0);
        boolean shrinks = compacts || isWorthReclaiming(gain, file);

        List<Step> steps = new ArrayList<>();
        if (compacts) {
            // Without --physical, etcdctl returns before the pages are free, and the defragmentation would copy them.
            steps.add(Step.here(
                    "To discard the old revisions, unless clients still need them",
                    etcdctl.with("--command-timeout", "1h", "compact", "--physical", Long.toString(usage.revision()))));
        }
        // All members have the same keys, so each file can shrink to the size of the measured one.
        steps.addAll(defragment(voter -> compacts
                || cluster.status(voter.id())
                        .filter(status -> isWorthReclaiming(status.dbSize() - inUse, status.dbSize()))
                        .isPresent()));
        if (quota.isNearlyFilledBy(shrinks ? file - gain : file)) {
            steps.addAll(
                    steps.isEmpty()
                            ? makeRoom(etcdctl, supervisor)
                            : List.of(Step.manual("Live data will still fill the quota. Delete keys, or raise it")));
        }
        return steps;
    }

    /**
     * Returns the defragmentation that ends a warning about the quota, if free pages alone explain that. Otherwise it
     * is empty, because only a reading of the keys tells old revisions from live data.
     */
    public List<Step> planFromFreePages() {
        return hasLittleInUse() ? releaseFreePages() : List.of();
    }

    /** Returns the defragmentation of the voters that have enough free pages. Empty during NOSPACE, which blocks it. */
    public List<Step> releaseFreePages() {
        return hasAlarm() ? List.of() : defragment(this::isFragmented);
    }

    /** Returns the steps for NOSPACE while it is unknown what the pages in use hold. */
    public List<Step> planFromAlarm(Supervisor supervisor) {
        if (!quotas.tooSmall().isEmpty()) {
            return correctQuota(supervisor);
        }
        // A host whose own member has an alarm decides by itself, or two such hosts would refer to each other.
        Optional<Member> unmeasured = quotas.alarmed().stream()
                .filter(member -> !quotas.measured(member).isKnown())
                .findFirst();
        if (unmeasured.isPresent()
                && cluster.isLocalMemberServing()
                && quotas.haveRoom()
                && quotas.alarmed().stream().noneMatch(cluster::isLocal)) {
            return List.of(Step.at(
                    placeOf(unmeasured.get()),
                    "To check that member's quota, which {this host} cannot read",
                    Show.CAUSE));
        }
        return keepsHistory()
                ? List.of(Steps.CLEAR_ALARM)
                : List.of(
                        COMPACT_AND_CLEAR_ALARM,
                        Steps.SHOW_SPACE
                                .withPurpose("To see first what takes the space")
                                .optional());
    }

    /** Returns whether NOSPACE can be cleared without a compaction. */
    boolean keepsHistory() {
        return quotas.haveRoom() || hasLittleInUse();
    }

    /** Returns the steps for the first member whose quota is too small. The leader is last, which saves an election. */
    List<Step> correctQuota(Supervisor supervisor) {
        Member member = quotas.tooSmall().stream()
                .min(Comparator.comparing(this::isLeader))
                .orElseThrow();
        String name = MemberQuotas.nameOf(member);
        long bytes = quotas.sufficientBytes();
        if (supervisor == Supervisor.KUBELET) {
            return List.of(
                    Step.manual("Set --quota-backend-bytes=" + bytes + " for " + name + " in its "
                            + KubeadmSpelling.MANIFEST + ", which restarts etcd"),
                    SEE_REST);
        }
        // The agents cannot restart a member, because the restart lock needs a new lease.
        return List.of(
                Step.at(
                        placeOf(member),
                        "Set ETCD_QUOTA_BACKEND_BYTES=" + bytes + " for " + name + ". To apply it"
                                + (needsOutage() && !member.learner() ? ", which pauses the cluster" : ""),
                        Control.RESTART),
                SEE_REST);
    }

    private Place placeOf(Member member) {
        return cluster.isLocal(member) ? Place.HERE : Place.named(member.hostName());
    }

    /** Returns whether all voters are known to be far below the quota without their free pages. */
    private boolean hasLittleInUse() {
        // etcd 3.3 does not report the size in use, which then reads as 0.
        return quota.limit().isPresent()
                && voters().stream()
                        .map(voter -> cluster.status(voter.id())
                                .map(MemberStatus::dbSizeInUse)
                                .orElse(0L))
                        .allMatch(inUse -> inUse > 0 && !quota.isHalfFilledBy(inUse));
    }

    /** Returns the defragmentation of the selected voters, in the form that a cluster of this size accepts. */
    public List<Step> defragment(Predicate<Member> selected) {
        List<Member> members = voters().stream()
                .filter(selected)
                .sorted(Comparator.comparing(this::isLeader))
                .toList();
        if (members.size() > 1 && !needsOutage()) {
            return List.of(Step.here("To shrink the files, one at a time", StartRollout.DEFRAGMENT));
        }
        // A rollout never accepts an outage, so each member gets a step of its own.
        Operate defragment =
                new Operate(OperationRequest.of(OperationKind.DEFRAGMENT).withAllowOutage(needsOutage()));
        return members.stream()
                .map(member -> Step.at(
                        placeOf(member),
                        "To shrink the file of " + NextStep.sanitizeName(member.hostName())
                                + (needsOutage() ? ", which pauses the cluster" : ""),
                        defragment))
                .toList();
    }

    /** Returns the two ways out if live data fills the quota: to delete keys, or to raise it. */
    public List<Step> makeRoom(Etcdctl etcdctl, Supervisor supervisor) {
        List<Step> steps = new ArrayList<>();
        steps.add(Step.here(
                "Live data fills the quota. To delete keys other than the agents' own, fill in their prefix",
                etcdctl.with("del", "--prefix", "PREFIX")));
        steps.add(
                raiseQuota(supervisor).afterClause("To raise the quota instead").optional());
        // Deleted keys remain as old revisions, and their compaction needs a revision that is not known yet.
        steps.add(
                hasAlarm()
                        ? Steps.CLEAR_ALARM.withPurpose("After either, to clear the alarm")
                        : Steps.SHOW_SPACE.withPurpose("After a deletion, to see how to reclaim its space"));
        return steps;
    }

    /** Returns the step that doubles the quota. */
    public Step raiseQuota(Supervisor supervisor) {
        long bytes = 2 * Math.max(cluster.maxDbSize(), quota.limit().orElse(0));
        if (supervisor == Supervisor.KUBELET) {
            return Step.manual("Set --quota-backend-bytes=" + bytes + " in " + KubeadmSpelling.MANIFEST
                    + ". That restarts etcd, so wait until it serves again before you edit the next host");
        }
        String purpose = "Set ETCD_QUOTA_BACKEND_BYTES=" + bytes + " (quota-backend-bytes) on all hosts. ";
        if (hasAlarm()) {
            // The agents cannot restart a member, because the restart lock needs a new lease.
            return Step.at(Place.EVERY_HOST, purpose + "Then, only while all members serve", Control.RESTART);
        }
        return needsOutage()
                ? Step.at(
                        Place.EVERY_HOST,
                        purpose + "To apply it, which pauses the cluster",
                        new Operate(OperationRequest.of(OperationKind.RESTART).withAllowOutage(true)))
                : Step.here(purpose + "To apply it", StartRollout.RESTART);
    }

    private boolean isFragmented(Member voter) {
        return cluster.status(voter.id())
                .filter(status -> status.dbSizeInUse() > 0)
                .filter(status -> isWorthReclaiming(status.dbSize() - status.dbSizeInUse(), status.dbSize()))
                .isPresent();
    }

    /** Returns whether the gain is a noticeable part of a quota that is near, or most of a file that is not small. */
    private boolean isWorthReclaiming(long gainBytes, long fileBytes) {
        boolean large = fileBytes >= LARGE_FILE_BYTES || quota.isHalfFilledBy(fileBytes);
        return (quota.isNearlyFilledBy(fileBytes) && quota.percentOf(gainBytes) > MIN_GAIN_PERCENT)
                || (large && gainBytes > fileBytes / 2);
    }

    private boolean hasAlarm() {
        return cluster.alarms().stream().anyMatch(Alarm::isNoSpace);
    }

    private boolean needsOutage() {
        return cluster.members().filter(MemberList::canSpareVoter).isEmpty();
    }

    private boolean isLeader(Member member) {
        return cluster.status(member.id()).filter(MemberStatus::isLeader).isPresent();
    }

    private List<Member> voters() {
        return cluster.members().map(MemberList::voters).orElse(List.of());
    }
}
