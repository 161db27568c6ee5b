package io.etcdagent.daemon.cluster.history;

import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Remembers what consecutive health checks have shown, and reports what keeps happening: exits of the local etcd,
 * outages of a member, and elections. Maintenance does not count. Confined to the health monitor's thread.
 */
public final class RecentEvents {

    private static final Logger log = LoggerFactory.getLogger(RecentEvents.class);

    /** The period in which events are counted. The descriptions of the symptoms name it. */
    private static final Duration WINDOW = Duration.ofMinutes(5);

    /** How long after the last of them repeated events are still reported. */
    private static final Duration QUIET_PERIOD = Duration.ofSeconds(90);

    /** How long after maintenance an election or an outage is still attributed to it. */
    private static final Duration MAINTENANCE_MARGIN = Duration.ofSeconds(15);

    /** How many events make each symptom. A rolling restart by another program can cause three elections in a row. */
    private static final Map<Symptom, Integer> MIN_EVENTS =
            Map.of(Symptom.CRASHING, 2, Symptom.FLAPPING, 3, Symptom.ELECTIONS, 4);

    /** How many journal lines are searched for the last exit: more than etcd logs during its start. */
    private static final int MAX_LOG_LINES = 500;

    private static final Pattern RESULT = Pattern.compile("[^ :]+: Failed with result '([a-z-]{1,20})'\\.");

    private record Event(Symptom symptom, MemberId member, long nanos) {}

    private final EtcdUnit unit;
    private final AbsenceTracker absences = new AbsenceTracker();
    private final List<Event> events = new ArrayList<>();

    private @Nullable ClusterView previous;
    private @Nullable Long maintenanceNanos;

    /** The unit while the local member last served. Exits before that are failed starts, which a diagnosis explains. */
    private @Nullable UnitState servingUnit;

    private List<Object> previousProcesses = List.of();
    private ServiceResult lastResult = ServiceResult.NONE;

    public RecentEvents(EtcdUnit unit) {
        this.unit = unit;
    }

    /** Records a health check, and returns the view with the resulting findings and absences. */
    public ClusterView apply(ClusterView view, Optional<UnitState> state, CachedDisruption.State record) {
        long now = view.observedAtNanos();
        events.removeIf(event -> now - event.nanos() > WINDOW.toNanos()
                || view.find(event.member()).isEmpty());
        view.localMember().ifPresent(local -> state.ifPresent(current -> recordExit(view, local, current)));
        List<Object> processes = List.of(
                state.flatMap(UnitState::invocationId),
                view.observations().stream()
                        .map(member -> member.liveness() == Liveness.DEAD)
                        .toList());
        boolean stoppedOrStarted = !previousProcesses.isEmpty() && !processes.equals(previousProcesses);
        previousProcesses = processes;
        if (stoppedOrStarted || record instanceof CachedDisruption.State.Present) {
            // A member that was stopped has not lost contact, and its stop explains an election.
            maintenanceNanos = now;
            events.removeIf(event -> event.symptom() != Symptom.CRASHING);
        }
        if (view.quorum() == Quorum.SERVING) {
            boolean planned = maintenanceNanos != null && now - maintenanceNanos < MAINTENANCE_MARGIN.toNanos();
            if (previous != null && !planned) {
                recordChanges(previous, view);
            }
            previous = view;
        }
        return view.with(copy -> copy.absences(absences.update(view, record))).withFindings(findings(now));
    }

    private void recordExit(ClusterView view, Member local, UnitState state) {
        if (servingUnit != null && (state.restarts() > servingUnit.restarts() || state.isAutoRestarting())) {
            events.add(new Event(Symptom.CRASHING, local.id(), view.observedAtNanos()));
            lastResult = state.isAutoRestarting() ? state.result() : readLastResult();
            servingUnit = null;
        } else if (state.restarts() == 0 && state.isActive()) {
            // Someone has started etcd since.
            events.removeIf(event -> event.symptom() == Symptom.CRASHING);
        }
        if ((state.isActive() || state.isAwaitingReadiness()) && view.isServing(local)) {
            servingUnit = state;
        }
    }

    /** Reads from the journal how etcd last exited. systemd resets the unit's result when it starts etcd again. */
    private ServiceResult readLastResult() {
        try {
            return unit.logTail(MAX_LOG_LINES).stream()
                    .map(RESULT::matcher)
                    .filter(Matcher::matches)
                    .map(match -> ServiceResult.parse(match.group(1)))
                    .reduce(ServiceResult.NONE, (earlier, later) -> later);
        } catch (UnitException e) {
            log.debug("Cannot read why etcd exited: {}", e.getMessage());
            return ServiceResult.NONE;
        }
    }

    private void recordChanges(ClusterView before, ClusterView view) {
        // A member whose port is still open is busy, as during a defragmentation.
        before.servingVoters().stream()
                .filter(voter -> view.liveness(voter) == Liveness.UNKNOWN)
                .forEach(voter -> events.add(new Event(Symptom.FLAPPING, voter.id(), view.observedAtNanos())));
        if (leaderTerm(view) > leaderTerm(before) && leaderTerm(before) > 0) {
            view.localId().ifPresent(id -> events.add(new Event(Symptom.ELECTIONS, id, view.observedAtNanos())));
        }
    }

    /** Returns the highest term of a serving voter, or 0. A member that is cut off raises its term to no effect. */
    private static long leaderTerm(ClusterView view) {
        return view.servingStatuses().mapToLong(MemberStatus::raftTerm).max().orElse(0);
    }

    private List<Finding> findings(long now) {
        List<Finding> findings = new ArrayList<>();
        Map<List<Object>, List<Event>> histories = events.stream()
                .collect(Collectors.groupingBy(
                        event -> List.of(event.symptom(), event.member()), LinkedHashMap::new, Collectors.toList()));
        for (List<Event> history : histories.values()) {
            Event last = history.get(history.size() - 1);
            boolean ongoing = history.size() >= MIN_EVENTS.getOrDefault(last.symptom(), 0)
                    && now - last.nanos() <= QUIET_PERIOD.toNanos();
            if (last.symptom() == Symptom.CRASHING) {
                findings.add(Finding.of(
                        ongoing ? Symptom.CRASHING : Symptom.CRASHED,
                        last.member(),
                        new Detail.Exits(history.size(), lastResult)));
            } else if (ongoing) {
                findings.add(Finding.of(last.symptom(), last.member(), new Detail.Count(history.size())));
            }
        }
        return findings;
    }
}
