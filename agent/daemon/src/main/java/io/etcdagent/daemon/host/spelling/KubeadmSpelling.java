package io.etcdagent.daemon.host.spelling;

import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.SearchLog;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Action.StartRollout;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Spells steps for kubeadm's static pod, which the agent neither stops nor starts. The commands need neither crictl nor
 * the API server. A step that has no single equivalent, such as a replacement or its dry run, becomes a link to a
 * guide.
 *
 * @param host the name of this host, as {@code uname -n} prints it
 */
public record KubeadmSpelling(String host) implements Spelling {

    /** Where kubeadm writes the manifest of etcd's static pod. */
    public static final Path MANIFEST = Path.of("/etc/kubernetes/manifests/etcd.yaml");

    public static final Shell RENEW_CERTIFICATES = new Shell("kubeadm certs renew all");

    /** The pgrep(1) options that select etcd. Other pods may run an etcd too, but not in the host's network. */
    private static final String PROCESS = "-x etcd --ns 1 --nslist net";

    private static final String LOGS = "/var/log/pods/kube-system_etcd-*/etcd/*.log";

    /**
     * The image's etcdctl, which is linked statically and so runs on the host. It is taken from the oldest etcd that
     * root runs in the host's user namespace, where no other user can choose a process's file system. The process is
     * selected when the command runs, because a printed PID could be anybody's by then, or on another host.
     */
    private static final String ETCDCTL =
            "/proc/$(pgrep -o -U 0 -x etcd --ns 1 --nslist net,user)/root/usr/local/bin/etcdctl";

    /** Returns a command that fails on any other host. It precedes the commands that no gate protects. */
    public static Shell requireHost(String host) {
        return new Shell("[ $(uname -n) = " + ShellWords.quote(host) + " ]");
    }

    /** Returns the guide that takes the place of a step, or empty if the step has a command. */
    public static Optional<String> findGuide(Step step) {
        // The earlier actions only prepare the last one.
        return step.actions().stream()
                .flatMap(action -> findGuide(action, step.place()).stream())
                .reduce((earlier, later) -> later);
    }

    private static Optional<String> findGuide(Action action, Place place) {
        if (action instanceof Operate operate) {
            return switch (operate.request().kind()) {
                case RECOVER, JOIN, LEAVE -> Optional.of(Guides.KUBEADM_REPLACEMENT);
                case REBUILD, RESTORE, CHECK_JOIN, PREPARE_REBUILD, STOP_FOR_REBUILD, RELEASE ->
                    Optional.of(Guides.KUBEADM_RESTORE);
                case START, STOP, STOP_FOR_COMMAND, STOP_FOR_UPGRADE, STOP_FOR_REBOOT, RESTART, GUARD, REBOOT_LOCK ->
                    operate.request().dryRun() || place.equals(Place.HOST_LIST)
                            ? Optional.of(Guides.KUBEADM)
                            : Optional.empty();
                case DEFRAGMENT, CLEAR_ALARM, REMOVE -> Optional.empty();
            };
        }
        boolean restartsMembers = action instanceof StartRollout && action != StartRollout.DEFRAGMENT;
        return restartsMembers || action == Control.DISABLE ? Optional.of(Guides.KUBEADM) : Optional.empty();
    }

    @Override
    public Supervisor supervisor() {
        return Supervisor.KUBELET;
    }

    @Override
    public NextStep spell(Step step) {
        Optional<String> guide = findGuide(step);
        if (guide.isPresent()) {
            String where = step.place()
                    .describe()
                    .map(hosts -> "go to " + hosts + " and ")
                    .orElse("");
            return NextStep.spelled(
                    step.beforeClause(where + "follow " + guide.get()).withActions(List.of()), List.of());
        }
        List<Action> actions = new ArrayList<>(step.actions());
        actions.replaceAll(KubeadmSpelling::withoutAgent);
        // The name that another host has for itself is not known.
        if (step.place().isHere() && (actions.contains(Control.STOP) || actions.contains(Control.RESTART))) {
            actions.add(0, requireHost(host));
        }
        // A start is a list of commands, of which && would hold back only the first.
        return NextStep.spelled(
                step.withActions(actions),
                actions.stream()
                        .map(action -> action == Control.START && actions.size() > 1
                                ? "{ " + line(action) + "; }"
                                : line(action))
                        .toList());
    }

    /** Returns the equivalent of an action that the agent refuses on this platform, or else the action itself. */
    private static Action withoutAgent(Action action) {
        if (action instanceof Operate operate) {
            return switch (operate.request().kind()) {
                case START -> Control.START;
                case STOP -> Control.STOP;
                case RESTART -> Control.RESTART;
                default -> action;
            };
        }
        return action == Show.RESTART_DRY_RUN ? Show.PROGRESS : action;
    }

    private static String line(Action action) {
        if (action instanceof Control control) {
            return controlLine(control);
        }
        if (action instanceof SearchLog search) {
            return "grep -ihE " + ShellWords.quote(search.pattern()) + " $(ls -tr " + LOGS + ") | tail -n 20";
        }
        return action instanceof Etcdctl etcdctl ? etcdctl.line(ETCDCTL) : ((Action.Fixed) action).line();
    }

    private static String controlLine(Control control) {
        return switch (control) {
            // A new kubelet forgets its back-off. Without etcd, the local API server hangs, and the kubelet with it.
            case START ->
                "systemctl stop kubelet; pkill -KILL -x kube-apiserver --ns 1 --nslist net; systemctl start kubelet";
            // Moving the manifest away is no reliable stop: a kubelet that cannot reach its API server may ignore it.
            case STOP, STOP_BYPASSING_GUARD, DISABLE -> "systemctl stop kubelet && { pkill " + PROCESS + " || true; }";
            case RESTART, RESTART_BYPASSING_GUARD -> "pkill " + PROCESS;
            case RESUME -> "pkill -CONT " + PROCESS;
            case ENABLE -> "systemctl enable kubelet";
            case UNMASK -> "systemctl unmask kubelet";
            case STATUS -> "journalctl -u kubelet -n 50";
            case LOG -> "tail -n 50 \"$(ls -t " + LOGS + " | head -n 1)\"";
            case SETTINGS, CPU_LIMIT, MEMORY_LIMIT -> "cat " + MANIFEST;
        };
    }
}
