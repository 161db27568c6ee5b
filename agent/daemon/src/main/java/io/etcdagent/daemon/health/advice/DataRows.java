package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.space.SpacePlanner;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;

/** Plans for the cluster's data: alarms, lost writes, and a quorum that depends on data that differs. */
final class DataRows extends Rows {

    DataRows(Assessment state, GatePreview gates) {
        super(state, gates);
    }

    Plan resolveCorruption() {
        if (target.alarms().stream().allMatch(target::isOrphaned)) {
            return Plan.manualFix(
                    Steps.etcdctl("To compare the hashes of the remaining members", state, "endpoint", "hashkv"),
                    Steps.etcdctl("If they match, to clear the alarm", state, "alarm", "disarm")
                            .asSequel());
        }
        return Plan.manualFix(
                Steps.etcdctl("To compare the members' hashes", state, "endpoint", "hashkv"),
                Step.at(Place.OPERATOR_CHOOSES, "To stop a member that differs from the majority", Control.STOP)
                        .asSequel(),
                Steps.etcdctl("When the hashes of all running members match", state, "alarm", "disarm")
                        .asSequel(),
                Steps.RECOVER
                        .withPurpose("Then, to replace the stopped member")
                        .on(Place.OPERATOR_CHOOSES)
                        .asSequel(),
                Steps.previewRebuild(
                                Place.OPERATOR_CHOOSES,
                                "If there is no majority, stop all members except the one to keep. To rebuild from it",
                                Optional.empty())
                        .optional());
    }

    /**
     * Plans the clearing of NOSPACE, which requires every listed member. A local member that needs replacing is first
     * removed with etcdctl, because the agent cannot take the lock.
     */
    Plan freeSpace() {
        if (!isServing() && state.member().isPresent()) {
            return needsReplacement()
                    ? Plan.of(
                            RepairAction.REMOVE,
                            withConsent(
                                            removeWithEtcdctl(
                                                    "To remove the member",
                                                    state.member().get()),
                                            "remove the member")
                                    .afterSentence("NOSPACE blocks the replacement while {this member} is listed."))
                    : readLog();
        }
        Quota quota = state.host().config().map(LocalMember::quota).orElse(Quota.UNKNOWN);
        List<Step> steps = new SpacePlanner(target, quota)
                .planFromAlarm(state.host().node().spelling().supervisor());
        // A restart is as safe as the clearing, whose gates require that all members serve.
        return Plan.of(
                        steps.get(0).operations().isEmpty() ? RepairAction.FIX_MANUALLY : RepairAction.CLEAR_ALARM,
                        steps.stream()
                                .map(step ->
                                        step.place().isHere() && !step.actions().isEmpty() ? onServingHost(step) : step)
                                .toList())
                .unlessRefusedBy(gates.clearAlarm());
    }

    /** Returns whether the cluster has lost writes, or its quorum depends on voters that were rolled back. */
    boolean hasLostWrites() {
        List<Member> serving = target.servingVoters();
        long intact = serving.stream()
                .filter(voter -> !target.rolledBackMembers().containsKey(voter.id()))
                .count();
        return target.dataLoss().cluster().isPresent() || (intact < serving.size() && intact < quorumSize());
    }

    Plan resolveLostWrites() {
        return chooseHistory().unlessRefusedBy(gates.acceptRollback());
    }

    private Plan chooseHistory() {
        Step accept = onTargetHost(Steps.ACCEPT_ROLLBACK);
        if (isServing() && findings.localChange().filter(Finding::movesData).isPresent()) {
            // A manual restore also uses a new directory, so only the operator knows which data is wanted.
            return Plan.of(
                            RepairAction.CHOOSE_CLUSTER,
                            Step.manual(
                                            "The former directory may have those writes. Going back to it loses any later ones. To do so, stop etcd on all hosts, undo the change, and start them")
                                    .optional())
                    .or(findNewerBackup().stream().toList())
                    .or(accept.withPurpose("Once the cluster has the data that you want"));
        }
        if (canKeepUniqueWrites()) {
            return keepLocalWritesOr(accept.withPurpose(
                    "To give up {this member}'s writes instead, and continue with the restored data"));
        }
        if (state.uniqueWrites().level() == Level.CERTAIN
                || (target.mayLackLocalWrites() && state.data() == Data.USABLE)) {
            return Plan.of(RepairAction.CHOOSE_CLUSTER, accept).or(keepLocalWrites());
        }
        List<Member> down = otherVoters(voter -> !target.isServing(voter));
        if (!down.isEmpty()) {
            return askHosts("To see whether the missing writes still exist", down)
                    .or(accept);
        }
        return findNewerBackup()
                .map(restore -> Plan.of(
                        RepairAction.ACCEPT_ROLLBACK,
                        restore,
                        accept.withPurpose("To go on without those writes instead")))
                .orElse(Plan.of(RepairAction.ACCEPT_ROLLBACK, accept));
    }

    /** Offers a backup on this host that has more than the cluster, as after a boot has emptied the data directory. */
    private Optional<Step> findNewerBackup() {
        return state.host()
                .rebuildSource()
                .filter(source -> source.backup().isPresent()
                        && (state.data() == Data.ABSENT
                                || target.statuses().allMatch(status -> status.revision() < source.revision())))
                .map(source -> Steps.previewRebuild(
                                otherVoters().isEmpty() ? Place.HERE : Place.WHOLE_CLUSTER,
                                (state.data() == Data.ABSENT
                                                ? "{This host} has a backup"
                                                : "A backup has more than the cluster")
                                        + " (revision " + source.revision() + "). To preview its restore",
                                source.backup())
                        .optional());
    }

    /** Returns whether some serving voters are intact, but the quorum needs a diverged one, so none can be replaced. */
    boolean dependsOnDivergedVoter() {
        int intact = intactVoters().size();
        return intact > 0 && intact < target.servingVoters().size() && intact < quorumSize();
    }

    private List<Member> intactVoters() {
        return target.servingVoters().stream()
                .filter(voter -> !target.isDiverged(voter))
                .toList();
    }

    Plan keepIntactData() {
        List<Member> diverged =
                target.servingVoters().stream().filter(target::isDiverged).toList();
        return Plan.manualFix(
                Step.manual(
                        "The quorum depends on a member whose data differs. Bring back the missing voters with their data"),
                Step.here("If that data is lost, a rebuild needs an outage. To begin it", Control.STOP)
                        .on(hosts(diverged))
                        .onlyIf(Condition.QUORUM_LOST),
                Steps.previewRebuild(
                                Place.named(intactVoters().get(0).hostName()),
                                "Then, to preview the rebuild",
                                Optional.empty())
                        .onlyIf(Condition.QUORUM_LOST));
    }
}
