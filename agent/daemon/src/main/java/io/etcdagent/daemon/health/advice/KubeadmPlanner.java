package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.kubelet.StaticPod;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Adapts a plan to a kubeadm host where that depends on the state of the host or the cluster: a start needs a manifest
 * and a kubelet, a replacement is a procedure of several steps, and etcdctl exists only in a running pod. What to do,
 * and whether it is safe, is decided as for any other host. {@link KubeadmSpelling} does the rest. Performs no I/O.
 */
final class KubeadmPlanner {

    static final Step RENEW_CERTIFICATES = Step.here(
            "Check the clocks, then renew the certificates; etcd needs no restart", KubeadmSpelling.RENEW_CERTIFICATES);

    private static final String TIMESTAMP = "$(date +%s)";

    private final Assessment state;
    private final String subState;
    private final Shell onThisHost;
    private final Set<String> linkedGuides = new HashSet<>();

    private KubeadmPlanner(Assessment state, Optional<UnitState> pod) {
        this.state = state;
        this.subState = pod.map(UnitState::subState).orElse("");
        this.onThisHost = KubeadmSpelling.requireHost(state.host().node().host());
    }

    static Plan adapt(Plan plan, Assessment state, Optional<UnitState> pod) {
        if (plan.action() == RepairAction.FIX_MANUALLY
                && state.failure().equals(Optional.of(DiagnosisId.CERTIFICATE_EXPIRED))) {
            return Plan.of(plan.action(), RENEW_CERTIFICATES);
        }
        KubeadmPlanner planner = new KubeadmPlanner(state, pod);
        List<Step> steps = new ArrayList<>();
        for (Step step : plan.steps()) {
            steps.addAll(planner.adapt(step, steps.isEmpty()));
        }
        return plan.withSteps(steps);
    }

    private List<Step> adapt(Step step, boolean first) {
        if (step.place().isHere() && (step.is(Operate.START) || step.is(Control.START))) {
            return start(step, first);
        }
        // An alternative is not written out, because its several commands would bury the first step.
        if (first && replacesThisMember(step) && canReplace()) {
            return replace(step);
        }
        Optional<String> guide = KubeadmSpelling.findGuide(step);
        if (guide.isPresent()) {
            return linkedGuides.add(guide.get()) || step.condition() == NextStep.Condition.LOSS_ACCEPTED
                    ? List.of(step)
                    : List.of();
        }
        return List.of(moveEtcdctl(step));
    }

    private List<Step> start(Step step, boolean first) {
        if (subState.equals(StaticPod.NO_MANIFEST)) {
            Step moveBack = Step.manual(
                    KubeadmSpelling.MANIFEST + " is missing. Move it back, unless etcd runs in another way");
            if (!first) {
                return List.of(moveBack.optional());
            }
            return state.host()
                    .pod()
                    .filter(NextStart.Pod::restorable)
                    .map(pod -> List.of(
                            moveBack,
                            Step.here(
                                            "If it is lost, put back the one with which the member last worked",
                                            onThisHost,
                                            new Shell(
                                                    "cp -n " + ShellWords.quote(pod.lastGood()) + " " + pod.manifest()))
                                    .optional()))
                    .orElse(List.of(moveBack));
        }
        if (!first) {
            return List.of(step);
        }
        // The kubelet keeps trying by itself, but waits up to five minutes in between.
        return List.of(
                subState.equals(StaticPod.NO_KUBELET)
                        ? step.withActions(List.of(new Shell("systemctl start kubelet")))
                                .afterSentence("The kubelet is not running.")
                        : step.beforeClause("with a restart of the kubelet and the API server"),
                Step.here("If etcd does not start, read the kubelet's log", Control.STATUS)
                        .asSequel());
    }

    /** Returns whether a step gives this host a new member. A dry run does not, and kubeadm's procedure has none. */
    private static boolean replacesThisMember(Step step) {
        return step.place().isHere()
                && step.operations().stream()
                        .anyMatch(request -> !request.dryRun()
                                && (request.kind() == OperationKind.RECOVER || request.kind() == OperationKind.JOIN));
    }

    /**
     * Returns whether the procedure suits this host. Unlike {@code leave}, it stops the member before it removes it, so
     * the others need a quorum of their own.
     */
    private boolean canReplace() {
        RemainingQuorum others = RemainingQuorum.of(state.target())
                .without(voter -> state.member().equals(Optional.of(voter)));
        return state.host()
                        .config()
                        .filter(config -> config.walDirectory().isEmpty()
                                && !config.peerUrls().isEmpty())
                        .isPresent()
                && others.answer() == RemainingQuorum.Answer.YES;
    }

    /**
     * Returns the steps of a replacement. Each can be repeated, because the plan stays the same until the last one has
     * run. The manifest leaves first: with that of the first node, an etcd without data bootstraps a new cluster. The
     * member is not removed with {@code kubeadm reset}, which deletes the data, even if it could not remove the member.
     */
    private List<Step> replace(Step step) {
        LocalMember config = state.host().config().orElseThrow();
        String data = ShellWords.quote(config.settings().dataDirectory().value().resolve("member"));
        String oldManifest = "/etc/kubernetes/etcd.yaml.removed-"
                + state.member()
                        .map(Member::id)
                        .or(state.cluster()::localId)
                        .map(MemberId::hex)
                        .orElse(TIMESTAMP);
        List<Step> steps = new ArrayList<>();
        steps.add(step.beforeClause("first stop etcd and move its files aside")
                .withActions(List.of(
                        // The steps alternate between hosts, and on another one this would cost the quorum.
                        onThisHost,
                        // If both exist, the manifest is that of the new member.
                        new Shell("{ [ ! -e " + KubeadmSpelling.MANIFEST + " ] || [ ! -e " + oldManifest + " ]; }"),
                        new Shell("systemctl stop kubelet"),
                        // Without its etcd, the API server hangs, and holds up the kubelet.
                        new Shell("{ pkill -KILL -x 'etcd|kube-apiserver' --ns 1 --nslist net || true; }"),
                        moveAside(KubeadmSpelling.MANIFEST.toString(), oldManifest),
                        moveAside(data, data + ".removed-" + TIMESTAMP),
                        new Shell("systemctl start kubelet"))));
        state.member()
                .ifPresent(member -> steps.add(Steps.remove("Then, to remove the old member", member.id())
                        .on(state.target().servingVoters().stream()
                                .filter(voter -> !voter.equals(member))
                                .map(Member::hostName)
                                .limit(1)
                                .toList())));
        steps.add(Step.here(
                "Then, to add {this member} again",
                onThisHost,
                new Shell("kubeadm join phase etcd-join --control-plane --node-name "
                        + ShellWords.quote(config.settings().name().value()) + " --apiserver-advertise-address "
                        + ShellWords.quote(UrlHost.of(config.peerUrls().get(0)).replaceAll("[\\[\\]]", "")))));
        steps.subList(1, steps.size()).replaceAll(part -> step.condition() == null ? part : part.asSequel());
        steps.add(Step.manual("Before Kubernetes 1.33, or if that fails, see " + Guides.KUBEADM_REPLACEMENT)
                .asSequel());
        linkedGuides.add(Guides.KUBEADM_REPLACEMENT);
        return steps;
    }

    private static Shell moveAside(String path, String destination) {
        return new Shell("{ [ ! -e " + path + " ] || mv " + path + " " + destination + "; }");
    }

    /**
     * Moves an etcdctl command to a serving member if the local one does not serve. Only a running pod shows its
     * files, and kubeadm gives the certificates the same paths on all hosts.
     */
    private Step moveEtcdctl(Step step) {
        List<Member> serving = state.target().servingVoters();
        boolean moves = step.place().isHere()
                && step.actions().size() == 1
                && step.actions().get(0) instanceof Etcdctl
                && state.process() != ProcessState.SERVING
                && !serving.isEmpty();
        return moves ? step.on(serving.get(0).hostName()) : step;
    }
}
