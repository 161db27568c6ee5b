package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.PeerSettings;
import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Plans how a changed peer URL takes effect: {@code etcdctl member update}, and then a restart, unless etcd is down or
 * has already been restarted. A serving member is stopped before the update, unless the update needs its vote.
 *
 * <p>From the update to the start, no peer can connect to the member. So the update is advised only if the restart can
 * follow.
 */
final class PeerUrlPlanner extends Rows {

    private static final String UPDATE = "Make sure that the configured peer URL is right. To update the member list";

    private final Member member;
    private final Optional<PeerSettings> settings;

    private PeerUrlPlanner(Assessment state, GatePreview gates, Member member) {
        super(state, gates);
        this.member = member;
        this.settings = state.host().peerSettings();
    }

    /** Returns the plan, or empty if the peer URL is unchanged or something else has to be repaired first. */
    static Optional<Plan> plan(Assessment state, GatePreview gates) {
        return state.member().flatMap(member -> new PeerUrlPlanner(state, gates, member).plan());
    }

    /** Plans the change, but first rules out that this host is a clone, whose original the update would cut off. */
    private Optional<Plan> plan() {
        Optional<Plan> move = planMove();
        if (!target.hasForeignAddress(member) || findChange().isEmpty()) {
            return move;
        }
        if (!state.examined()) {
            return move.map(plan -> Plan.of(RepairAction.DIAGNOSE, Steps.SHOW_PEER_URL_UPDATE));
        }
        return state.peerUrlTaken() ? move.map(this::unlessClone) : move;
    }

    private Plan unlessClone(Plan move) {
        Step stop = Step.here(
                "The member's listed peer URL accepts connections. If {this host} is a clone, stop its etcd",
                Control.STOP);
        Step update = move.steps().get(move.steps().size() - 1);
        return Plan.manualFix(stop)
                .or(update.withPurpose("If no other host runs {this member}, apply its new peer URL")
                        .optional());
    }

    private Optional<Plan> planMove() {
        // A member that serves without this host's etcd has not moved here.
        boolean canMove = target.quorum() == Quorum.SERVING
                && (isServing() || !(state.needsNewData() || target.mayLackLocalWrites() || target.isServing(member)));
        if (!canMove) {
            return Optional.empty();
        }
        PeerUrlChange change = findChange().orElse(null);
        if (change == null) {
            // The member list may have been updated without the restart.
            return state.peerUrlChange()
                    .filter(outdated -> needsRestart())
                    .flatMap(outdated -> restartActions())
                    .map(restart ->
                            Plan.manualFix(new Step(Place.HERE, "To let etcd use its new peer URL", restart, null)));
        }
        if (member.learner()) {
            // Before 3.5.31 and 3.6.12, an update turns a learner into a voter. One that serves is promoted first.
            return isServing() ? Optional.empty() : Optional.of(rejoin());
        }
        Step update = updateMemberList(state, change);
        if (!needsRestart()) {
            return Optional.of(ifListening(update));
        }
        return restartActions()
                .map(restart -> new Step(Place.HERE, UPDATE + " and restart etcd", combine(change, restart), null))
                .map(this::ifListening);
    }

    /**
     * Combines the update with the restart, stopping a serving member first if the quorum allows it. The others dial
     * the new URL at once, so a leader that still listens on the old one can lose its followers.
     */
    private List<Action> combine(PeerUrlChange change, List<Action> restart) {
        if (!isServing() || needsOutage()) {
            return Stream.concat(updateMemberList(state, change).actions().stream(), restart.stream())
                    .toList();
        }
        List<URI> otherEndpoints = otherVoters().stream()
                .flatMap(other -> target.endpoint(other.id()).stream())
                .toList();
        return List.of(
                Operate.STOP,
                update(change, EtcdctlCommand.of(otherEndpoints, state.host().config())),
                Operate.START);
    }

    private boolean needsOutage() {
        return !target.members().orElseThrow().canSpareVoter();
    }

    static Step updateMemberList(Assessment state, PeerUrlChange change) {
        return Step.here(
                UPDATE,
                update(change, EtcdctlCommand.of(state.target(), state.host().config())));
    }

    static Etcdctl update(PeerUrlChange change, Etcdctl etcdctl) {
        return etcdctl.with(
                "member", "update", change.member().id().hex(), "--peer-urls=" + change.joinConfiguredUrls());
    }

    /** Finds a change between the member list and etcd's next start. A running etcd may still have the old URLs. */
    private Optional<PeerUrlChange> findChange() {
        return settings.isEmpty()
                ? state.peerUrlChange()
                : PeerUrlChange.find(member, settings.get().advertisedUrls())
                        .filter(change -> !change.isPossibleAlias());
    }

    private boolean needsRestart() {
        if ((!isServing() && state.process() != ProcessState.RUNNING)
                || state.host().node().spelling().supervisor() == Supervisor.KUBELET) {
            return false;
        }
        // If the settings of the running etcd are unknown, only its listed port shows whether it has moved.
        return settings.filter(known -> known.runningUrls().isPresent())
                .map(PeerSettings::isPending)
                .orElseGet(() -> !state.refusingPeers().contains(member));
    }

    /** Returns the actions that restart etcd, or empty if that has to wait. */
    private Optional<List<Action>> restartActions() {
        if (!gates.nextStartAfterUpdate().isEmpty()) {
            return Optional.empty();
        }

        List<Member> others = state.otherMembers();
        if (state.cluster().isSplit()) {
            // The agent stops no member during a split, which ends only once the other hosts can join.
            return others.isEmpty() ? Optional.of(List.of(Control.RESTART)) : Optional.empty();
        }
        if (gates.restartAfterUpdate(needsOutage()).isEmpty()) {
            return Optional.of(List.of(
                    new Operate(OperationRequest.of(OperationKind.RESTART).withAllowOutage(needsOutage()))));
        }
        // The quorum does not depend on a member that is cut off. Several of them would wait for each other's gates.
        return isServing() ? Optional.empty() : Optional.of(List.of(Control.STOP, Operate.START));
    }

    private Plan ifListening(Step step) {
        return settings.map(PeerSettings::listening).orElse(true)
                ? Plan.manualFix(step)
                : Plan.manualFix(Step.manual(
                                "etcd would not listen on its configured peer URL. Correct listen-peer-urls or"
                                        + " initial-advertise-peer-urls"))
                        .or(step.withPurpose("If NAT or a proxy forwards that address, apply it")
                                .optional());
    }

    private Plan rejoin() {
        return Plan.manualFix(Step.here(
                "If the configured peer URL is right, add this learner again",
                Control.STOP,
                Steps.joinInPlaceOf(member, target)));
    }
}
