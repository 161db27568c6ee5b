package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Membership;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.Assessment.Remedy;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail.Suspicion;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.cluster.view.RemainingQuorum.Answer;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Puts the undoing of a change on this host ahead of a plan. A change is only a suspect, so it gives way to whatever is
 * proven and cannot be its effect, and it hides neither a start nor a last resort. Performs no I/O.
 */
final class UndoPlanner extends Rows {

    private final Finding change;
    private final ClusterView cluster;

    private UndoPlanner(Assessment state, GatePreview gates, Finding change) {
        super(state, gates);
        this.change = change;
        this.cluster = state.cluster();
    }

    /**
     * Returns the plan, or empty if no change could explain the failure.
     *
     * @param otherwise the plan for the case that the change was intended
     */
    static Optional<Plan> plan(Assessment state, GatePreview gates, Plan otherwise) {
        return state.findings()
                .localChange()
                .map(change -> new UndoPlanner(state, gates, change))
                .filter(UndoPlanner::couldBeCause)
                .filter(planner -> !planner.mayBeRepair() || planner.isOnlyClue(otherwise))
                .filter(UndoPlanner::canUndo)
                .map(planner -> planner.undoOr(otherwise));
    }

    private boolean couldBeCause() {
        boolean listed = state.membership() == Membership.LISTED || state.membership() == Membership.AMBIGUOUS;
        if (!listed
                || cluster.successor().isPresent()
                || state.peerUrlChange().filter(PeerUrlChange::changesHost).isPresent()) {
            return false;
        }
        if (state.needsNewData() || state.uniqueWrites().level() == Level.CERTAIN) {
            return change.movesData();
        }
        boolean untried = state.failure()
                .filter(id -> id == DiagnosisId.STOPPED || id == DiagnosisId.CHANGED_SINCE_EXIT)
                .isPresent();
        // After a move, the former directory has older data.
        return !untried
                && !change.movesData()
                && couldExplainCause()
                // Starting that unit heals, whereas the undoing would run etcd without something that it should have.
                && !state.osError().equals(Optional.of(OsError.REQUISITE))
                && !(state.process() == ProcessState.RUNNING && (mayBeStarting() || cluster.waitsForOthers()));
    }

    private boolean couldExplainCause() {
        if (state.failure().isPresent()) {
            return change.couldExplain(state.failure().get());
        }
        return state.findings().stream()
                .filter(finding -> !finding.isWarning(cluster) && finding.involves(change.member()))
                .limit(1)
                .allMatch(change::couldExplain);
    }

    /**
     * Returns whether the change followed the failure, and neither etcd's error nor the state of the data points to it.
     */
    private boolean mayBeRepair() {
        return change.detail() == Suspicion.POSSIBLE_REPAIR
                && change.action() != RepairAction.START
                && !change.changedItems().stream().allMatch(this::isInError)
                && !change.movesData();
    }

    /** Returns whether etcd runs, and the plan can only point to its log. */
    private boolean isOnlyClue(Plan otherwise) {
        return state.process() == ProcessState.RUNNING
                && state.failure().isEmpty()
                && otherwise.steps().stream().limit(1).anyMatch(step -> step.is(Control.LOG));
    }

    /** Returns how to undo a change that is no edit, as the end of a sentence, or else an empty string. */
    private static String describeUndo(List<ConfigItem> items) {
        if (items.equals(List.of(ConfigItem.BINARY))) {
            return " by reinstalling the former binary";
        }
        List<ConfigItem> paths =
                items.stream().flatMap(item -> item.namingSetting().stream()).toList();
        if (paths.size() < items.size()) {
            return "";
        }
        return paths.stream().anyMatch(ConfigItem::locatesData)
                ? " of the owner or mode"
                : " of the file's content, owner or mode";
    }

    private boolean isInError(ConfigItem item) {
        return state.settingsInError().contains(item.namingSetting().orElse(item));
    }

    /** Returns false if the undoing would put back a setup or a manifest that does not pass the preflight. */
    private boolean canUndo() {
        if (change.detail() == Suspicion.IRREVERSIBLE) {
            return false;
        }
        return change.action() == RepairAction.START || change.movesData() || canRestoreManifest();
    }

    private boolean canRestoreManifest() {
        return changedPod().map(NextStart.Pod::restorable).orElse(true);
    }

    /** Returns the static pod if all changes are in its manifest. */
    private Optional<NextStart.Pod> changedPod() {
        boolean inManifest = change.clues().items().stream()
                .allMatch(item -> item.namingSetting().isEmpty());
        return inManifest ? state.host().pod() : Optional.empty();
    }

    /** Returns whether etcd may just be starting: only the change speaks against it. A large database loads slowly. */
    private boolean mayBeStarting() {
        return state.failure().isEmpty()
                && state.findings().stream()
                        .allMatch(
                                finding -> finding.symptom() == Symptom.CHANGED || !finding.involves(change.member()));
    }

    private Plan undoOr(Plan otherwise) {
        Optional<Step> apply = applyStep(change.action() == RepairAction.START ? "Now" : "Then");
        if (change.action() == RepairAction.START && apply.isPresent()) {
            return Plan.manualFix(apply.get().afterSentence("The change was undone, but etcd still runs with it."));
        }
        // A start that is advised after a manual fix is safe with or without the undoing, so it stays unconditional.
        Optional<Step> start = otherwise.steps().stream()
                .filter(step -> otherwise.action() == RepairAction.START && step.condition() == null)
                .filter(step -> retryRemedy().isPresent())
                .map(step -> otherwise.steps().size() == 1 ? step.withPurpose("Then start the member") : step)
                .findFirst();
        // The alternative to that start is the only safe step for a restored host.
        List<Step> insteadOfStart = otherwise.steps().stream()
                .filter(step -> start.isPresent() && step.condition() != null)
                .toList();
        Plan plan = undo(start.or(() -> apply.map(Step::asSequel))).or(insteadOfStart);
        if (change.movesData()) {
            String move = "If the data was meant to move, move it there while etcd is stopped";
            return otherwise.action() == RepairAction.RECOVER
                    ? plan.or(Steps.RECOVER
                            .asDryRun()
                            .withPurpose(move + ". To copy it from the other members instead")
                            .optional())
                    : plan.or(Step.manual(move).asSequel()).or(lastResort(otherwise));
        }
        return plan.or(alternativeFix(plan.steps().get(0), otherwise)).or(lastResort(otherwise));
    }

    /** Returns the steps that replace the member or rebuild the cluster. Each keeps the condition that guards it. */
    private List<Step> lastResort(Plan otherwise) {
        List<Step> steps = new ArrayList<>(otherwise.steps());
        steps.removeIf(step -> !isLastResort(step));
        if (!steps.isEmpty()) {
            steps.set(0, steps.get(0).afterSentence("Rule out the change first."));
            if (otherwise.action() == RepairAction.DIAGNOSE) {
                // Attending to the other hosts loses nothing, so it must not be left out.
                steps.add(0, otherwise.steps().get(0).asSequel());
            }
        }
        return steps;
    }

    /**
     * Returns false for a step that discards this host's unique writes, because the steps that keep them are not shown.
     */
    private boolean isLastResort(Step step) {
        return step.condition() == Condition.QUORUM_LOST
                || step.place().equals(Place.WHOLE_CLUSTER)
                || (step.condition() == Condition.LOSS_ACCEPTED
                        && state.uniqueWrites().level() != Level.CERTAIN);
    }

    private Optional<Remedy> retryRemedy() {
        return state.remedy().filter(remedy -> state.examined() && remedy.urgency() == Remedy.Urgency.BEFORE_RETRY);
    }

    /** Returns the fix for etcd's own error as an alternative, because the change may be a coincidence. */
    private List<Step> alternativeFix(Step undo, Plan otherwise) {
        List<Step> fix = retryRemedy()
                .map(Remedy::steps)
                .orElse(otherwise.steps().stream()
                        .limit(otherwise.action() == RepairAction.FIX_MANUALLY ? 1 : 0)
                        .toList());
        // For an invalid manifest, the fix is the undoing itself.
        if (fix.isEmpty()
                || (!undo.actions().isEmpty()
                        && undo.actions().equals(fix.get(0).actions()))) {
            return List.of();
        }
        Step first = (fix.get(0).is(Control.LOG) ? fix.get(0).withPurpose("Read etcd's log") : fix.get(0))
                .afterSentence("The change may also be intended, or unrelated.");
        // The first step may only inspect what the second one corrects. Another look at the log adds nothing.
        return Stream.concat(
                        Stream.of(first.optional()),
                        fix.stream()
                                .skip(1)
                                .filter(step -> !step.is(Control.LOG))
                                .map(step -> step.condition() == null ? step.asSequel() : step))
                .toList();
    }

    private Plan undo(Optional<Step> apply) {
        List<ConfigItem> items = change.clues().items();
        // A move of the data can be undone by itself. Other changes beside a late one may be repairs.
        boolean partial = change.movesData()
                && (!canRestoreManifest() || (change.detail() == Suspicion.POSSIBLE_REPAIR && items.size() > 1));
        String purpose = partial
                ? "Undo the change of the data's location"
                : change.clues()
                        .undo()
                        .map("To undo that change, "::concat)
                        .orElse("Undo that change" + describeUndo(items));
        NextStart.Pod pod = changedPod().orElse(null);
        if (pod != null) {
            // The kubelet applies a manifest at once, so undoing the change is a restart.
            Step restore = partial
                    ? Step.manual(purpose + " in " + pod.manifest())
                    : Steps.restoreManifest(pod, state.host().node().host(), isServing());
            return Plan.manualFix(
                    isDown() || gates.stop().isEmpty() || canRestartWithoutGates()
                            ? restore
                            : Step.manual(purpose
                                    + " once the other members are healthy, because the kubelet then restarts etcd"));
        }
        Step undo = items.stream().anyMatch(ConfigItem::isOfUnit)
                ? Step.here(purpose + ", and reload the unit", UnitSpelling.RELOAD_UNITS)
                : Step.manual(purpose + (apply.isEmpty() ? "; etcd needs no restart" : ""));
        return Plan.manualFix(undo).or(apply.stream().toList());
    }

    /** Returns the step with which etcd picks up the former settings, if it needs one. */
    private Optional<Step> applyStep(String when) {
        if (isDown()) {
            // Its own gates judge the start, once the change is undone.
            return Optional.of(
                    state.intent().admits(OperationKind.START)
                            ? Steps.START.withPurpose(when + " start the member")
                            : Steps.AWAIT_AGENT);
        }
        if (change.clues().items().stream().allMatch(ConfigItem::isReloaded)) {
            return Optional.empty();
        }
        if (gates.stop().isEmpty()) {
            return Optional.of(Step.here(when + " restart the member", Operate.RESTART));
        }
        return Optional.of(
                canRestartWithoutGates()
                        ? Step.here(when + " restart etcd, while no other member is restarting", Control.RESTART)
                        : Step.here(when + " see what still stands in the way of a restart", Show.RESTART_DRY_RUN));
    }

    /**
     * Returns whether the restart may bypass the gates: the change has provably broken this member, and the quorum is
     * not known to depend on it. Members with the same change would otherwise wait for each other's gates.
     */
    private boolean canRestartWithoutGates() {
        boolean broken = !isServing()
                || state.findings().stream()
                        .anyMatch(finding -> finding.symptom().isOwnAddress() && !finding.isReported());
        boolean needed = cluster.quorum() == Quorum.SERVING
                && RemainingQuorum.of(cluster).without(change.member()).answer() == Answer.NO;
        return broken && !needed && otherRecord().isEmpty();
    }
}
