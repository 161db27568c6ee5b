package io.etcdagent.daemon.decision.advice;

import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.decision.steps.Steps;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.UrlHost;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.kubelet.StaticPod;
import io.etcdagent.daemon.host.systemd.ManualCommands;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.observation.cluster.RemainingQuorum;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.ShellWords;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Spells a plan for kubeadm's hosts, on which the agent neither stops nor starts etcd. What to do, and whether it is safe,
 * is decided as for any other host. Every plan passes through here, so none has a command that such a host refuses.
 * Performs no I/O.
 */
final class StaticPodSteps {

    static final NextStep RENEW_CERTIFICATES = new NextStep(
            "Check the clocks, then renew the certificates; etcd needs no restart", "kubeadm certs renew all");

    /** Finds the last operation in a command line that needs a unit, which is the one that the others prepare. */
    private static final Pattern OPERATION =
            Pattern.compile(".*\\betcd-agentctl (start|stop|restart|gates|recover|join|leave|rebuild|restore)\\b.*");

    private static final ManualCommands COMMANDS = ManualCommands.STATIC_POD;

    private static final String TIMESTAMP = "$(date +%s)";
    private static final String REPLACEMENT_GUIDE = ManualCommands.RUNBOOK + "#replace-a-kubeadm-member";
    private static final String RESTORE_GUIDE = ManualCommands.RUNBOOK + "#restore-a-backup-with-kubeadm";

    /**
     * The image's etcdctl, which is linked statically and so runs on the host. It is taken from the oldest etcd that
     * root runs in the host's user namespace, where no other user can choose a process's file system. The process is
     * selected when the command runs, because a printed PID could be anybody's by then, or on another host.
     */
    private static final String ETCDCTL =
            "/proc/$(pgrep -o -U 0 -x etcd --ns 1 --nslist net,user)/root/usr/local/bin/etcdctl";

    private static final Pattern BARE_ETCDCTL = Pattern.compile("(?<=^| )etcdctl(?= )");

    private final Assessment state;
    private final String subState;
    private final Set<String> linkedGuides = new HashSet<>();

    private StaticPodSteps(Assessment state, Optional<UnitState> pod) {
        this.state = state;
        this.subState = pod.map(UnitState::subState).orElse("");
    }

    /** Returns the plan with the steps of kubeadm, of the kubelet or of the runbook in place of the agent's. */
    static Plan respell(Plan plan, Assessment state, Optional<UnitState> pod) {
        if (plan.action() == RepairAction.FIX_MANUALLY
                && state.failure().equals(Optional.of(DiagnosisId.CERTIFICATE_EXPIRED))) {
            return Plan.of(plan.action(), RENEW_CERTIFICATES);
        }
        StaticPodSteps spelling = new StaticPodSteps(state, pod);
        List<NextStep> steps = new ArrayList<>();
        for (NextStep step : plan.steps()) {
            steps.addAll(spelling.respell(step, steps.isEmpty()));
        }
        return Plan.of(plan.action(), steps);
    }

    private List<NextStep> respell(NextStep step, boolean first) {
        Matcher operation = OPERATION.matcher(String.valueOf(step.command()));
        if (!operation.matches()) {
            return List.of(withEtcdctlOfImage(step));
        }
        return switch (operation.group(1)) {
            case "start" -> start(step, first);
            case "stop" -> List.of(withLocalCommand(step, COMMANDS.stop()));
            case "restart" -> List.of(withLocalCommand(step, COMMANDS.restart()));
            case "gates" -> List.of(withCommand(step, "etcd-agentctl health"));
            case "rebuild", "restore" -> link(step, RESTORE_GUIDE);
            case "leave" -> link(step, REPLACEMENT_GUIDE);
            default -> first && canSpellReplacement(step) ? replace(step) : link(step, REPLACEMENT_GUIDE);
        };
    }

    private List<NextStep> start(NextStep step, boolean first) {
        if (step.target() == null && subState.equals(StaticPod.NO_MANIFEST)) {
            NextStep moveBack = NextStep.manual(
                    ManualCommands.MANIFEST + " is missing. Move it back, unless etcd runs in another way");
            if (!first) {
                return List.of(moveBack.optional());
            }
            return state.host()
                    .pod()
                    .filter(NextStart.Pod::restorable)
                    .map(pod -> List.of(
                            moveBack,
                            new NextStep(
                                            "If it is lost, put back the one with which the member last worked",
                                            onThisHost(
                                                    "cp -n " + ShellWords.quote(pod.lastGood()) + " " + pod.manifest()))
                                    .optional()))
                    .orElse(List.of(moveBack));
        }
        if (step.target() != null || !first) {
            return List.of(withCommand(step, COMMANDS.start()));
        }
        // The kubelet keeps trying by itself, but waits up to five minutes in between.
        return List.of(
                subState.equals(StaticPod.NO_KUBELET)
                        ? withCommand(step, "systemctl start kubelet")
                                .withPurpose("The kubelet is not running. " + step.purpose())
                        : withCommand(step, COMMANDS.start())
                                .withPurpose(step.purpose() + ", restart the kubelet and the API server"),
                new NextStep("If etcd does not start, read the kubelet's log", COMMANDS.status()).optional());
    }

    /** Unlike {@code leave}, these commands stop the member before they remove it, so the others need a quorum of their own. */
    private boolean canSpellReplacement(NextStep step) {
        RemainingQuorum others = RemainingQuorum.of(state.target())
                .without(voter -> state.member().equals(Optional.of(voter)));
        return step.target() == null
                && state.host()
                        .config()
                        .filter(config -> config.walDirectory().isEmpty()
                                && !config.peerUrls().isEmpty())
                        .isPresent()
                && others.answer() == RemainingQuorum.Answer.YES;
    }

    /**
     * Each command can be repeated, because the plan stays the same until the last one has run. The manifest leaves first:
     * with that of the first node, an etcd without data bootstraps a new cluster. The member is not removed with {@code
     * kubeadm reset}, which deletes the data, even if it could not remove the member.
     */
    private List<NextStep> replace(NextStep step) {
        LocalMember config = state.host().config().orElseThrow();
        String data = ShellWords.quote(config.settings().dataDirectory().value().resolve("member"));
        String oldManifest = "/etc/kubernetes/etcd.yaml.removed-"
                + state.member()
                        .map(Member::id)
                        .or(state.cluster()::localId)
                        .map(MemberId::hex)
                        .orElse(TIMESTAMP);
        List<NextStep> steps = new ArrayList<>();
        steps.add(new NextStep(
                step.purpose() + ", first stop etcd and move its files aside",
                String.join(
                        " && ",
                        // The steps alternate between hosts, and on another one this would cost the quorum.
                        Steps.requireHost(state.host().node().host()),
                        // If both exist, the manifest is that of the new member.
                        "{ [ ! -e " + ManualCommands.MANIFEST + " ] || [ ! -e " + oldManifest + " ]; }",
                        "systemctl stop kubelet",
                        // Without its etcd, the API server hangs, and holds up the kubelet.
                        "{ pkill -KILL -x 'etcd|kube-apiserver' --ns 1 --nslist net || true; }",
                        moveAside(ManualCommands.MANIFEST.toString(), oldManifest),
                        moveAside(data, data + ".removed-" + TIMESTAMP),
                        "systemctl start kubelet")));
        state.member()
                .ifPresent(member -> steps.add(Steps.remove("Then", member.id())
                        .on(state.target().servingVoters().stream()
                                .filter(voter -> !voter.equals(member))
                                .map(Member::hostName)
                                .limit(1)
                                .toList())));
        steps.add(new NextStep(
                "Then, on this host",
                onThisHost("kubeadm join phase etcd-join --control-plane --node-name "
                        + ShellWords.quote(config.settings().name().value()) + " --apiserver-advertise-address "
                        + ShellWords.quote(UrlHost.of(config.peerUrls().get(0)).replaceAll("[\\[\\]]", "")))));
        NextStep.Condition condition = step.condition();
        if (condition != null) {
            steps.replaceAll(part -> part.onlyIf(condition));
        }
        steps.add(NextStep.manual("Before Kubernetes 1.33, or if that fails, see " + REPLACEMENT_GUIDE)
                .optional());
        linkedGuides.add(REPLACEMENT_GUIDE);
        return steps;
    }

    private static String moveAside(String path, String destination) {
        return "{ [ ! -e " + path + " ] || mv " + path + " " + destination + "; }";
    }

    /** An alternative is not spelled out, because its several commands would bury the first step. */
    private List<NextStep> link(NextStep step, String guide) {
        NextStep.Target target = step.target();
        String where = target == null || target.names().isEmpty()
                ? ""
                : target.names().stream().map(NextStep::sanitizeName).collect(Collectors.joining(", ", " (on ", ")"));
        return linkedGuides.add(guide) || step.condition() == NextStep.Condition.LOSS_ACCEPTED
                ? List.of(new NextStep(step.purpose() + where + ", follow " + guide, null, null, step.condition()))
                : List.of();
    }

    /** Only a running pod shows its files, and kubeadm gives the certificates the same paths on all hosts. */
    private NextStep withEtcdctlOfImage(NextStep step) {
        NextStep respelled = withEtcdctl(step);
        List<Member> serving = state.target().servingVoters();
        return respelled.equals(step)
                        || step.target() != null
                        || state.process() == ProcessState.SERVING
                        || serving.isEmpty()
                ? respelled
                : respelled.on(serving.get(0).hostName());
    }

    /** Returns the step with the etcdctl of the running pod, because kubeadm installs none. */
    static NextStep withEtcdctl(NextStep step) {
        String command = step.command();
        return command == null
                ? step
                : withCommand(step, BARE_ETCDCTL.matcher(command).replaceAll(Matcher.quoteReplacement(ETCDCTL)));
    }

    /** Ties a command to this host, unless the step is for another one, whose host name is not known. */
    private NextStep withLocalCommand(NextStep step, String command) {
        return withCommand(step, step.target() == null ? onThisHost(command) : command);
    }

    private String onThisHost(String command) {
        return Steps.requireHost(state.host().node().host()) + " && " + command;
    }

    private static NextStep withCommand(NextStep step, String command) {
        return new NextStep(step.purpose(), command, step.target(), step.condition());
    }
}
