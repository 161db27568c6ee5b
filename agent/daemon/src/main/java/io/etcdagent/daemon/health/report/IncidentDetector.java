package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.health.report.IncidentTracker.Cause;
import io.etcdagent.daemon.health.report.IncidentTracker.Certainty;
import io.etcdagent.daemon.health.report.IncidentTracker.Condition;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisId.Basis;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Decides what is wrong in a health check, and whether it was planned. Does no I/O. Not thread-safe. */
final class IncidentDetector {

    /** How long reads must fail on members that respond. A leadership transfer can fail a single one. */
    private static final Duration MIN_READ_OUTAGE = Duration.ofSeconds(3);

    /** How long a cluster must be degraded while all members serve. The findings of an outage expire sooner. */
    private static final Duration MIN_DEGRADATION = Duration.ofSeconds(30);

    /** How long etcd must stay down after an operation has started it. The unit may first run other commands. */
    private static final Duration MIN_START_FAILURE = Duration.ofSeconds(20);

    /** How long a planned reboot may take. etcd-agentctl waits as long. */
    private static final Duration MAX_REBOOT_TIME = Duration.ofMinutes(10);

    /** How long maintenance can show in a member's measurements, which are averages. */
    private static final Duration MEASUREMENT_DELAY = Duration.ofMinutes(2);

    /** The symptoms that only repeat or count other incidents. */
    private static final Set<Symptom> REPETITIONS =
            Set.of(Symptom.DOWN, Symptom.CRASHED, Symptom.CRASHING, Symptom.FLAPPING, Symptom.ELECTIONS);

    /** A leader, and when it was observed. */
    record Leadership(Member leader, long term, Instant time, long nanos) {}

    record Election(Leadership before, Leadership after) {

        /** Returns whether a line of the old or the new leader's log shows that the leadership was handed over. */
        boolean isTransferIn(String logLine) {
            return logLine.contains("[term " + before.term() + "] starts to transfer leadership")
                    || logLine.contains("[term " + (after.term() - 1) + "] received MsgTimeoutNow");
        }

        Cause cause() {
            String name = before.leader().name();
            String successor = after.leader().name();
            String message = name + " lost the leadership, and "
                    + (successor.equals(name) ? "was elected again." : successor + " was elected.");
            return new Cause(List.of(name), message, Certainty.SYMPTOM, null);
        }
    }

    /** When each member was last under maintenance, by name, because a new member's record does not have its ID. */
    private final Map<String, Long> maintenanceNanos = new HashMap<>();

    /** When each member was last known to have failed, by name. */
    private final Map<String, Long> failureNanos = new HashMap<>();

    private final List<Election> elections = new ArrayList<>();
    private @Nullable Leadership leadership;
    private @Nullable HealthObservation previous;
    private OperationKind maintenanceKind = OperationKind.STOP;
    private Phase maintenancePhase = Phase.STOPPED;

    /** Forgets the leader and the recent elections, so that the next leader counts as the first. */
    void forgetLeader() {
        leadership = null;
        elections.clear();
    }

    void onMaintenance(String memberName, OperationKind kind, Phase phase, long nanos) {
        maintenanceKind = kind;
        maintenancePhase = phase;
        maintenanceNanos.put(memberName, nanos);
    }

    private static boolean isSince(Map<String, Long> times, Member member, long nanos) {
        Long time = times.get(member.name());
        return time != null && time - nanos >= 0;
    }

    /** Processes a health check, and returns what is wrong. */
    List<Condition> detect(HealthCheck health, Concerns concerns) {
        HealthObservation observation = health.observation();
        boolean first = previous == null;
        HealthObservation before = previous == null ? observation : previous;
        previous = observation;
        ClusterView view = observation.cluster();
        List<Member> members = view.allMembers().stream()
                .filter(member -> member.isStarted() && !member.hasNeverJoined())
                .toList();
        List<String> names = members.stream().map(Member::name).toList();
        maintenanceNanos.keySet().retainAll(names);
        failureNanos.keySet().retainAll(names);
        if (members.isEmpty() || view.bootstrapping()) {
            return List.of();
        }
        trackLeader(observation);

        Verdict verdict = Verdicts.cluster(health.findings(), concerns).verdict();
        List<Concern> causes = concerns.all().stream()
                .filter(concern -> concern.id() != DiagnosisId.MAINTENANCE)
                // After a quick restart, only a warning still says why the member was down.
                .filter(concern -> concern.rank().harm() != Rank.Harm.NONE || concern.has(Symptom.CRASHED))
                .toList();
        List<Member> planned = members.stream()
                .filter(member ->
                        isSince(maintenanceNanos, member, before.cluster().observedAtNanos()))
                .toList();
        // systemd can restart etcd between two checks.
        boolean restarted = observation.unit().isPresent()
                && before.unit().isPresent()
                && observation.unit().get().restarts() > before.unit().get().restarts();
        List<Condition> conditions = new ArrayList<>();
        if (verdict == Verdict.UNAVAILABLE) {
            conditions.add(noQuorum(view, causes, planned));
        }
        for (Member member : members) {
            if (!view.isServing(member) || (restarted && view.isLocal(member))) {
                Condition down = memberDown(member, view, causes, planned.contains(member));
                // On a busy host, the first request of a JVM can time out while it loads its classes.
                conditions.add(
                        first && view.isLocal(member) && view.liveness(member) != Liveness.DEAD
                                ? down.provisional()
                                : down);
            }
        }
        boolean outage = conditions.stream().anyMatch(condition -> !condition.explained());
        causes.stream()
                .filter(concern -> verdict == Verdict.UNKNOWN || isDegradation(concern, members, view))
                .findFirst()
                .map(concern -> toCause(
                        members.stream()
                                .filter(concern::isAbout)
                                .map(Member::name)
                                .sorted()
                                .toList(),
                        Stream.of(concern),
                        view))
                .ifPresent(cause -> conditions.add(new Condition(
                        IncidentKind.DEGRADED,
                        cause,
                        MIN_DEGRADATION,
                        outage && view.alarms().isEmpty())));
        return conditions;
    }

    private Condition noQuorum(ClusterView view, List<Concern> causes, List<Member> planned) {
        List<Member> voters = view.members().orElseThrow().voters();
        List<String> silent = voters.stream()
                .filter(voter -> view.status(voter.id()).isEmpty())
                .map(view::name)
                .sorted()
                .toList();
        // One or two voters cannot spare any. After a planned reboot, the agent may start before the network.
        boolean expected = (voters.size() <= 2 && planned.stream().anyMatch(voters::contains))
                || (leadership == null && planned.stream().anyMatch(view::isLocal));
        // That this host's etcd is stopped explains its own outage, but not that of the cluster.
        Cause cause = toCause(
                silent,
                causes.stream()
                        .filter(concern -> !(concern.has(Symptom.DOWN)
                                && concern.reason().local()
                                && concern.rank().basis() == Basis.INFERRED)),
                view);
        return new Condition(IncidentKind.NO_QUORUM, cause, MIN_READ_OUTAGE, expected);
    }

    private Condition memberDown(Member member, ClusterView view, List<Concern> causes, boolean planned) {
        boolean exited = view.liveness(member) == Liveness.DEAD || view.isServing(member);
        // If no majority responds, this host may be the one that is cut off.
        boolean failed = exited
                || (view.status(member.id()).isEmpty()
                        && 2 * view.statusByMember().size()
                                > view.observations().size());
        Cause cause = toCause(
                List.of(view.name(member)),
                causes.stream().filter(concern -> concern.isAbout(member) && concern.id() != DiagnosisId.NO_SPACE),
                view);
        if (failed && cause.diagnosis() == null) {
            cause = new Cause(cause.members(), cause.message(), exited ? Certainty.EXITED : Certainty.INFERRED, null);
        }
        if (planned && maintenanceKind == OperationKind.REBOOT_LOCK) {
            String message = view.name(member) + " was not back " + Durations.format(MAX_REBOOT_TIME)
                    + " after its planned reboot.";
            return new Condition(
                    IncidentKind.MEMBER_DOWN,
                    cause.diagnosis() == null ? new Cause(cause.members(), message, Certainty.INFERRED, null) : cause,
                    MAX_REBOOT_TIME,
                    false);
        }
        if (planned && exited && maintenancePhase == Phase.VERIFY) {
            return new Condition(IncidentKind.MEMBER_DOWN, cause, MIN_START_FAILURE, false);
        }
        if (failed && !planned) {
            failureNanos.put(member.name(), view.observedAtNanos());
        }
        boolean explained = planned || (!failed && view.quorum() != Quorum.SERVING);
        return new Condition(IncidentKind.MEMBER_DOWN, cause, failed ? Duration.ZERO : MIN_READ_OUTAGE, explained);
    }

    /** Returns the first concern as a cause. A finding is in the words that all hosts have, without its age or a log line. */
    private static Cause toCause(List<String> members, Stream<Concern> concerns, ClusterView view) {
        Concern concern = concerns.findFirst().orElse(null);
        if (concern == null) {
            return new Cause(members, "The cause is unknown.", Certainty.SYMPTOM, null);
        }
        Finding finding = concern.finding().orElse(null);
        String message = finding == null ? concern.reason().message() : finding.describe(view) + ".";
        if (finding != null
                && (finding.is(Symptom.Category.FAULT) || concern.rank().basis() != Basis.INFERRED)) {
            return new Cause(members, message, Certainty.DIAGNOSED, concern.id().wireName());
        }
        boolean inferred = finding != null || (concern.id() == DiagnosisId.NO_QUORUM && !members.isEmpty());
        return new Cause(members, message, inferred ? Certainty.INFERRED : Certainty.SYMPTOM, null);
    }

    /** Returns whether this is an unplanned problem other than an outage. */
    private boolean isDegradation(Concern concern, List<Member> members, ClusterView view) {
        if (concern.finding().isEmpty()) {
            return concern.id().isIncident();
        }
        long since = view.observedAtNanos() - MEASUREMENT_DELAY.toNanos();
        return REPETITIONS.stream().noneMatch(concern::has)
                && members.stream()
                        .filter(concern::isAbout)
                        .noneMatch(member -> isSince(maintenanceNanos, member, since));
    }

    /** Notes a new term. Only serving voters count, because a member that is cut off raises its term to no effect. */
    private void trackLeader(HealthObservation observation) {
        ClusterView view = observation.cluster();
        MemberStatus status = view.servingStatuses()
                .max(Comparator.comparingLong(MemberStatus::raftTerm))
                .orElse(null);
        Member leader = status == null ? null : view.find(status.leader()).orElse(null);
        if (status != null && leader != null) {
            Leadership current =
                    new Leadership(leader, status.raftTerm(), observation.observedAt(), view.observedAtNanos());
            if (leadership != null && current.term() > leadership.term()) {
                elections.add(new Election(leadership, current));
            }
            leadership = current;
        }
    }

    /**
     * Returns the elections that are unplanned unless etcd's log shows a transfer, each once. They are held back for a
     * while, because an operation transfers the leadership before it writes its record.
     */
    List<Election> takeElections(Findings findings) {
        ClusterView view = findings.view();
        List<Election> due = elections.stream()
                .filter(election ->
                        view.observedAtNanos() - election.after().nanos() >= IncidentTracker.RECORD_DELAY.toNanos())
                .toList();
        elections.removeAll(due);
        return due.stream().filter(election -> isUnplanned(election, findings)).toList();
    }

    private boolean isUnplanned(Election election, Findings findings) {
        ClusterView view = findings.view();
        Member former = election.before().leader();
        long since = election.before().nanos();
        if (isSince(maintenanceNanos, former, since) || view.find(former.id()).isEmpty()) {
            return false;
        }
        if (isSince(failureNanos, former, since)
                || findings.about(former).anyMatch(finding -> finding.id() == DiagnosisId.CRASHED)) {
            return true;
        }
        // Without pre-vote, a restarted follower can force an election. A third member's log shows no transfer.
        return maintenanceNanos.values().stream().allMatch(nanos -> nanos - since < 0)
                && (view.isLocal(former) || view.isLocal(election.after().leader()));
    }
}
