package io.etcdagent.simulation.operator;

import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.ActionView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.WireEnum;
import io.etcdagent.simulation.operator.Command.Report;
import io.etcdagent.simulation.operator.Command.Systemctl;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * One command that the {@link Shell} runs.
 *
 * @param text for the transcript
 * @param endpoint the member that etcdctl is told to ask first, if any
 */
public record Invocation(String text, Command command, Optional<String> endpoint) {

    /** The operations for which etcd-agentctl shows a dry run and asks for confirmation. */
    private static final Set<OperationKind> CONFIRMED = Set.of(
            OperationKind.CLEAR_ALARM,
            OperationKind.RECOVER,
            OperationKind.LEAVE,
            OperationKind.REMOVE,
            OperationKind.JOIN);

    /** The shell commands that have no effect on the simulated world. Any other one must not be skipped unnoticed. */
    private static final Pattern HARMLESS = Pattern.compile(
            "(journalctl|findmnt|df|du|dmesg|ss|ip|uptime|etcd|curl|namei|ls|systemctl (daemon-reload|list-dependencies))( .*)?");

    private static final String ENDPOINTS = "--endpoints=";

    /**
     * Returns the commands of a step, from its actions.
     *
     * @throws IllegalArgumentException if an action is not simulated
     */
    public static List<Invocation> of(NextStep step) {
        return Objects.requireNonNull(step.actions()).stream()
                .map(Invocation::of)
                .toList();
    }

    static Invocation of(ActionView action) {
        List<String> words = action.arguments();
        Optional<String> endpoint = words.stream()
                .filter(word -> word.startsWith(ENDPOINTS))
                .map(word -> word.substring(ENDPOINTS.length()).split(",", -1)[0])
                .findFirst();
        String program = action.type().equals(ActionView.CTL) ? Action.Ctl.PROGRAM : action.type();
        return new Invocation(program + " " + ShellWords.join(words), toCommand(action), endpoint);
    }

    static Command operation(OperationRequest request, boolean confirmed) {
        return new Command.Operation(
                request,
                CONFIRMED.contains(request.kind()) && !confirmed && request.acceptLoss() == null && !request.dryRun());
    }

    private static Command toCommand(ActionView action) {
        return switch (action.type()) {
            case ActionView.CTL -> ctl(action);
            case ActionView.ETCDCTL -> etcdctl(action);
            case ActionView.ETCD ->
                switch (find(Control.values(), action)) {
                    case START -> Systemctl.START_ETCD;
                    case STOP, STOP_BYPASSING_GUARD -> Systemctl.STOP_ETCD;
                    case RESTART, RESTART_BYPASSING_GUARD -> Systemctl.RESTART_ETCD;
                    case ENABLE -> Systemctl.ENABLE_ETCD;
                    case STATUS, LOG, SETTINGS, CPU_LIMIT, MEMORY_LIMIT -> Report.OTHER;
                    case RESUME, DISABLE, UNMASK -> throw unknown(action);
                };
            case ActionView.AGENT ->
                switch (find(ControlAgent.values(), action)) {
                    case START -> Systemctl.START_AGENT;
                    case RESTART -> Systemctl.RESTART_AGENT;
                    case STATUS, LOG, LOG_TAIL, CHECK_CONFIG -> Report.OTHER;
                };
            default -> {
                if (action.type().equals(ActionView.SHELL)
                        && !HARMLESS.matcher(action.arguments().get(0)).matches()) {
                    throw unknown(action);
                }
                yield Report.OTHER;
            }
        };
    }

    private static Command ctl(ActionView action) {
        OperationRequest request = action.request();
        if (request != null) {
            return operation(request, false);
        }
        Optional<Show> report = WireEnum.find(Show.values(), action.name());
        if (report.isPresent()) {
            return switch (report.get()) {
                case CAUSE, PROGRESS -> Report.HEALTH;
                case RESTART_DRY_RUN ->
                    operation(OperationRequest.of(OperationKind.RESTART).withDryRun(true), false);
                case LOCK -> Report.LOCK;
                default -> Report.OTHER;
            };
        }
        List<String> words = action.arguments();
        String last = words.get(words.size() - 1);
        return switch (find(Call.Kind.values(), action)) {
            case BACK_UP -> new Command.Backup();
            case CANCEL -> new Command.Cancel(last);
            case UNLOCK -> new Command.Unlock(new UnlockRequest(words.get(1), last, words.contains("--force")));
            case ACCEPT_ROLLBACK ->
                new Command.AcceptRollback(new AcceptRollbackRequest(
                        null, words.contains(RetryOption.ACCEPT_LOSS.option()) ? List.of(last.split(",", -1)) : null));
            default -> throw unknown(action);
        };
    }

    private static Command etcdctl(ActionView action) {
        List<String> words = action.arguments();
        if (words.contains("endpoint")) {
            return Report.OTHER;
        }
        if (words.contains("defrag")) {
            return new Command.Defragment();
        }
        return switch (words.get(0) + " " + words.get(1)) {
            case "member list" -> Report.OTHER;
            case "alarm disarm" -> new Command.DisarmAlarms();
            case "member remove" -> new Command.RemoveMember(words.get(2));
            case "member update" ->
                new Command.UpdateMember(words.get(2), words.get(3).replace("--peer-urls=", ""));
            case "member promote" -> new Command.PromoteMember(words.get(2));
            default -> throw unknown(action);
        };
    }

    private static <T extends WireEnum> T find(T[] constants, ActionView action) {
        return WireEnum.find(constants, action.name()).orElseThrow(() -> unknown(action));
    }

    private static IllegalArgumentException unknown(ActionView action) {
        return new IllegalArgumentException("not simulated: " + action);
    }
}
