package io.etcdagent.daemon.restart.guard;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum.Answer;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardRequest.Job;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The guard's rules for one observation of the cluster. Unlike the gates, they block a job only on proof, because the
 * job belongs to another program and would run without the agent.
 *
 * @param local the member that the job stops, or {@link MemberId#NONE} if it is unknown
 * @param downtimes for how long this agent has seen each member that {@link #isDown is down} in that state
 */
record GuardPolicy(ClusterView cluster, MemberId local, Map<MemberId, Duration> downtimes) {

    /** How long the local member must be down to exempt its job. Exceeds an election, which must not release jobs. */
    private static final Duration ELECTION_DELAY = Duration.ofSeconds(4);

    /** The delay before confirming a cancellation: a member may have returned while it was being observed as down. */
    private static final Duration CANCEL_DELAY = Duration.ofSeconds(2);

    /**
     * The length of a voter's time slot for a job without the lock. Covers the time until etcd stops, and the clock
     * difference of one second at which etcd starts to warn.
     */
    private static final Duration SLOT = Duration.ofSeconds(3);

    /** The slot length for a reboot, which stops etcd later, and for observations that wait for a member's timeout. */
    private static final Duration SLOW_SLOT = Duration.ofSeconds(8);

    // After these times, a restart or a reboot is no longer expected to finish by itself.
    private static final Duration UNRECORDED_START_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration RESTART_TIMEOUT = Duration.ofMinutes(3);
    private static final Duration REBOOT_TIMEOUT = Duration.ofMinutes(15);

    enum Action {
        /** Proceed without the lock, because there is nothing to protect. */
        PASS,
        /** Proceed under the lock. */
        LOCK,
        /** Proceed without the lock, because it cannot be had. */
        STAGGER,
        WAIT,
        CANCEL
    }

    /**
     * What to do with a job.
     *
     * @param delay if not zero, the action is taken only if another observation after this time leads to it again
     */
    record Ruling(Action action, String reason, Duration delay) {

        Ruling(Action action, String reason) {
            this(action, reason, Duration.ZERO);
        }
    }

    /**
     * The state of the restart lock and the disruption record.
     *
     * @param recordAge for how long this agent has seen the record
     * @param holder the operation that holds the lock
     * @param failure why the lock cannot be had, as a sentence
     */
    record LockStatus(
            @Nullable Disruption record,
            Duration recordAge,
            @Nullable Disruption holder,
            @Nullable String failure) {

        static LockStatus unavailable(String reason) {
            return new LockStatus(null, Duration.ZERO, null, reason);
        }
    }

    /** Returns whether the member is not ready, or is proven to take no part in the quorum. */
    static boolean isDown(ClusterView cluster, Member member) {
        return !isReady(cluster, member) || RemainingQuorum.of(cluster).works(member) == Answer.NO;
    }

    private static boolean isReady(ClusterView cluster, Member member) {
        return cluster.observation(member.id())
                .filter(MemberObservation::isReady)
                .isPresent();
    }

    /** Returns the ruling for a job that cannot make things worse. The other methods require that there is none. */
    Optional<Ruling> findExemption() {
        if (cluster.clusterMismatch().isPresent() || cluster.isSplit()) {
            return pass("The members do not all belong to the cluster that this agent knows.", Duration.ZERO);
        }
        Member member = cluster.find(local).orElse(null);
        if (member == null) {
            String cause =
                    cluster.alarmsFailure().map(failure -> ": " + failure).orElse("");
            return pass("This agent knows no member list that has this host" + cause + ".", Duration.ZERO);
        }
        if (member.learner()) {
            return pass("A learner does not count toward the quorum.", Duration.ZERO);
        }
        if (!members().canSpareVoter()) {
            return pass("The cluster has fewer than three voters.", Duration.ZERO);
        }
        if (cluster.quorum() == Quorum.LOST) {
            return pass("The cluster has no quorum.", Duration.ZERO);
        }
        // A member that only fails its reads may still vote, so it takes its turn like any other.
        if (isReady(cluster, member)) {
            return Optional.empty();
        }
        boolean certain = cluster.liveness(member) == Liveness.DEAD || !isDownForLessThan(local, ELECTION_DELAY);
        return pass(describeDown(member), certain ? Duration.ZERO : ELECTION_DELAY);
    }

    private static Optional<Ruling> pass(String reason, Duration delay) {
        return Optional.of(new Ruling(Action.PASS, reason, delay));
    }

    /** Decides what to do with a job. The first rule that applies wins. */
    Ruling decide(GuardRequest request, LockStatus lock, Instant now) {
        Optional<Disruption> otherRecord = Optional.ofNullable(lock.record()).filter(record -> !isLocal(record));
        boolean hasOwnRecord = lock.record() != null && otherRecord.isEmpty();
        Optional<Disruption> inProgress = otherRecord
                .filter(record -> mustAwait(record, lock.recordAge(), request.job()))
                .or(() -> Optional.ofNullable(lock.holder())
                        .filter(holder -> !hasOwnRecord && !holder.kind().createsNewMember()));
        if (inProgress.isPresent() && !request.lastAttempt()) {
            return new Ruling(Action.WAIT, inProgress.get().describe() + ".");
        }

        Optional<String> alarm = cluster.alarms().stream()
                .filter(Alarm::blocksWrites)
                .findFirst()
                .map(active -> "etcd grants no lock during the " + active.kind() + " alarm.");
        Optional<String> noLock = alarm.or(() -> otherRecord.map(record -> record.describe() + "."))
                .or(() -> Optional.ofNullable(lock.failure()));
        Optional<Member> restarting = otherVoters().stream()
                .filter(voter -> otherRecord.stream().noneMatch(record -> record.isFor(voter)))
                .filter(voter -> mayBeRestarting(voter, request.job()))
                .findFirst();
        if (noLock.isPresent() && restarting.isPresent() && !request.lastAttempt()) {
            return new Ruling(Action.WAIT, noLock.get() + " " + restarting.get().label() + " seems to be restarting.");
        }

        Optional<String> quorumLoss = findQuorumLoss(inProgress);
        if (quorumLoss.isPresent() && request.job() == Job.REBOOT) {
            return new Ruling(Action.WAIT, quorumLoss.get());
        }
        if (quorumLoss.isPresent()
                && alarm.isEmpty()
                && !cluster.servingVoters().isEmpty()) {
            return new Ruling(
                    Action.CANCEL, quorumLoss.get(), isObservationSlow() ? Duration.ofMillis(1) : CANCEL_DELAY);
        }
        return noLock.map(reason -> new Ruling(Action.STAGGER, reason, timeUntilSlot(request.job(), now)))
                .orElseGet(() -> new Ruling(Action.LOCK, ""));
    }

    /**
     * Returns the proof that the other voters would have no quorum, or empty if there is none.
     *
     * @param inProgress an operation whose member may stop at any moment
     */
    Optional<String> findQuorumLoss(Optional<Disruption> inProgress) {
        Predicate<Member> stopping = voter -> inProgress.stream().anyMatch(record -> record.isFor(voter));
        RemainingQuorum others = RemainingQuorum.of(cluster).without(local).without(stopping);
        if (others.answer() != Answer.NO) {
            return Optional.empty();
        }
        Stream<String> missing = otherVoters().stream()
                .filter(voter -> stopping.test(voter) || others.works(voter) == Answer.NO)
                .map(this::describeDown);
        Stream<String> lostLinks = others.lostLinks().map(link -> link.describeWithSource(cluster));
        return Optional.of("The cluster would lose its quorum. "
                + Stream.concat(missing, lostLinks).collect(Collectors.joining(" ")));
    }

    /**
     * Returns whether a job waits for another member's record. A restart does so only for a restart or a reboot, because
     * other operations hold the lock for as long as they make progress. A reboot waits for any record: its etcd serves
     * until the other services have stopped, so the other member's gates would not notice that it is going down.
     */
    private boolean mustAwait(Disruption record, Duration age, Job job) {
        // The record of a member that stays up belongs to an agent that cannot remove it.
        boolean up = otherVoters().stream().anyMatch(voter -> record.isFor(voter) && !isDown(cluster, voter));
        Duration timeout = switch (record.plannedState()) {
            case GUARDED_RESTART -> up ? RESTART_TIMEOUT : REBOOT_TIMEOUT;
            case REBOOTING, STOPPED_FOR_REBOOT -> REBOOT_TIMEOUT;
            // The start that ends a maintenance restarts an etcd that another program has started early, and takes no
            // lock.
            case STOPPED, STOPPED_FOR_COMMAND -> up || job == Job.REBOOT ? maintenanceTimeout(record) : Duration.ZERO;
            case IDLE,
                    PREPARING,
                    DEFRAGMENTING,
                    RESTARTING,
                    STARTING,
                    HELD_DOWN,
                    STOPPING,
                    STOP_FAILED,
                    STOPPED_FOR_REBUILD,
                    PREPARING_CHANGE,
                    CHANGING_MEMBERS -> job == Job.REBOOT ? REBOOT_TIMEOUT : Duration.ZERO;
        };
        return age.compareTo(timeout) < 0;
    }

    /** An owner that lives will end its maintenance, so only the job's own limit ends the wait for it. */
    private static Duration maintenanceTimeout(Disruption record) {
        return record.ownerTask() == null ? REBOOT_TIMEOUT : ChronoUnit.FOREVER.getDuration();
    }

    /**
     * Returns whether the voter went down so recently that it may be restarting. A restarting etcd closes its ports
     * only briefly, and then listens without responding until it is ready.
     */
    private boolean mayBeRestarting(Member voter, Job job) {
        Duration restartTimeout = cluster.liveness(voter) == Liveness.ALIVE ? UNRECORDED_START_TIMEOUT : SLOW_SLOT;
        return isDown(cluster, voter)
                && isDownForLessThan(voter.id(), job == Job.REBOOT ? REBOOT_TIMEOUT : restartTimeout);
    }

    /**
     * Returns the time until this member's next slot. The voters have recurring slots, in the order of their IDs. The
     * slots follow the wall clock, the only thing that the hosts still share: delays from the arrival of each job would
     * collide if the jobs arrive apart.
     */
    private Duration timeUntilSlot(Job job, Instant now) {
        long position = otherVoters().stream()
                .filter(voter -> voter.id().compareTo(local) < 0)
                .count();
        long slot = (job == Job.REBOOT || isObservationSlow() ? SLOW_SLOT : SLOT).toMillis();
        long cycle = slot * members().voters().size();
        return Duration.ofMillis(1 + Math.floorMod(slot * position - now.toEpochMilli(), cycle));
    }

    /** Returns whether each observation has to wait several seconds for a member that does not respond. */
    private boolean isObservationSlow() {
        return cluster.observations().stream()
                .anyMatch(member -> isDown(cluster, member.member()) && member.liveness() != Liveness.DEAD);
    }

    private boolean isDownForLessThan(MemberId id, Duration limit) {
        return downtimes.getOrDefault(id, Duration.ZERO).compareTo(limit) < 0;
    }

    String describeDown(Member member) {
        return cluster.unavailableReason(member).orElse(member.label() + " is not ready") + ".";
    }

    private boolean isLocal(Disruption record) {
        return record.memberId().equals(local.hex());
    }

    private MemberList members() {
        return cluster.members().orElseThrow();
    }

    private List<Member> otherVoters() {
        return members().without(local).voters();
    }
}
