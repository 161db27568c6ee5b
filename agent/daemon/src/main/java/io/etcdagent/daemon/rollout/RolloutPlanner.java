package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.cluster.assessment.LocalNode;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Poller;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.engine.IdempotencyKey;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException.Reason;
import io.etcdagent.daemon.space.SpacePlanner;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.Step;
import io.etcdagent.protocol.UnfinishedRun;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Plans and starts rollouts: selects the members and checks that the whole cluster is ready. */
final class RolloutPlanner {

    /**
     * How long to wait for missing agents, because a newly installed agent takes a moment to register. Well below the
     * 10-second timeout of etcd-agentctl.
     */
    private static final Duration AGENT_REGISTRATION_TIMEOUT = Duration.ofSeconds(6);

    /** How long to wait first for the agents of learners. It is shorter, because a learner may have none on purpose. */
    private static final Duration LEARNER_REGISTRATION_TIMEOUT = Duration.ofSeconds(2);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);
    private static final Notice NOTHING_TO_DO = Notice.of("No member requires a defragmentation.");

    private static final NextStep CHECK_HEALTH = NextStep.here("To check the cluster", Show.CAUSE);

    private final RolloutStore store;
    private final AgentRegistry registry;
    private final Operations operations;
    private final OperationServices services;

    private final ClientRollouts clients;
    private final PreflightSurvey survey;
    private final Spelling spelling;
    private final Time time;

    RolloutPlanner(
            RolloutStore store,
            AgentRegistry registry,
            Operations operations,
            OperationServices services,
            ClientRollouts clients,
            PreflightSurvey survey,
            Time time) {
        this.store = store;
        this.registry = registry;
        this.operations = operations;
        this.services = services;
        this.clients = clients;
        this.survey = survey;
        this.spelling = services.localEtcd().spelling();
        this.time = time;
    }

    /**
     * Starts the rollout if no other one is active and all gates pass. A retried request returns the rollout that the
     * first attempt started. A rollout that has nothing to do is returned as finished, and is not stored.
     */
    Rollout start(LocalNode node, RolloutRequest request, String requestedBy, Optional<IdempotencyKey> key)
            throws RequestRefusedException, CoordinationException {
        // Read first, so that the transaction fails if another rollout is started during the following reads.
        long pointerRevision = store.pointerRevision();
        Optional<Rollout> duplicate = findDuplicate(key);
        if (duplicate.isPresent()) {
            return duplicate.get();
        }
        ClusterView cluster = services.observer().observeCluster();
        Rollout rollout = plan(node, request, requestedBy, key, cluster);
        if (rollout.hasNothingToDo()) {
            return rollout.end(RolloutState.SUCCEEDED, NOTHING_TO_DO, time.timestamp());
        }
        List<GateView> failedGates = List.of();
        Optional<Rollout> previous = findPrevious(node);
        if (previous.filter(Rollout::isActive).isEmpty()) {
            // A client has each host check its own gates.
            failedGates = rollout.needsClient() ? List.of() : Gate.failed(checkGates(rollout, cluster));
            Optional<Rollout> created =
                    failedGates.isEmpty() ? create(rollout, previous, pointerRevision) : Optional.empty();
            if (created.isPresent()) {
                return created.get();
            }
        }
        // Another rollout may have been started meanwhile, by a retry of this request or by another caller.
        duplicate = findDuplicate(key);
        return duplicate.isPresent() ? duplicate.get() : joinOrRefuse(rollout, findActive(node), failedGates);
    }

    private Optional<Rollout> create(Rollout planned, Optional<Rollout> previous, long pointerRevision)
            throws CoordinationException {
        Rollout rollout = planned.withEarlier(
                previous.map(found -> UnfinishedRun.findAll(found.view())).orElse(List.of()));
        return store.create(rollout.needsClient() ? clients.renewLease(rollout) : rollout, pointerRevision);
    }

    /** Returns the latest rollout of this cluster, which is stored as interrupted if its client has gone. */
    private Optional<Rollout> findPrevious(LocalNode node) throws CoordinationException {
        Rollout stored = store.current()
                .filter(rollout -> rollout.belongsTo(node.cluster()))
                .orElse(null);
        if (stored == null) {
            return Optional.empty();
        }
        try {
            Rollout checked = clients.awaitClient(stored);
            // If the write fails, another agent has noticed it first, or the client is back.
            Optional<Rollout> written = checked.equals(stored) ? Optional.of(stored) : store.write(checked);
            return written.isPresent() ? written : store.current();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Optional.of(stored);
        }
    }

    /** Returns the active rollout if it does the same, as when the timers of several hosts fire together. */
    private static Rollout joinOrRefuse(Rollout planned, Optional<Rollout> active, List<GateView> failedGates)
            throws RequestRefusedException {
        if (active.isPresent()) {
            if (planned.isConditionalDefragmentation()
                    && active.get().isConditionalDefragmentation()
                    && active.get().isRunning()) {
                return active.get();
            }
            throw new RequestRefusedException(
                    Reason.CONFLICT,
                    describeConflict(active.get()),
                    ConflictView.of(active.get().view()));
        }
        throw failedGates.isEmpty()
                ? new RequestRefusedException(
                        Reason.CONFLICT,
                        Notice.of("Another rollout was started concurrently.").withNext(Rollout.SHOW_ROLLOUT))
                : new RequestRefusedException(
                        Notice.of(planned.view().kind().displayName() + " refused. Nothing was started."), failedGates);
    }

    /** Returns the rollout that would be started now, with the results of all gates. Does not store it. */
    RolloutView dryRun(LocalNode node, RolloutRequest request, String requestedBy)
            throws RequestRefusedException, CoordinationException {
        ClusterView cluster = services.observer().observeCluster();
        Rollout plan = plan(node, request, requestedBy, Optional.empty(), cluster);
        if (plan.hasNothingToDo()) {
            return plan.asPlan(NOTHING_TO_DO, List.of());
        }
        List<GateView> gates = plan.needsClient() ? new ArrayList<>() : checkGates(plan, cluster);
        try {
            gates.add(checkNoOtherRollout(node));
        } catch (CoordinationException e) {
            if (plan.needsClient()) {
                // The hosts' own gates have the cause.
                throw e;
            }
            gates.add(GateView.fail(GateId.NO_OTHER_ROLLOUT, e.getMessage(), CHECK_HEALTH));
        }
        String outcome = Gate.failed(gates).isEmpty() ? "all gates pass." : "the rollout would be refused.";
        Notice notice = Notice.of("Dry run: " + outcome + " Nothing was started.");
        boolean defragments = plan.view().kind() == RolloutKind.DEFRAGMENT
                && Gate.failed(gates).isEmpty();
        return plan.asPlan(
                defragments ? notice.withDetails(survey.ask(plan.view()).describeMethods()) : notice, gates);
    }

    /** Refuses to resume a rolling restart that the preflight of a remaining member would pause again. */
    void checkResume(Rollout resumed) throws RequestRefusedException, CoordinationException {
        List<GateView> failedGates = resumed.view().kind() == RolloutKind.RESTART
                ? Gate.failed(survey.ask(resumed.view()).toGates(spelling))
                : List.of();
        if (!failedGates.isEmpty()) {
            // The overrides of a rollout cannot be changed.
            throw new RequestRefusedException(
                    Notice.of(resumed.title() + " stays paused."),
                    failedGates.stream()
                            .map(gate -> gate.overridableOnlyIfIn(List.of()))
                            .toList());
        }
    }

    /** Builds the requested rollout without storing it. */
    private Rollout plan(
            LocalNode node,
            RolloutRequest request,
            String requestedBy,
            Optional<IdempotencyKey> key,
            ClusterView cluster)
            throws RequestRefusedException, CoordinationException {
        RolloutKind kind = Objects.requireNonNullElse(request.kind(), RolloutKind.RESTART);
        List<Member> leftOut = request.members() == null ? findLearnersToLeaveOut(kind, cluster) : List.of();
        List<RolloutMemberView> members = planMembers(request, cluster, leftOut, time.timestamp());
        String id = Operations.newId(time);
        List<String> notes = new ArrayList<>();
        leftOut.forEach(learner -> notes.add("The learner " + learner.label() + " is not included, because "
                + (kind == RolloutKind.DEFRAGMENT
                        ? "etcd does not defragment learners."
                        : "it has no running agent.")));
        List<String> memberIds = members.stream().map(RolloutMemberView::id).toList();
        List<Member> excluded = cluster.allMembers().stream()
                .filter(member -> !memberIds.contains(member.id().hex()))
                .toList();
        excluded.stream()
                .filter(member -> !leftOut.contains(member))
                .forEach(member -> notes.add(cluster.name(member) + " is left out."));
        RolloutView view = RolloutView.builder(
                        id,
                        kind,
                        request.clientHost() == null
                                ? node.qualifyRequester(requestedBy)
                                : requestedBy + " from " + request.clientHost(),
                        time.now().truncatedTo(ChronoUnit.SECONDS).toString())
                .notice(Notice.of(kind.displayName() + " is running."))
                .reason(Objects.requireNonNullElse(request.reason(), "").strip())
                .ifRequired(request.ifRequired())
                .settleMillis(
                        OperationRequest.settleTime(request.settleSeconds()).toMillis())
                .overrides(request.overrides())
                .subject(request.subject())
                .notes(notes)
                .members(members)
                .build();
        List<String> excludedIds =
                excluded.stream().map(member -> member.id().hex()).toList();
        return new Rollout(node.cluster().hex(), view, excludedIds, null, key.orElse(null), null);
    }

    /**
     * Returns the learners without an agent, or all of them for a defragmentation or without a quorum. A learner needs
     * new settings and versions like any member, but must not hold up the voters.
     */
    private List<Member> findLearnersToLeaveOut(RolloutKind kind, ClusterView cluster) throws CoordinationException {
        List<Member> learners =
                cluster.allMembers().stream().filter(Member::learner).toList();
        if (learners.isEmpty()
                || kind == RolloutKind.DEFRAGMENT
                || cluster.servingVoters().isEmpty()) {
            return learners;
        }
        List<String> missing = awaitAgents(
                learners.stream().map(learner -> learner.id().hex()).toList(),
                time.after(LEARNER_REGISTRATION_TIMEOUT));
        return learners.stream()
                .filter(learner -> missing.contains(learner.id().hex()))
                .toList();
    }

    /** Returns the rollout that was started with the same idempotency key. */
    private Optional<Rollout> findDuplicate(Optional<IdempotencyKey> key)
            throws CoordinationException, RequestRefusedException {
        if (key.isEmpty()) {
            return Optional.empty();
        }
        for (Rollout rollout : store.history()) {
            IdempotencyKey previousKey = rollout.idempotencyKey();
            if (previousKey != null && key.get().isRetryOf(previousKey, "rollout", ConflictView.of(rollout.view()))) {
                return Optional.of(rollout);
            }
        }
        return Optional.empty();
    }

    /** Returns the running or paused rollout, ignoring one that was restored from another cluster. */
    private Optional<Rollout> findActive(LocalNode node) throws CoordinationException {
        return store.current().filter(rollout -> rollout.isActive() && rollout.belongsTo(node.cluster()));
    }

    private static Notice describeConflict(Rollout active) {
        Notice notice = Notice.of(active.title() + ", requested by "
                + active.view().requestedBy() + ", is " + active.view().state().wireName() + ".");
        return active.isRunning()
                ? notice.withNext(NextStep.here("To watch it", Show.ROLLOUT_PROGRESS))
                : notice.withNext(NextStep.here("To resume it", Call.of(Call.Kind.RESUME_ROLLOUT)))
                        .withNext(NextStep.here("To abort it", Call.of(Call.Kind.ABORT_ROLLOUT)));
    }

    /**
     * Returns the selected members in their planned order: followers by ID, then the leader. A client has its own. For a dry run, each
     * member's message explains its position. Makes no remote calls.
     *
     * @param leftOut the members to omit if the request names none
     */
    static List<RolloutMemberView> planMembers(
            RolloutRequest request, ClusterView cluster, List<Member> leftOut, String now)
            throws RequestRefusedException {
        List<String> names = request.members();
        List<Member> selected = names == null
                ? cluster.allMembers().stream()
                        .filter(member -> !leftOut.contains(member))
                        .toList()
                : resolveMembers(names, cluster.allMembers());
        Optional<MemberId> leader = cluster.statuses()
                .filter(MemberStatus::isLeader)
                .map(MemberStatus::memberId)
                .findFirst();
        List<RolloutMemberView> members = new ArrayList<>();
        for (Member member : selected) {
            if (member.learner() && request.kind() == RolloutKind.DEFRAGMENT) {
                throw invalid(member.label() + " is a learner, which etcd does not defragment.");
            }
            boolean isLeader = leader.isPresent() && leader.get().equals(member.id());
            String role = member.learner() ? "Learner." : "Follower.";
            String explanation = (isLeader ? "Leader (transfers leadership first)." : role)
                    + (request.ifRequired() && request.kind() != RolloutKind.DEFRAGMENT
                            ? " Skipped unless a restart is pending."
                            : "");
            RolloutMemberView view =
                    RolloutMemberView.pending(member.id().hex(), member.name(), request.dryRun() ? explanation : "");
            boolean skipped = request.kind() == RolloutKind.DEFRAGMENT
                    && request.ifRequired()
                    && cluster.status(member.id())
                            .filter(status -> !status.isWorthDefragmenting())
                            .isPresent();
            members.add(
                    skipped
                            ? Rollout.withState(
                                    view, RolloutMemberState.SKIPPED, Notice.of("Too little would be freed."), now)
                            : view);
        }
        RolloutKind kind = request.kind();
        return kind != null && kind.needsClient() ? members : Rollout.sortMembers(members, leader);
    }

    /** Returns the members with the given names or IDs, without duplicates. */
    private static List<Member> resolveMembers(List<String> names, List<Member> members)
            throws RequestRefusedException {
        List<Member> selected = new ArrayList<>();
        for (String name : names) {
            List<Member> matches = members.stream()
                    .filter(member ->
                            member.name().equals(name) || member.id().hex().equals(name))
                    .toList();
            if (matches.size() != 1) {
                throw invalid((matches.isEmpty() ? "No member is named '" : "Several members are named '") + name
                        + "'. Members: " + Member.labels(members) + ".");
            }
            if (!selected.contains(matches.get(0))) {
                selected.add(matches.get(0));
            }
        }
        return selected;
    }

    private static RequestRefusedException invalid(String reason) {
        return new RequestRefusedException(
                Reason.UNSUPPORTED,
                Notice.of("Rollout refused. Nothing was started.").withDetail(reason));
    }

    /** Checks the stop gates of this node and the cluster-wide gates of the rollout. */
    private List<GateView> checkGates(Rollout plan, ClusterView cluster) {
        List<String> overrides = plan.view().overrides();
        RolloutKind kind = plan.view().kind();
        OperationRequest request = OperationRequest.of(kind.operation()).withOverrides(overrides);
        List<GateView> stopGates = operations.withPlan(services.gates().dryRun(request));
        List<GateView> gates = new ArrayList<>(adaptStopGates(stopGates, kind, cluster, spelling));
        GateView membersHealthy = checkMembersHealthy(cluster);
        boolean localHealthy = cluster.localMember().map(cluster::isHealthy).orElse(false);
        boolean othersUnhealthy = Gate.failed(gates).stream().anyMatch(gate -> gate.is(GateId.OTHERS_HEALTHY));
        boolean alreadyReported = !membersHealthy.passed() && localHealthy && othersUnhealthy;
        gates.add(alreadyReported ? membersHealthy.withCause(GateId.OTHERS_HEALTHY) : membersHealthy);
        // Do not wait for agents if another gate has already failed.
        Duration timeout = Gate.failed(gates).isEmpty() ? AGENT_REGISTRATION_TIMEOUT : Duration.ZERO;
        Deadline deadline = time.after(timeout);
        gates.add(checkAgentsPresent(plan, cluster, deadline));
        GateView ownPreflight = gates.stream()
                .filter(gate -> gate.is(GateId.PREFLIGHT))
                .findFirst()
                .orElse(null);
        if (ownPreflight != null) {
            int position = gates.indexOf(ownPreflight);
            gates.remove(position);
            // The hosts may be unable to answer if another gate fails.
            boolean ask = kind == RolloutKind.RESTART && Gate.failed(gates).isEmpty();
            gates.addAll(position, checkPreflights(plan, cluster, ownPreflight, ask));
        }

        return gates;
    }

    /** Returns the preflights that stand in the way. This host's counts only if its member would be stopped. */
    private List<GateView> checkPreflights(Rollout plan, ClusterView cluster, GateView own, boolean ask) {
        String localId = cluster.localId()
                .flatMap(plan::member)
                .filter(member -> member.state() == RolloutMemberState.PENDING)
                .map(RolloutMemberView::id)
                .orElse(null);
        if (!ask) {
            return localId == null ? List.of() : List.of(own);
        }
        PreflightForecast forecast;
        try {
            forecast = survey.ask(plan.view());
        } catch (CoordinationException e) {
            return List.of(GateView.fail(GateId.PREFLIGHT, e.getMessage(), CHECK_HEALTH));
        }
        boolean ownPasses = own.passed() && !own.overridden();
        if (localId != null && !ownPasses && forecast.isBlocked(localId)) {
            // This host's gate has the values and the remedy, which an answer lacks.
            return Stream.concat(Stream.of(own), forecast.without(localId).toGates(spelling).stream())
                    .toList();
        }
        List<GateView> gates = forecast.toGates(spelling);
        if (!gates.isEmpty()) {
            return gates;
        }
        return List.of(ownPasses ? own : GateView.pass(GateId.PREFLIGHT, "It passes wherever etcd would be stopped."));
    }

    /**
     * Returns the stop gates without the options that a rollout rejects. If only an outage is in the way of a
     * defragmentation or a restart, that gate gets the commands that accept it.
     */
    static List<GateView> adaptStopGates(
            List<GateView> gates, RolloutKind kind, ClusterView cluster, Spelling spelling) {
        List<GateView> failed = Gate.failed(gates);
        boolean needsOutage = Gate.containsOnly(GateId.QUORUM_AFTER_STOP, failed)
                && failed.get(0).retryWith() != null;
        List<NextStep> steps = spelling.spell(
                kind == RolloutKind.DEFRAGMENT
                        ? new SpacePlanner(cluster, Quota.UNKNOWN).defragment(voter -> true)
                        : List.of(Step.here(
                                "To restart this member alone, which pauses the cluster",
                                new Operate(OperationRequest.of(OperationKind.RESTART)
                                        .withAllowOutage(true)))));
        return Rollout.restrictOverrides(gates).stream()
                .map(gate -> gate.hard() ? gate.withRetryWith(null) : gate)
                .map(gate -> needsOutage && !gate.passed() ? gate.withNext(steps) : gate)
                .toList();
    }

    private static GateView checkMembersHealthy(ClusterView cluster) {
        List<String> unhealthy = cluster.allMembers().stream()
                .filter(member -> !cluster.isHealthy(member))
                .map(Member::label)
                .toList();
        if (unhealthy.isEmpty() && !cluster.observations().isEmpty()) {
            return GateView.pass(GateId.ALL_MEMBERS_HEALTHY, "All members are healthy.");
        }
        String evidence = unhealthy.isEmpty()
                ? "No member list is available."
                : "Unhealthy members: " + String.join(", ", unhealthy) + ".";
        return GateView.fail(GateId.ALL_MEMBERS_HEALTHY, evidence, CHECK_HEALTH);
    }

    private GateView checkAgentsPresent(Rollout plan, ClusterView cluster, Deadline deadline) {
        if (cluster.servingVoters().isEmpty()) {
            return GateView.fail(
                    GateId.ALL_AGENTS_RUNNING,
                    "Cannot determine which agents are running: the cluster has no quorum.",
                    CHECK_HEALTH);
        }
        List<RolloutMemberView> members = plan.view().membersInState(RolloutMemberState.PENDING);
        List<RolloutMemberView> missing;
        try {
            List<String> ids =
                    awaitAgents(members.stream().map(RolloutMemberView::id).toList(), deadline);
            missing =
                    members.stream().filter(member -> ids.contains(member.id())).toList();
        } catch (CoordinationException e) {
            return GateView.fail(GateId.ALL_AGENTS_RUNNING, e.getMessage(), CHECK_HEALTH);
        }
        return missing.isEmpty()
                ? GateView.pass(GateId.ALL_AGENTS_RUNNING, "Every member has a running agent.")
                : GateView.fail(
                        GateId.ALL_AGENTS_RUNNING,
                        "No agent is running for " + Rollout.labels(missing) + ".",
                        NextStep.here("To start the agent", ControlAgent.START)
                                .on(missing.stream()
                                        .map(RolloutMemberView::name)
                                        .toList()),
                        NextStep.here("To list the running agents", Show.MEMBERS));
    }

    /** Waits until every member has an agent, and returns the IDs of those that have none at the deadline. */
    private List<String> awaitAgents(List<String> memberIds, Deadline deadline) throws CoordinationException {
        try {
            return Poller.of(time, POLL_INTERVAL)
                    .poll(deadline, () -> findMembersWithoutAgent(memberIds), List::isEmpty);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return memberIds;
        }
    }

    private List<String> findMembersWithoutAgent(List<String> memberIds) throws CoordinationException {
        Set<String> registered =
                registry.agents().stream().map(AgentView::memberId).collect(Collectors.toSet());

        return memberIds.stream().filter(id -> !registered.contains(id)).toList();
    }

    /** Checks for a dry run that no other rollout is active. An actual start relies on {@link RolloutStore#create}. */
    private GateView checkNoOtherRollout(LocalNode node) throws CoordinationException {
        return findPrevious(node)
                .filter(Rollout::isActive)
                .map(RolloutPlanner::describeConflict)
                .map(conflict -> GateView.fail(
                        GateId.NO_OTHER_ROLLOUT,
                        conflict.summary(),
                        conflict.next().toArray(NextStep[]::new)))
                .orElseGet(() -> GateView.pass(GateId.NO_OTHER_ROLLOUT, "No other rollout is running or paused."));
    }
}
