package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.Assessment.Remedy.Urgency;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;

/** Plans for this host: its faults, the start of its member, and the wait for its agent. */
final class HostRows extends Rows {

    HostRows(Assessment state, GatePreview gates) {
        super(state, gates);
    }

    boolean isOperating() {
        // A rebuilt cluster inherits that alarm, and its verification waits until the operator has disarmed it.
        return state.intent() == Intent.OPERATING
                && !(isServing() && otherVoters().isEmpty() && hasAlarm(Alarm.Type.CORRUPT));
    }

    Plan fixHost() {
        return Plan.of(RepairAction.FIX_MANUALLY, state.remedy().orElseThrow().steps());
    }

    /**
     * Advises fixing the host, with a replacement as the alternative if etcd cannot create its data directory. The
     * setting or a mount is then more likely at fault than the data.
     */
    Plan fixHostOr(Plan next) {
        if (next.obstacle().filter(gate -> gate.is(GateId.PREFLIGHT)).isPresent()) {
            // That gate only repeats the diagnosis.
            return fixHost()
                    .or(Step.here("Then ask for the next step", Show.PROGRESS).asSequel());
        }
        boolean mayBeElsewhere = next.action() == RepairAction.RECOVER
                && state.data() == Data.ABSENT
                && state.settingsInError().contains(ConfigItem.setting("data-dir"));
        return mayBeElsewhere
                ? fixHost()
                        .or(Steps.RECOVER
                                .withPurpose("Only if its data is lost, replace the member")
                                .optional())
                : fixHost().before(next);
    }

    /**
     * Returns whether this host or its network is at fault, which replacing the member would not repair. False for a
     * stopped member that only needs a start, which does no harm.
     */
    boolean hasLocalFault() {
        return state.findings().localFault().isPresent()
                && state.cluster().successor().isEmpty()
                && (state.process() == ProcessState.RUNNING || (!isServing() && needsReplacement()));
    }

    boolean hasSlowLeader() {
        return findings.slowLeader().isPresent()
                && !target.observations().stream().allMatch(MemberObservation::isHealthy);
    }

    Plan fixLocalFault() {
        // Another agent may have better evidence than this one's failed probe.
        Finding fault = state.findings().localFault().orElseThrow();
        return fix(firstProblem()
                .filter(first -> first.rank(target).compareTo(fault.rank(target)) < 0 && first.explains(fault, target))
                .orElse(fault));
    }

    Plan fixSlowLeader() {
        return fix(findings.slowLeader().orElseThrow());
    }

    Plan fixFirstProblem() {
        return fix(firstProblem().orElseThrow());
    }

    /** Returns whether etcd runs despite a fault in its files or settings, which may also keep the agent out. */
    boolean runsWithFault() {
        return gates.observation().unitMatches(UnitState::isActive) && hasRemedy(Urgency.BEFORE_RETRY);
    }

    boolean hasRemedyForUnknownQuorum() {
        return target.quorum() == Quorum.UNKNOWN && state.remedy().isPresent();
    }

    Optional<Finding> firstProblem() {
        return findings.stream()
                .filter(finding -> finding.symptom() != Symptom.DOWN && !finding.is(Symptom.Category.WARNING))
                .findFirst();
    }

    boolean needsExamination() {
        return !state.examined() && !isServing();
    }

    /** Returns whether etcd is down but could serve with its data. Otherwise even a safe start is not advised. */
    boolean couldServe() {
        return isDown()
                && !state.needsNewData()
                && state.data() != Data.SUSPECT
                && !hasAlarm(Alarm.Type.CORRUPT)
                && !state.failure().equals(Optional.of(DiagnosisId.SETTINGS_UNLIKE_DATA));
    }

    Plan start() {
        return chooseStart().unlessRefusedBy(gates.start());
    }

    private Plan chooseStart() {
        if (state.intent() == Intent.KEEP_RUNNING) {
            // An interrupted membership change waits for a quorum, which may need this member.
            return target.quorum() == Quorum.SERVING || state.process() != ProcessState.DOWN
                    ? await()
                    : startUnlessRestored(startUnit("To start etcd"));
        }
        // The agent operates only on a member whose ID it knows.
        Step start = state.cluster().localMember().isPresent() ? Steps.START : startUnit("To start etcd");
        if (state.osError().equals(Optional.of(OsError.NOT_ENABLED))) {
            start = Step.here(
                    "To start it now and at every boot",
                    Control.ENABLE,
                    start.actions().get(0));
        }
        return startUnlessRestored(start);
    }

    /**
     * Advises a start, with a warning if the vote of a restored host could erase writes. A restore of the whole host
     * also restores the high-water mark, so without a quorum only the operator can know of it.
     */
    private Plan startUnlessRestored(Step start) {
        List<Member> stopped = otherVoters(voter -> target.liveness(voter) != Liveness.ALIVE);
        // An agent that has seen a quorum since its own start runs on a host that was not restored since.
        if (stopped.isEmpty() || !target.couldElectLeaderWithoutWrites() || target.quorumSeen()) {
            return Plan.of(RepairAction.START, start);
        }
        return Plan.of(
                RepairAction.START,
                start.withPurpose("To start the member, unless {this host} was restored from a snapshot"),
                Steps.START
                        .withPurpose(
                                "If {this host} was restored, its vote could erase writes. To start first those that were not")
                        .on(hosts(stopped))
                        .optional());
    }

    /**
     * Returns whether a crash-looping etcd without data may bootstrap a new cluster. Only a running peer prevents that,
     * and a rebuild stops it.
     */
    boolean mayBootstrap() {
        return state.process() == ProcessState.CRASH_LOOP
                && state.data() == Data.ABSENT
                && target.quorum() != Quorum.SERVING;
    }

    Plan stopRestartLoop() {
        return Plan.of(
                RepairAction.STOP,
                Step.here("To stop the restart loop, which could bootstrap an empty cluster", Control.STOP));
    }

    /** Adds where etcd's log is, if etcd has failed and the agent has found nothing in that file, or may not read it. */
    Plan withLogFile(Plan plan) {
        boolean failed = gates.observation()
                .unitMatches(unit -> unit.activeState() == UnitState.ActiveState.FAILED || unit.isAutoRestarting());
        boolean shown = plan.steps().stream().anyMatch(step -> step.actions().contains(Control.LOG));
        return failed
                        && !shown
                        && state.examined()
                        && state.logLine().isEmpty()
                        && state.host().node().spelling().logsToFile()
                ? plan.or(Step.here("etcd's log is in a file, which may have the cause. To read it", Control.LOG)
                        .optional())
                : plan;
    }

    Plan examine() {
        return Plan.of(RepairAction.DIAGNOSE, Step.FIND_CAUSE.withPurpose("To see what to do"));
    }

    Plan checkUnit() {
        return Plan.manualFix(Step.here("To check the unit", Control.STATUS));
    }
}
