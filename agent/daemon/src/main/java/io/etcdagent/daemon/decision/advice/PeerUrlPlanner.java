package io.etcdagent.daemon.decision.advice;

import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.decision.assessment.PeerSettings;
import io.etcdagent.daemon.decision.gates.GatePreview;
import io.etcdagent.daemon.decision.steps.Steps;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.host.systemd.ManualCommands;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.EtcdctlCommand;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.ShellWords;
import java.net.URI;
import java.util.List;
import java.util.Optional;

/**
 * Plans how a changed peer URL takes effect: {@code etcdctl member update}, and then a restart, unless etcd is down or
 * has already been restarted. A serving member is stopped before the update, unless the update needs its vote.
 *
 * <p>From the update to the start, no peer can connect to the member. So the update is advised only if the restart can
 * follow.
 */
final class PeerUrlPlanner {

    private final Assessment state;
    private final GatePreview gates;
    private final ClusterView target;
    private final Member member;
    private final Optional<PeerSettings> settings;

    private PeerUrlPlanner(Assessment state, GatePreview gates, Member member) {
        this.state = state;
        this.gates = gates;
        this.target = state.target();
        this.member = member;
        this.settings = state.host().peerSettings();
    }

    /** Returns the plan, or empty if the peer URL is unchanged or something else has to be repaired first. */
    static Optional<Plan> plan(Assessment state, GatePreview gates) {
        return state.member().flatMap(member -> new PeerUrlPlanner(state, gates, member).plan());
    }

    /** The update would cut off the original of a clone, so that has to be ruled out first. */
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
        NextStep stop = new NextStep(
                "The member's listed peer URL accepts connections. If this host is a clone, stop its etcd",
                state.host().node().manualCommands().stop());
        NextStep update = move.steps().get(move.steps().size() - 1);
        return fix(stop)
                .or(update.withPurpose("If no other host runs this member, apply its new peer URL")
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
                    .flatMap(outdated -> restartCommand())
                    .map(restart -> fix(new NextStep("To let etcd use its new peer URL", restart)));
        }
        if (member.learner()) {
            // Before 3.5.31 and 3.6.12, an update turns a learner into a voter. One that serves is promoted first.
            return isServing() ? Optional.empty() : Optional.of(rejoin());
        }
        NextStep update = updateMemberList(state, change);
        if (!needsRestart()) {
            return Optional.of(ifListening(update));
        }
        return restartCommand()
                .map(restart -> new NextStep(update.purpose() + " and restart etcd", combine(change, restart)))
                .map(this::ifListening);
    }

    /** The others dial the new URL at once, so a leader that still listens on the old one can lose its followers. */
    private String combine(PeerUrlChange change, String restart) {
        if (!isServing() || needsOutage()) {
            return updateMemberList(state, change).command() + " && " + restart;
        }
        List<URI> otherEndpoints = state.otherMembers().stream()
                .filter(other -> !other.learner())
                .flatMap(other -> target.observation(other.id()).stream())
                .flatMap(other -> other.endpoint().stream())
                .toList();
        return "etcd-agentctl stop && "
                + EtcdctlCommand.of(otherEndpoints, state.host().config()) + " " + updateArguments(change) + " && "
                + Steps.START.command();
    }

    private boolean needsOutage() {
        return target.members().orElseThrow().voters().size() <= 2;
    }

    static NextStep updateMemberList(Assessment state, PeerUrlChange change) {
        return Steps.etcdctl(
                "If the configured peer URL is right, update the member list", state, updateArguments(change));
    }

    private static String updateArguments(PeerUrlChange change) {
        return "member update " + change.member().id().hex() + " --peer-urls="
                + ShellWords.quote(change.joinConfiguredUrls());
    }

    private boolean isServing() {
        return state.process() == ProcessState.SERVING;
    }

    /** Compares the member list with etcd's next start, because a running etcd may still have the former URLs. */
    private Optional<PeerUrlChange> findChange() {
        return settings.isEmpty()
                ? state.peerUrlChange()
                : PeerUrlChange.find(member, settings.get().advertisedUrls())
                        .filter(change -> !change.isPossibleAlias());
    }

    private boolean needsRestart() {
        if ((!isServing() && state.process() != ProcessState.RUNNING)
                || state.host().node().manualCommands().isStaticPod()) {
            return false;
        }
        // If the settings of the running etcd are unknown, only its listed port shows whether it has moved.
        return settings.filter(known -> known.runningUrls().isPresent())
                .map(PeerSettings::isPending)
                .orElseGet(() -> !state.refusingPeers().contains(member));
    }

    /** Returns the command that restarts etcd, or empty if that has to wait. */
    private Optional<String> restartCommand() {
        if (!gates.nextStartAfterUpdate().isEmpty()) {
            return Optional.empty();
        }
        ManualCommands commands = state.host().node().manualCommands();
        List<Member> others = state.otherMembers();
        if (state.cluster().isSplit()) {
            // The agent stops no member during a split, which ends only once the other hosts can join.
            return others.isEmpty() ? Optional.of(commands.restart()) : Optional.empty();
        }
        if (gates.restartAfterUpdate(needsOutage()).isEmpty()) {
            return Optional.of("etcd-agentctl restart" + (needsOutage() ? " --allow-outage" : ""));
        }
        // The quorum does not depend on a member that is cut off. Several of them would wait for each other's gates.
        return isServing() ? Optional.empty() : Optional.of(commands.stop() + " && " + Steps.START.command());
    }

    private Plan ifListening(NextStep step) {
        return settings.map(PeerSettings::listening).orElse(true)
                ? fix(step)
                : fix(NextStep.manual("etcd would not listen on its configured peer URL. Correct listen-peer-urls or"
                                + " initial-advertise-peer-urls"))
                        .or(step.withPurpose("If NAT or a proxy forwards that address, apply it")
                                .optional());
    }

    private Plan rejoin() {
        return fix(new NextStep(
                "If the configured peer URL is right, add this learner again",
                state.host().node().manualCommands().stop() + " && "
                        + Steps.replace(target, member).command()));
    }

    private static Plan fix(NextStep step) {
        return Plan.of(RepairAction.FIX_MANUALLY, step);
    }
}
