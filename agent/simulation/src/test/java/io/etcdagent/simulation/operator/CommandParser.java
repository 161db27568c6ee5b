package io.etcdagent.simulation.operator;

import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.NextStep.ActionView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.simulation.operator.Command.Report;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Parses the commands that a scenario types. Those that the product suggests are {@linkplain Invocation#of(NextStep)
 * values}. An etcd-agentctl test verifies that the resulting requests match those that the real client sends.
 */
public final class CommandParser {

    private static final Pattern WORD = Pattern.compile("'([^']*)'|[^\\s']+");

    private final String line;

    /** The words of the current command that have not been consumed yet. */
    private final List<String> words = new ArrayList<>();

    private CommandParser(String line) {
        this.line = line;
    }

    /**
     * Parses a command line.
     *
     * @throws IllegalArgumentException if the line has an unknown command or option
     */
    public static Invocation parse(String line) {
        CommandParser parser = new CommandParser(line);
        WORD.matcher(line)
                .results()
                .forEach(word -> parser.words.add(Objects.requireNonNullElse(word.group(1), word.group())));
        String program = parser.next();
        if (program.equals("etcdctl")) {
            return Invocation.of(new ActionView(ActionView.ETCDCTL, "", parser.words, null));
        }
        parser.require(program.equals(Action.Ctl.PROGRAM));
        Command command = parser.parseAgentCtl();
        parser.require(command == Report.OTHER || parser.words.isEmpty());
        return new Invocation(line, command, Optional.empty());
    }

    private Command parseAgentCtl() {

        return switch (next()) {
            case "health" -> Report.HEALTH;
            case "diagnose" -> Report.DIAGNOSE;
            case "lock" -> Report.LOCK;

            case "backup" -> flag("now") ? new Command.Backup() : Report.OTHER;
            case "alarms" -> flag("clear") ? operation(request(OperationKind.CLEAR_ALARM)) : Report.OTHER;
            case "cancel" -> new Command.Cancel(next());
            case "unlock" ->
                words.isEmpty()
                        ? Report.UNLOCK_OPTIONS
                        : new Command.Unlock(new UnlockRequest(next(), requiredOption("--reason"), flag("--force")));
            case "accept-rollback" ->
                new Command.AcceptRollback(new AcceptRollbackRequest(option("--reason"), acceptLoss()));
            case "restart" -> operation(request(OperationKind.RESTART).withIfRequired(flag("--if-required")));

            case "stop" -> operation(request(OperationKind.STOP));
            case "start" -> operation(request(OperationKind.START));
            case "defragment" -> operation(request(OperationKind.DEFRAGMENT));
            case "recover" -> operation(request(OperationKind.RECOVER));
            case "leave" -> operation(request(OperationKind.LEAVE));
            case "remove" -> operation(request(OperationKind.REMOVE).withMember(next()));
            case "join" ->
                operation(request(OperationKind.JOIN)
                        .withMember(option("--replace"))
                        .withEndpoint(next()));
            case "restore" -> operation(request(OperationKind.RESTORE).withBackup(next()));
            case "rebuild" -> operation(request(OperationKind.REBUILD));
            default -> throw unknownCommand();
        };
    }

    private OperationRequest request(OperationKind kind) {
        List<String> overrides = new ArrayList<>();
        while (words.contains("--override")) {
            overrides.add(requiredOption("--override"));
        }
        String reason = option("--reason");
        require(overrides.isEmpty() || reason != null);
        return OperationRequest.of(kind)
                .withReason(reason)
                .withAcceptLoss(acceptLoss())
                .withOverrides(overrides.isEmpty() ? null : overrides)
                .withDryRun(flag("--dry-run"))
                .withAllowOutage(flag("--allow-outage"));
    }

    private @Nullable List<String> acceptLoss() {
        List<String> names = new ArrayList<>();
        while (words.contains("--accept-loss")) {
            names.addAll(List.of(requiredOption("--accept-loss").split(",", -1)));
        }
        return names.isEmpty() ? null : names;
    }

    private Command operation(OperationRequest request) {
        return Invocation.operation(request, flag("--yes"));
    }

    private String next() {
        require(!words.isEmpty() && !words.get(0).startsWith("-"));
        return words.remove(0);
    }

    private boolean flag(String name) {
        return words.remove(name);
    }

    private @Nullable String option(String name) {
        return words.contains(name) ? requiredOption(name) : null;
    }

    private String requiredOption(String name) {
        int index = words.indexOf(name);
        require(index >= 0 && index + 1 < words.size());
        words.remove(index);
        return words.remove(index);
    }

    private void require(boolean condition) {
        if (!condition) {
            throw unknownCommand();
        }
    }

    private IllegalArgumentException unknownCommand() {
        return new IllegalArgumentException("unknown command: " + line);
    }
}
