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
 * Starts a rollout: chooses its members, and checks that the whole cluster is ready. {@link Rollout#next} then decides
 * whose turn it is.
 */
public final class RolloutPlanner {

    /**
     * How long to wait for missing agents, because one that was just installed appears in the registry a moment later.
     * This is well below the ten seconds after which etcd-agentctl gives up.
     */
    private static final Duration AGENTS_APPEAR = Duration.ofSeconds(6);

    private static final Duration LOOK_FOR_AGENTS = Duration.ofMillis(500);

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
    Rollout declare(LocalNode node, RolloutRequest request, String requestedBy, Optional<IdempotencyKey> key)
            throws RequestRefusedException {
        try {
            // Read before everything else: if somebody starts a rollout during the other reads, this number changes.
            long declarations = store.declarations();
            Optional<Rollout> repeated = repeated(key);
            if (repeated.isPresent()) {
                return repeated.get();
            }
            Optional<Rollout> active = active(node);
            if (active.isPresent()) {
                throw new RequestRefusedException(
                        Reason.CONFLICT,
                        inTheWay(active.get()),
                        ConflictView.of(active.get().view()));
            }
            ClusterView cluster = deps.cluster();
            Rollout next = planned(node, request, requestedBy, key, cluster);
            List<GateView> closed = Gate.failed(gates(next.view(), cluster));
            if (!closed.isEmpty()) {
                throw new RequestRefusedException(
                        "no rollout was started: blocked by " + Gate.joinNames(closed) + ": "
                                + closed.get(0).evidence(),
                        closed);
            }
            Optional<Rollout> declared = store.declare(next, declarations);
            if (declared.isPresent()) {
                return declared.get();
            }
            // Another rollout was started first: by the same request, sent twice, or by somebody else.
            return repeated(key)
                    .orElseThrow(() -> new RequestRefusedException(
                            Reason.CONFLICT,
                            "another rollout was started at the same time; see: etcd-agentctl rollout"));
        } catch (CoordinationException e) {
            throw new RequestRefusedException(Reason.NOT_READY, e.getMessage());
        }
    }

    /** Makes a dry run: returns what would be started now, with every gate, open or closed. Writes nothing. */
    RolloutView rehearse(LocalNode node, RolloutRequest request, String requestedBy) throws RequestRefusedException {
        ClusterView cluster = deps.cluster();
        Rollout plan = planned(node, request, requestedBy, Optional.empty(), cluster);
        List<GateView> gates = gates(plan.view(), cluster);
        gates.add(noOtherRollout(node));
        List<GateView> closed = Gate.failed(gates);
        String message = (closed.isEmpty()
                        ? "it is possible now"
                        : "it is not possible now, blocked by " + Gate.joinNames(closed))
                + "; nothing was started";
        return plan.asPlan(message, gates);
    }

    /** The requested rollout, as it would start now. Makes no calls. */
    private Rollout planned(
            LocalNode node,
            RolloutRequest request,
            String requestedBy,
            Optional<IdempotencyKey> key,
            ClusterView cluster)
            throws RequestRefusedException {
        Optional<MaintenanceWindow> window = window(request);
        List<RolloutMemberView> members = members(request, cluster, time.timestamp());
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
                olderThan(request).map(EtcdVersion::toString).orElse(null),
                request.window(),
                null,
                window.map(known -> "no member is stopped outside of the window " + known.text()).stream()
                        .toList(),
                List.of(),
                members,
                0);
        List<String> meant = members.stream().map(RolloutMemberView::id).toList();
        List<String> others = all(cluster).stream()
                .map(member -> member.id().hex())
                .filter(id -> !meant.contains(id))
                .toList();
        return new Rollout(
                node.cluster().hex(),
                view,
                others,
                null,
                key.orElse(null),
                window.map(MaintenanceWindow::text).orElse(null));
    }

    private static Optional<MaintenanceWindow> window(RolloutRequest request) throws RequestRefusedException {
        try {
            return Optional.ofNullable(request.window()).map(MaintenanceWindow::parse);
        } catch (DateTimeException e) {
            throw invalid(String.valueOf(e.getMessage()));
        }
    }

    /** Members of this version or a newer one are skipped. */
    private static Optional<EtcdVersion> olderThan(RolloutRequest request) {
        return Optional.ofNullable(request.ifVersionOlderThan()).flatMap(EtcdVersion::parse);
    }

    /** The rollout that was started with the same key. */
    private Optional<Rollout> repeated(Optional<IdempotencyKey> key)
            throws CoordinationException, RequestRefusedException {
        if (key.isEmpty()) {
            return Optional.empty();
        }
        for (Rollout known : store.history()) {
            IdempotencyKey earlier = known.key();
            if (earlier != null && key.get().isRetryOf(earlier, "rollout", ConflictView.of(known.view()))) {
                return Optional.of(known);
            }
        }
        return Optional.empty();
    }

    /** The rollout that is running or paused. One that came with another cluster's data does not count. */
    private Optional<Rollout> active(LocalNode node) throws CoordinationException {
        return store.current().filter(rollout -> rollout.active() && rollout.isOf(node.cluster()));
    }

    private static String inTheWay(Rollout active) {
        return "rollout " + active.id() + ", requested by " + active.view().requestedBy() + ", " + active.standing()
                + " (" + active.view().message() + "); "
                + (active.running()
                        ? "watch it with: etcd-agentctl rollout watch"
                        : "resume or abort it first: etcd-agentctl rollout resume, etcd-agentctl rollout abort");
    }

    /**
     * The chosen members in the planned order, followers by ID and the leader last. A dry run gives the reason for each
     * place, which may not hold later. Makes no calls.
     */
    static List<RolloutMemberView> members(RolloutRequest request, ClusterView cluster, String now)
            throws RequestRefusedException {
        List<String> names = request.members();
        List<Member> chosen = names == null
                ? cluster.members().map(MemberList::voters).orElse(List.of())
                : named(names, all(cluster));
        Optional<MemberId> leader = cluster.statuses()
                .filter(MemberStatus::isLeader)
                .map(MemberStatus::memberId)
                .findFirst();
        Optional<EtcdVersion> olderThan = olderThan(request);
        List<RolloutMemberView> members = new ArrayList<>();
        for (Member member : chosen) {
            String place = leader.filter(member.id()::equals).isEmpty()
                    ? "follower, by id"
                    : "last: it is the leader now, and transfers leadership before it is "
                            + (request.kind() == RolloutKind.DEFRAGMENT ? "defragmented" : "stopped");
            RolloutMemberView view = new RolloutMemberView(
                    member.id().hex(),
                    member.name(),
                    RolloutMemberState.PENDING,
                    null,
                    request.dryRun() ? place : "",
                    null,
                    null,
                    List.of(),
                    List.of(),
                    null);
            Optional<String> newEnough =
                    olderThan.isEmpty() ? Optional.empty() : newEnough(version(member, cluster), olderThan.get());
            members.add(newEnough
                    .map(why -> Rollout.become(view, RolloutMemberState.SKIPPED, why, List.of(), now))
                    .orElse(view));
        }
        return Rollout.inOrder(members, leader);
    }

    private static List<Member> all(ClusterView cluster) {
        return cluster.members().map(MemberList::members).orElse(List.of());
    }

    /** The members with these names or IDs, each once. */
    private static List<Member> named(List<String> names, List<Member> members) throws RequestRefusedException {
        List<Member> chosen = new ArrayList<>();
        for (String name : names) {
            List<Member> meant = members.stream()
                    .filter(member ->
                            member.name().equals(name) || member.id().hex().equals(name))
                    .toList();
            if (meant.size() != 1) {
                throw invalid((meant.isEmpty() ? "no member is called " : "several members are called ") + name
                        + "; the members are "
                        + members.stream().map(Member::label).collect(Collectors.joining(", ")));
            }
            if (meant.get(0).learner()) {
                throw invalid(meant.get(0).label() + " is a learner, and a rollout is for voters only");
            }
            if (!chosen.contains(meant.get(0))) {
                chosen.add(meant.get(0));
            }
        }
        return chosen;
    }

    private static RequestRefusedException invalid(String why) {
        return new RequestRefusedException(Reason.UNSUPPORTED, why + "; nothing was started");
    }

    /** Why a member is skipped because of its version; empty if it is not skipped. */
    static Optional<String> newEnough(EtcdVersion runs, EtcdVersion wanted) {
        return runs.compareTo(wanted) >= 0
                ? Optional.of("it runs etcd " + runs + ", which is not older than " + wanted)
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
    private List<GateView> gates(RolloutView plan, ClusterView cluster) {
        List<GateView> gates = new ArrayList<>(deps.gates().dryRun());
        gates.add(everyMemberHealthy(cluster));
        // If another gate is closed anyway, there is no need to wait for agents.
        Duration patience = Gate.failed(gates).isEmpty() ? AGENTS_APPEAR : Duration.ZERO;
        gates.add(everyAgentPresent(cluster, plan.membersInState(RolloutMemberState.PENDING), patience));
        Optional.ofNullable(plan.hook()).map(this::stepCanRun).ifPresent(gates::add);
        return gates;
    }

    private static GateView gate(GateId id, boolean open, String evidence, String remedy) {
        return new GateView(id, true, open, evidence, open ? null : remedy, false);
    }

    private static GateView everyMemberHealthy(ClusterView cluster) {
        List<String> sick = all(cluster).stream()
                .filter(member -> !cluster.isHealthy(member))
                .map(Member::label)
                .toList();
        boolean open = sick.isEmpty() && !cluster.observations().isEmpty();
        return gate(
                GateId.EVERY_MEMBER_HEALTHY,
                open,
                open ? "all members are healthy" : "not healthy: " + String.join(", ", sick),
                "see: etcd-agentctl health; a rollout starts only in a healthy cluster");
    }

    private GateView everyAgentPresent(ClusterView cluster, List<RolloutMemberView> members, Duration patience) {
        if (cluster.servingVoters().isEmpty()) {
            return gate(
                    GateId.EVERY_AGENT_PRESENT,
                    false,
                    "no member can read through a quorum, so it is not known which agents are running",
                    "see: etcd-agentctl health");
        }
        List<String> missing;
        try {
            missing = withoutAgent(members, patience);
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
    private List<String> withoutAgent(List<RolloutMemberView> members, Duration patience) throws CoordinationException {
        Deadline deadline = time.after(patience);
        while (true) {
            Set<String> present =
                    registry.agents().stream().map(AgentView::memberId).collect(Collectors.toSet());
            List<String> missing = members.stream()
                    .filter(member -> !present.contains(member.id()))
                    .map(Rollout::label)
                    .toList();
            if (missing.isEmpty() || deadline.isExpired()) {
                return missing;
            }
            try {
                time.signal().await(LOOK_FOR_AGENTS);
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
    private GateView stepCanRun(String step) {
        Optional<String> obstacle = deps.steps().blocker(step);
        return gate(
                GateId.HOOK_RUNNABLE,
                obstacle.isEmpty(),
                obstacle.map(why -> "the step " + step + " cannot be run on this node: " + why)
                        .orElse("the step " + step + " can be run here"),
                "install it on every node, owned by root and executable, then start the rollout again");
    }

    /** Used only for a dry run. When a rollout is started, the transaction makes sure that there is no other. */
    private GateView noOtherRollout(LocalNode node) {

        try {
            Optional<Rollout> active = active(node);
            return gate(
                    GateId.NO_OTHER_ROLLOUT,
                    active.isEmpty(),
                    active.map(RolloutPlanner::inTheWay).orElse("no other rollout is running or paused"),
                    "see: etcd-agentctl rollout");
        } catch (CoordinationException e) {
            return gate(GateId.NO_OTHER_ROLLOUT, false, e.getMessage(), "see: etcd-agentctl status");
        }
    }
}
