package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.assessment.StoredMembers;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** Plans for a cluster that has no quorum, or that this host cannot find. */
final class QuorumRows extends Rows {
    /** How long reads must have failed before neither a slow start nor an overload is the likely cause. */
    private static final Duration LONG_OUTAGE = Duration.ofMinutes(5);

    /** A host that has moved cannot tell whether the others still have a quorum at their old addresses. */
    private static final String ALL_REACHED = " Go on only if its preview reaches every host";

    QuorumRows(Assessment state, GatePreview gates) {
        super(state, gates);
    }

    Plan findCluster() {
        Plan plan = reachCluster();
        if (state.host().rebuildSource().isPresent()) {
            return plan.or(rebuild("Rebuild only if no member is left"));
        }
        return state.data() == Data.SUSPECT
                ? plan
                : plan.or(
                        startUnit("Only if you intend to create a new cluster").optional());
    }

    private Plan reachCluster() {
        Step join = Steps.join(List.of());
        if (state.failure().equals(Optional.of(DiagnosisId.SETTINGS_UNLIKE_DATA))) {
            // No member could dial a loopback address, so the join would be refused.
            boolean canJoin = state.host().config().stream()
                    .noneMatch(config -> EtcdSettings.isLoopbackOrWildcard(config.peerUrls()));
            return Plan.manualFix(
                    Step.here("Give etcd that member's settings back. To see which files it reads", Control.SETTINGS),
                    Step.here("Then restart it", Control.RESTART).asSequel(),
                    canJoin
                            ? join.withPurpose(
                                            "Only if the data is a copy or a leftover, give it up and join a cluster")
                                    .onlyIf(Condition.LOSS_ACCEPTED)
                            : Step.manual(
                                            "If the data is a copy or a leftover, give etcd this host's own settings instead")
                                    .asSequel());
        }
        return target.missingInitialPeers().isEmpty()
                ? Plan.of(RepairAction.JOIN, join.optional())
                : Plan.manualFix(bringBack(target.missingInitialPeers(), true), join.optional());
    }

    /** Returns whether this host has a new address, and its settings give new ones to so many others that none can meet. */
    boolean haveAllMoved() {
        return hasMoved()
                && otherVoters(voter -> findNewAddress(voter).isEmpty()).size() + 1 < quorumSize();
    }

    private boolean hasMoved() {
        return state.failure().equals(Optional.of(DiagnosisId.PEER_URL_MOVED)) && !state.needsNewData();
    }

    /** Returns the host that initial-cluster has for a member, unless that is where it is listed. */
    private Optional<String> findNewAddress(Member member) {
        return state.host().config().stream()
                .flatMap(config -> config.initialPeerUrls().stream()
                        .filter(url -> config.nameOfInitialMember(url).equals(member.name())))
                .map(UrlHost::of)
                .filter(host -> member.peerUrls().stream().map(UrlHost::of).noneMatch(host::equals))
                .findFirst();
    }

    Plan storeNewAddresses() {
        return Plan.of(
                RepairAction.REBUILD,
                rebuildAllHosts("Only if " + Place.joinNames(hosts(otherVoters()))
                        + " have moved too, a rebuild stores the new addresses." + ALL_REACHED),
                Step.manual("Otherwise give each moved host its old address and settings back, and move one at a time")
                        .sharedAs("restore-addresses", hosts(target.allMembers()))
                        .asSequel());
    }

    /** A rebuild on one host would keep only that host's data, so this names them all. */
    private Step rebuildAllHosts(String purpose) {
        List<String> hosts = target.allMembers().stream()
                .filter(Member::isStarted)
                .map(member -> findNewAddress(member).orElse(member.hostName()))
                .sorted()
                .toList();
        return Steps.previewRebuild(Place.hostList(hosts), purpose, Optional.empty())
                .onlyIf(Condition.QUORUM_LOST);
    }

    Plan restoreQuorum() {
        if (!target.otherClusters().isEmpty()) {
            OtherCluster other = target.otherClusters().get(0);
            return Plan.of(
                    RepairAction.JOIN,
                    Steps.join(other.endpoint())
                            .withPurpose("If " + other.describe() + " has replaced this one")
                            .onlyIf(Condition.LOSS_ACCEPTED));
        }
        List<Member> silent = otherVoters(voter -> target.status(voter.id()).isEmpty());
        Plan plan;
        if (needsReplacement() && otherVoters().size() < quorumSize() && silent.isEmpty()) {
            // Waiting cannot help here. Only its own host can tell whether a running member still has its files.
            List<Member> others = otherVoters().isEmpty() ? unlistedMembers() : otherVoters();
            plan = (others.isEmpty() ? Plan.of(RepairAction.REBUILD) : askHosts("To check the remaining data", others))
                    .or(rebuild("There is no quorum without {this member}"));
        } else if (otherVoters().isEmpty()) {
            plan = reviveSoleVoter();
        } else if (hasMoved()) {
            plan = reconnect(silent)
                    .or(rebuildAllHosts(
                            "If the other hosts have moved too, a rebuild stores all new addresses." + ALL_REACHED));
        } else {
            plan = reconnect(silent)
                    .or(
                            target.outage().compareTo(RepairPlanner.MIN_OUTAGE) < 0
                                    ? List.of()
                                    : rebuild("Rebuild only if a majority of the members is permanently lost"));
        }
        return (state.data() == Data.OTHER_CLUSTER || state.data() == Data.ROLLED_BACK)
                        && state.process() == ProcessState.DOWN
                ? plan.or(startUnit("Only if all members were restored from the same snapshot")
                        .on(Place.EVERY_HOST)
                        .asSequel())
                : plan;
    }

    /**
     * Returns the members that only the local data lists, as after a rollback to an earlier cluster. They may have
     * later data, and a rebuild is refused while they run.
     */
    private List<Member> unlistedMembers() {
        return StoredMembers.findUnlisted(
                state.host().rebuildSource().map(RebuildSource::storedMembers).orElse(List.of()),
                target.members().orElseThrow().members(),
                state.host().config().map(config -> ConfiguredMember.of(config, Optional.empty())));
    }

    /**
     * Plans for the only known voter, which does not serve. Its data may list a voter that the cached member list
     * lacks, after a promotion or a rollback, and etcd then waits for that voter forever.
     */
    private Plan reviveSoleVoter() {
        if (!isStalled()) {
            return readLog();
        }
        return Plan.manualFix(Step.here("To see what etcd is waiting for", Control.LOG))
                .or(rebuild("Rebuild only if it waits for a member that is permanently lost"));
    }

    /** Returns whether the local etcd runs during a long outage, and has had the time to start. */
    private boolean isStalled() {
        return state.process() == ProcessState.RUNNING
                && !state.starting()
                && target.quorum() != Quorum.UNKNOWN
                && target.outage().compareTo(LONG_OUTAGE) >= 0;
    }

    /**
     * Plans how to regain contact with the silent voters. A host that is cut off cannot tell that from members that are
     * down, and their hosts send the operator here. The first step therefore covers both, and is not another command to
     * find the cause.
     */
    private Plan reconnect(List<Member> silent) {
        if (silent.size() == 1 && hasUnusablePeerUrl(silent.get(0))) {
            return Plan.manualFix(Step.manual("The quorum needs the added member, whose peer URL "
                    + silent.get(0).peerUrls().get(0)
                    + " leads to {this host}. If that is intended, start its etcd"));
        }
        Optional<Finding> cause = findings.quorumLossCause();
        if (cause.isPresent()) {
            Plan fix = fix(cause.get());
            return silent.isEmpty()
                    ? fix
                    : fix.or(Step.FIND_CAUSE.on(hosts(silent)).optional());
        }
        List<Member> missing = silent.stream()
                .filter(voter -> target.liveness(voter) != Liveness.ALIVE)
                .toList();
        Step first = missing.isEmpty()
                ? Step.here("The other members run, but the cause was not found. To read etcd's log", Control.LOG)
                : bringBack(
                        hosts(missing), missing.stream().anyMatch(voter -> target.liveness(voter) == Liveness.UNKNOWN));
        return silent.isEmpty()
                ? Plan.manualFix(first)
                : Plan.of(
                        RepairAction.DIAGNOSE,
                        first,
                        Step.FIND_CAUSE.on(hosts(silent)).asSequel());
    }

    /** Mentions the network only if etcd may run on one of the hosts. A host that refuses connections has shown that it does not. */
    private Step bringBack(List<String> hosts, boolean mayRun) {
        boolean needsAll = target.members()
                .filter(list -> list.voters().size() == list.quorum())
                .isPresent();
        return Step.at(
                Place.named(hosts),
                "Bring back "
                        + hosts.stream()
                                .map(NextStep::sanitizeName)
                                .collect(Collectors.joining(needsAll ? " and " : " or "))
                        + ", which loses nothing"
                        + (mayRun
                                ? ". If etcd runs there, check the network and the firewalls for " + describePorts()
                                : ""));
    }

    /**
     * Selects the source that loses least: the responding member with the highest commit index, or else the best source
     * on this host. Ties go to the lowest ID, so that all hosts name the same one.
     */
    private List<Step> rebuild(String condition) {
        boolean responds =
                state.member().filter(target.statusByMember()::containsKey).isPresent();
        if (responds && state.data() == Data.ABSENT) {
            return List.of(saveDeletedData(condition + ". To save the data of the running etcd for a rebuild")
                    .onlyIf(Condition.QUORUM_LOST));
        }
        Optional<Member> latest = target.statusByMember().entrySet().stream()
                .filter(entry -> !target.isDiverged(entry.getKey()))
                .min(Comparator.comparing((Map.Entry<Member, MemberStatus> entry) ->
                                -entry.getValue().raftIndex())
                        .thenComparing(entry -> entry.getKey().id()))
                .map(Map.Entry::getKey)
                .filter(state.otherMembers()::contains);
        List<Step> steps = new ArrayList<>();
        latest.ifPresent(member -> steps.add(Steps.previewRebuild(
                Place.wholeClusterOr(member.hostName()),
                condition + ". To preview a rebuild from the latest data",
                Optional.empty())));
        // That comparison covers neither a backup nor a local member that does not respond.
        state.host()
                .rebuildSource()
                .filter(source ->
                        latest.isEmpty() || !responds || source.backup().isPresent())
                .ifPresent(source -> steps.add(previewRebuild(
                        Place.WHOLE_CLUSTER,
                        latest.isEmpty() ? condition + ". To" : "If that shows a lower revision,",
                        source)));
        if (steps.isEmpty()) {
            return List.of(Steps.previewRebuild(
                            Place.WHOLE_CLUSTER,
                            "If no member has usable data, to preview the restore of a snapshot",
                            Optional.of("FILE"))
                    .optional());
        }
        // The agent there may have started later, and would not mention a rebuild yet.
        otherVoters().stream()
                .filter(voter -> voter.isStarted()
                        && target.liveness(voter) == Liveness.ALIVE
                        && target.status(voter.id()).isEmpty())
                .forEach(voter -> steps.add(Steps.previewRebuild(
                        Place.wholeClusterOr(voter.hostName()),
                        "Another host may have a higher revision. To check that first",
                        Optional.empty())));

        if (!gates.rebuild(latest.or(state::member)).isEmpty()) {
            // The voters that stand in the way are stopped only if none of them can be serving clients.
            if (target.observations().stream().anyMatch(MemberObservation::isReady) && !isLeaderStuck()) {
                return rebuildWithoutStop();
            }
            List<Member> running = target.members().orElseThrow().voters().stream()
                    .filter(voter -> target.liveness(voter) == Liveness.ALIVE)
                    .toList();
            steps.add(
                    0,
                    Step.here(
                                    "If the running members cannot form a quorum, a rebuild must stop them. To do that",
                                    Control.STOP)
                            .on(hosts(running)));
        }
        return steps.stream().map(step -> step.onlyIf(Condition.QUORUM_LOST)).toList();
    }

    /**
     * Returns whether the leader has still not committed what was durable here before a long outage. It was elected with
     * a shorter log after a rollback. Overload cannot explain that, and no member serves under such a leader.
     */
    private boolean isLeaderStuck() {
        Mark durable = target.localId().map(target.marks().observed()::get).orElse(Mark.NONE);
        List<MemberStatus> leaders =
                target.statuses().filter(MemberStatus::isLeader).toList();
        return isStalled()
                && !leaders.isEmpty()
                && leaders.stream().allMatch(leader -> Long.compareUnsigned(leader.raftIndex(), durable.index()) < 0);
    }

    /**
     * Returns the rebuild from this host if it needs no other member to stop. Members with conflicting logs elect a
     * leader but commit nothing, so waiting does not help. The dry run names any host that would lose less.
     */
    private List<Step> rebuildWithoutStop() {
        if (!isStalled()
                || state.needsNewData()
                || !gates.rebuild(state.member()).isEmpty()) {
            return List.of();
        }
        return state.host().rebuildSource().stream()
                .map(source -> previewRebuild(
                                Place.HERE, "Rebuild only if the running members cannot form a quorum. To", source)
                        .onlyIf(Condition.QUORUM_LOST))
                .toList();
    }

    private static Step previewRebuild(Place place, String introduction, RebuildSource source) {
        return Steps.previewRebuild(
                place,
                introduction + " preview a rebuild from "
                        + (source.backup().isPresent() ? "a backup" : "the surviving data") + " (revision "
                        + source.revision() + " on {this host})",
                source.backup());
    }
}
