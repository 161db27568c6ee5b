package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.Assessment.Membership;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Plans for a host that needs a new member. */
final class ReplacementRows extends Rows {

    private static final String REPLACE = "replace the member";

    ReplacementRows(Assessment state, GatePreview gates) {
        super(state, gates);
    }

    Plan replace() {
        if (isServing()) {
            return stopServingMember();
        }
        if (state.membership() == Membership.AMBIGUOUS) {
            Step correct = state.peerUrlChange()
                    .map(change -> PeerUrlPlanner.updateMemberList(state, change))
                    .orElseGet(() -> Step.here(
                            "Correct ETCD_NAME or ETCD_INITIAL_ADVERTISE_PEER_URLS to match the member list",
                            Show.MEMBERS));
            return findLostNamesake()
                    .map(lost -> Plan.of(
                                    RepairAction.JOIN,
                                    Steps.replace(target, lost)
                                            .withPurpose("If {this host} succeeds the one at "
                                                    + UrlHost.of(lost.peerUrls().get(0))
                                                    + ", which is permanently lost"))
                            .or(correct.afterClause("Otherwise").optional()))
                    .orElseGet(() -> Plan.manualFix(retireIfReplaced().orElse(correct)));
        }
        return chooseReplacement().unlessRefusedBy(needsJoin() ? gates.join() : gates.recover());
    }

    /** Returns the step for a removed member whose name another host has taken. Its settings must not match that entry. */
    private Optional<Step> retireIfReplaced() {
        return namesakes()
                .filter(member -> state.failure().equals(Optional.of(DiagnosisId.REMOVED)))
                .map(member -> "The host at " + UrlHost.of(member.peerUrls().get(0)) + " has taken this one's place.")
                .map(fact -> Step.here(fact + " To keep etcd off here", Control.DISABLE)
                        .optional())
                .findFirst();
    }

    /** Returns the member that is down at another address, if this host has its name but none of its data. */
    private Optional<Member> findLostNamesake() {
        return namesakes()
                .filter(member -> state.data() == Data.ABSENT || state.data() == Data.OTHER_CLUSTER)
                .filter(member -> target.liveness(member) != Liveness.ALIVE
                        && gates.joinOfOtherHost(Optional.of(member)).isEmpty())
                .findFirst();
    }

    private Stream<Member> namesakes() {
        Optional<String> name =
                state.host().config().map(config -> config.settings().name().value());
        return state.otherMembers().stream().filter(member -> name.equals(Optional.of(member.name())));
    }

    private Plan chooseReplacement() {
        Step join = state.cluster()
                .successor()
                .map(other -> Steps.join(other.endpoint()))
                .orElseGet(() -> Steps.join(target.servingVoters()));
        if (state.membership() == Membership.NONE) {
            return Plan.of(RepairAction.JOIN, join.optional());
        }
        Plan plan = needsJoin()
                ? Plan.of(RepairAction.JOIN, withConsent(join, "join the cluster"))
                : Plan.of(
                        RepairAction.RECOVER,
                        withConsent(isSuspectOnly() ? Steps.RECOVER.asDryRun() : Steps.RECOVER, REPLACE));
        // Unlike a removal or a successor, a rollback of the others that no agent has noticed was nobody's decision.
        if (canKeepUniqueWrites() && state.membership() == Membership.LISTED && !needsJoin()) {
            return keepLocalWritesOr(withConsent(Steps.RECOVER, REPLACE));
        }
        // Reinstalled hosts bootstrap an empty cluster, which looks like a successor.
        if (state.uniqueWrites().level() == Level.CERTAIN
                || (state.uniqueWrites().level() == Level.POSSIBLE
                        && state.cluster().successor().isPresent())) {
            return plan.or(keepLocalWrites());
        }
        return state.membership() == Membership.REMOVED && !needsJoin()
                ? plan.or(Steps.LEAVE.withPurpose("If the removal was intended"))
                : plan;
    }

    private boolean isSuspectOnly() {
        return !state.needsNewData() && state.uniqueWrites().level() == Level.NONE;
    }

    /**
     * Plans how to take down a member that serves but needs new data. A running etcd keeps deleted files open, and
     * serves their data until it stops.
     */
    private Plan stopServingMember() {
        if (otherVoters().isEmpty() && gates.isDatabaseDamaged()) {
            // A backup of this member would be discarded as corrupt, and a stop would begin the outage.
            return Plan.manualFix(Steps.previewRebuild(
                    Place.HERE,
                    "No other member has the data. To preview the restore of a backup",
                    Optional.of("FILE")));
        }
        if (otherVoters().isEmpty()) {
            return Plan.of(
                    RepairAction.STOP,
                    state.data() == Data.ROLLED_BACK
                            ? Step.here("To rebuild the cluster from the restored data, stop etcd first", Control.STOP)
                                    .onlyIf(Condition.QUORUM_LOST)
                            : saveDeletedData(
                                            gates.isWalUnusable()
                                                    ? "To take a backup, and stop etcd for a rebuild from its database file"
                                                    : "If the files were deleted, the running etcd has the only copy. To save it and stop etcd")
                                    .onlyIf(Condition.LOSS_ACCEPTED));
        }
        if (otherVoters().size() < quorumSize() && state.member().isPresent()) {
            // Unlike a stop, a removal also reduces the size of the quorum.
            return Plan.of(
                            RepairAction.REMOVE,
                            Step.here(
                                    "To replace the member without losing the quorum",
                                    Operate.LEAVE,
                                    new Operate(Steps.joinRequest(otherVoters()))))
                    .unlessRefusedBy(gates.leave());
        }
        // The gates of the recovery show that the quorum does not depend on this member, however it is stopped.
        Step step = Steps.RECOVER.withActions(List.of(chooseStop(), Operate.RECOVER));
        return Plan.of(
                        RepairAction.STOP,
                        state.member().filter(target::isDiverged).isPresent() ? withConsent(step, REPLACE) : step)
                .unlessRefusedBy(gates.recoverAfterStop());
    }

    /** Prefers the agent's stop, which takes turns even if the step is run on several hosts at once. */
    private Action chooseStop() {
        if (!gates.stop().isEmpty()) {
            return Control.STOP;
        }
        if (gates.isDatabaseDamaged()) {
            return Steps.STOP_DESPITE_DAMAGE;
        }
        return gates.isWalUnusable() ? Steps.STOP_DESPITE_WAL : Operate.STOP;
    }
}
