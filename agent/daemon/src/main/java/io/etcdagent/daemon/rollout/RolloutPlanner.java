package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.coordination.AgentRegistry;
import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.etcd.EtcdVersion;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.IdempotencyKey;
import io.etcdagent.daemon.operation.LocalNode;
import io.etcdagent.daemon.operation.Operations;
import io.etcdagent.daemon.operation.RequestRefusedException;
import io.etcdagent.daemon.operation.RequestRefusedException.Reason;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.AgentsView.AgentView;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Problem.ConflictView;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Starts a rollout: chooses its members, and checks that the whole cluster is ready. {@link Rollout#nextMember} then decides
 * whose turn it is.
 */
public final class RolloutPlanner {

    /**
     * How long to wait for missing agents, because one that was just installed appears in the registry a moment later.
     * This is well below the ten seconds after which etcd-agentctl gives up.
     */
    private static final Duration AGENT_REGISTRATION_TIMEOUT = Duration.ofSeconds(6);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(500);

    private final RolloutStore store;
    private final AgentRegistry registry;
    private final Dependencies deps;
    private final Time time;

    RolloutPlanner(RolloutStore store, AgentRegistry registry, Dependencies deps) {
        this.store = store;
        this.registry = registry;
        this.deps = deps;
        this.time = deps.time();
    }

    /** The names of the gates for a rollout, besides the stop gates. */
    public static Set<GateId> gateIds() {
        return Set.of(GateId.EVERY_MEMBER_HEALTHY, GateId.EVERY_AGENT_PRESENT, GateId.HOOK_RUNNABLE);
    }

    /**
     * Starts the rollout if no other one is active and every gate is open. A repeated request returns the rollout that
     * the first one started.
     */
    Rollout start(LocalNode node, RolloutRequest request, String requestedBy, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        try {
            // Read before everything else: if somebody starts a rollout during the other reads, this number changes.
            long pointerRevision = store.pointerRevision();
            Optional<Rollout> duplicate = findDuplicate(key);
            if (duplicate.isPresent()) {
                return duplicate.get();
            }
            Optional<Rollout> active = findActive(node);
            if (active.isPresent()) {
                throw new RequestRefusedException(
                        Reason.CONFLICT,
                        describeConflict(active.get()),
                        ConflictView.of(active.get().view()));
            }
            ClusterView cluster = deps.cluster();
            Rollout rollout = plan(node, request, requestedBy, key, cluster);
            List<GateView> failedGates = Gate.failed(checkGates(rollout.view(), cluster));
            if (!failedGates.isEmpty()) {
                throw new RequestRefusedException(
                        "no rollout was started: blocked by " + Gate.joinNames(failedGates) + ": "
                                + failedGates.get(0).evidence(),
                        failedGates);
            }
            Optional<Rollout> created = store.create(rollout, pointerRevision);
            if (created.isPresent()) {
                return created.get();
            }
            // Another rollout was started first: by the same request, sent twice, or by somebody else.
            return findDuplicate(key)
                    .orElseThrow(() -> new RequestRefusedException(
                            Reason.CONFLICT,
                            "another rollout was started at the same time; see: etcd-agentctl rollout"));
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e.getMessage());
        }
    }

    /** Makes a dry run: returns what would be started now, with every gate, open or closed. Writes nothing. */
    RolloutView dryRun(LocalNode node, RolloutRequest request, String requestedBy) throws RequestRefusedException {
        ClusterView cluster = deps.cluster();
        Rollout plan = plan(node, request, requestedBy, Optional.empty(), cluster);
        List<GateView> gates = checkGates(plan.view(), cluster);
        gates.add(checkNoOtherRollout(node));
        List<GateView> failedGates = Gate.failed(gates);
        String message = (failedGates.isEmpty()
                        ? "it is possible now"
                        : "it is not possible now, blocked by " + Gate.joinNames(failedGates))
                + "; nothing was started";
        return plan.asPlan(message, gates);
    }

    /** The requested rollout, as it would start now. Makes no calls. */
    private Rollout plan(
            LocalNode node,
            RolloutRequest request,
            String requestedBy,
            Optional<IdempotencyKey> key,
            ClusterView cluster)
            throws RequestRefusedException {
        Optional<MaintenanceWindow> window = parseWindow(request);
        List<RolloutMemberView> members = planMembers(request, cluster, time.timestamp());
        RolloutKind kind = Objects.requireNonNullElse(request.kind(), RolloutKind.RESTART);
        RolloutView view = new RolloutView(
                Operations.newId(time.now()),
                kind,
                RolloutState.RUNNING,
                (kind == RolloutKind.RESTART ? "restarting" : "defragmenting") + " members one by one",
                Objects.requireNonNullElse(request.reason(), "").strip(),
                node.qualifyRequester(requestedBy),
                time.now().truncatedTo(ChronoUnit.SECONDS).toString(),
                null,
                request.hook(),
                OperationRequest.settleTime(request.settleSeconds()).toMillis(),
                request.failureBudget(),
                versionThreshold(request).map(EtcdVersion::toString).orElse(null),
                request.window(),
                null,
                window.map(parsed -> "no member is stopped outside of the window " + parsed.text()).stream()
                        .toList(),
                List.of(),
                members,
                0);
        List<String> memberIds = members.stream().map(RolloutMemberView::id).toList();
        List<String> excludedIds = allMembers(cluster).stream()
                .map(member -> member.id().hex())
                .filter(id -> !memberIds.contains(id))
                .toList();
        return new Rollout(
                node.cluster().hex(),
                view,
                excludedIds,
                null,
                key.orElse(null),
                window.map(MaintenanceWindow::text).orElse(null));
    }

    private static Optional<MaintenanceWindow> parseWindow(RolloutRequest request) throws RequestRefusedException {
        try {
            return Optional.ofNullable(request.window()).map(MaintenanceWindow::parse);
        } catch (DateTimeException e) {
            throw invalid(String.valueOf(e.getMessage()));
        }
    }

    /** Members of this version or a newer one are skipped. */
    private static Optional<EtcdVersion> versionThreshold(RolloutRequest request) {
        return Optional.ofNullable(request.ifVersionOlderThan()).flatMap(EtcdVersion::parse);
    }

    /** The rollout that was started with the same key. */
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

    /** The rollout that is running or paused. One that came with another cluster's data does not count. */
    private Optional<Rollout> findActive(LocalNode node) throws CoordinationException {
        return store.current().filter(rollout -> rollout.isActive() && rollout.belongsTo(node.cluster()));
    }

    private static String describeConflict(Rollout active) {
        return "rollout " + active.id() + ", requested by " + active.view().requestedBy() + ", "
                + active.describeState()
                + " (" + active.view().message() + "); "
                + (active.isRunning()
                        ? "watch it with: etcd-agentctl rollout watch"
                        : "resume or abort it first: etcd-agentctl rollout resume, etcd-agentctl rollout abort");
    }

    /**
     * The chosen members in the planned order, followers by ID and the leader last. A dry run gives the reason for each
     * place, which may not hold later. Makes no calls.
     */
    static List<RolloutMemberView> planMembers(RolloutRequest request, ClusterView cluster, String now)
            throws RequestRefusedException {
        List<String> names = request.members();
        List<Member> selected = names == null
                ? cluster.members().map(MemberList::voters).orElse(List.of())
                : resolveMembers(names, allMembers(cluster));
        Optional<MemberId> leader = cluster.statuses()
                .filter(MemberStatus::isLeader)
                .map(MemberStatus::memberId)
                .findFirst();
        Optional<EtcdVersion> threshold = versionThreshold(request);
        List<RolloutMemberView> members = new ArrayList<>();
        for (Member member : selected) {
            String explanation = leader.filter(member.id()::equals).isEmpty()
                    ? "follower, by id"
                    : "last: it is the leader now, and transfers leadership before it is "
                            + (request.kind() == RolloutKind.DEFRAGMENT ? "defragmented" : "stopped");
            RolloutMemberView view = new RolloutMemberView(
                    member.id().hex(),
                    member.name(),
                    RolloutMemberState.PENDING,
                    null,
                    request.dryRun() ? explanation : "",
                    null,
                    null,
                    List.of(),
                    List.of(),
                    null);
            Optional<String> skipReason = threshold.isEmpty()
                    ? Optional.empty()
                    : versionSkipReason(version(member, cluster), threshold.get());
            members.add(skipReason
                    .map(reason -> Rollout.become(view, RolloutMemberState.SKIPPED, reason, List.of(), now))
                    .orElse(view));
        }
        return Rollout.sortMembers(members, leader);
    }

    private static List<Member> allMembers(ClusterView cluster) {
        return cluster.members().map(MemberList::members).orElse(List.of());
    }

    /** The members with these names or IDs, each once. */
    private static List<Member> resolveMembers(List<String> names, List<Member> members)
            throws RequestRefusedException {
        List<Member> selected = new ArrayList<>();
        for (String name : names) {
            List<Member> matches = members.stream()
                    .filter(member ->
                            member.name().equals(name) || member.id().hex().equals(name))
                    .toList();
            if (matches.size() != 1) {
                throw invalid((matches.isEmpty() ? "no member is called " : "several members are called ") + name
                        + "; the members are "
                        + members.stream().map(Member::label).collect(Collectors.joining(", ")));
            }
            if (matches.get(0).learner()) {
                throw invalid(matches.get(0).label() + " is a learner, and a rollout is for voters only");
            }
            if (!selected.contains(matches.get(0))) {
                selected.add(matches.get(0));
            }
        }
        return selected;
    }

    private static RequestRefusedException invalid(String reason) {
        return new RequestRefusedException(Reason.UNSUPPORTED, reason + "; nothing was started");
    }

    /** Why a member is skipped because of its version; empty if it is not skipped. */
    static Optional<String> versionSkipReason(EtcdVersion current, EtcdVersion threshold) {
        return current.compareTo(threshold) >= 0
                ? Optional.of("it runs etcd " + current + ", which is not older than " + threshold)
                : Optional.empty();
    }

    private static EtcdVersion version(Member member, ClusterView cluster) throws RequestRefusedException {
        return cluster.status(member.id())
                .flatMap(status -> EtcdVersion.parse(status.version()))
                .orElseThrow(() -> new RequestRefusedException(
                        Reason.NOT_READY,
                        "the version of etcd on " + member.label()
                                + " is not known, because it does not answer; see: etcd-agentctl health"));
    }

    /** The stop gates of this node, and the gates for all members that the rollout works on. */
    private List<GateView> checkGates(RolloutView plan, ClusterView cluster) {
        List<GateView> gates = new ArrayList<>(deps.gates().dryRun());
        gates.add(checkMembersHealthy(cluster));
        // If another gate is closed anyway, there is no need to wait for agents.
        Duration timeout = Gate.failed(gates).isEmpty() ? AGENT_REGISTRATION_TIMEOUT : Duration.ZERO;
        gates.add(checkAgentsPresent(cluster, plan.membersInState(RolloutMemberState.PENDING), timeout));
        Optional.ofNullable(plan.hook()).map(this::checkHookRunnable).ifPresent(gates::add);
        return gates;
    }

    private static GateView gate(GateId id, boolean passed, String evidence, String remedy) {
        return new GateView(id, true, passed, evidence, passed ? null : remedy, false);
    }

    private static GateView checkMembersHealthy(ClusterView cluster) {
        List<String> unhealthy = allMembers(cluster).stream()
                .filter(member -> !cluster.isHealthy(member))
                .map(Member::label)
                .toList();
        boolean passed = unhealthy.isEmpty() && !cluster.observations().isEmpty();
        return gate(
                GateId.EVERY_MEMBER_HEALTHY,
                passed,
                passed ? "all members are healthy" : "not healthy: " + String.join(", ", unhealthy),
                "see: etcd-agentctl health; a rollout starts only in a healthy cluster");
    }

    private GateView checkAgentsPresent(ClusterView cluster, List<RolloutMemberView> members, Duration timeout) {
        if (cluster.servingVoters().isEmpty()) {
            return gate(
                    GateId.EVERY_AGENT_PRESENT,
                    false,
                    "no member can read through a quorum, so it is not known which agents are running",
                    "see: etcd-agentctl health");
        }
        List<String> missing;
        try {
            missing = awaitAgents(members, timeout);
        } catch (CoordinationException e) {
            return gate(GateId.EVERY_AGENT_PRESENT, false, e.getMessage(), "see: etcd-agentctl health");
        }
        return gate(
                GateId.EVERY_AGENT_PRESENT,
                missing.isEmpty(),
                missing.isEmpty()
                        ? "every member has a running agent"
                        : "no agent is running for " + String.join(", ", missing),
                "start etcd-agent on those nodes (systemctl start etcd-agent), then check: etcd-agentctl agents");
    }

    /** The members without a running agent. Waits until there are none or the time is up. */
    private List<String> awaitAgents(List<RolloutMemberView> members, Duration timeout) throws CoordinationException {
        Deadline deadline = time.after(timeout);
        while (true) {
            Set<String> registered =
                    registry.agents().stream().map(AgentView::memberId).collect(Collectors.toSet());
            List<String> missing = members.stream()
                    .filter(member -> !registered.contains(member.id()))
                    .map(Rollout::label)
                    .toList();
            if (missing.isEmpty() || deadline.isExpired()) {
                return missing;
            }
            try {
                time.signal().await(POLL_INTERVAL);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return missing;
            }
        }
    }

    /**
     * Checks the step on this node only. If it is missing on another node, the rollout pauses before anything is
     * stopped there.
     */
    private GateView checkHookRunnable(String hook) {
        Optional<String> blocker = deps.steps().blocker(hook);
        return gate(
                GateId.HOOK_RUNNABLE,
                blocker.isEmpty(),
                blocker.map(reason -> "the step " + hook + " cannot be run on this node: " + reason)
                        .orElse("the step " + hook + " can be run here"),
                "install it on every node, owned by root and executable, then start the rollout again");
    }

    /** Used only for a dry run. When a rollout is started, the transaction makes sure that there is no other. */
    private GateView checkNoOtherRollout(LocalNode node) {

        try {
            Optional<Rollout> active = findActive(node);
            return gate(
                    GateId.NO_OTHER_ROLLOUT,
                    active.isEmpty(),
                    active.map(RolloutPlanner::describeConflict).orElse("no other rollout is running or paused"),
                    "see: etcd-agentctl rollout");
        } catch (CoordinationException e) {
            return gate(GateId.NO_OTHER_ROLLOUT, false, e.getMessage(), "see: etcd-agentctl status");
        }
    }
}
