package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.simulation.Command.Report;
import io.etcdagent.daemon.simulation.Command.Systemctl;
import io.etcdagent.protocol.AcceptRollbackRequest;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.UnlockRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Parses the command lines that the product prints. An etcd-agentctl test verifies that the resulting requests match
 * those that the real client sends.
 */
public final class CommandParser {

    private static final Pattern WORD = Pattern.compile("'([^']*)'|(;|&&)|([^\\s;']+)");
    private static final Pattern ASSIGNMENT = Pattern.compile("[A-Z_]+=.*");
    private static final Set<String> INFORMATIONAL_PROGRAMS =
            Set.of("journalctl", "findmnt", "df", "dmesg", "ss", "ip", "uptime", "etcd-agent", "etcd", "curl", "ls");

    /**
     * One command of a command line.
     *
     * @param requiresSuccess whether it follows {@code &&}, and so runs only if the previous command has succeeded
     */
    public record Part(String text, Command command, boolean requiresSuccess) {}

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
    public static List<Part> parse(String line) {
        CommandParser parser = new CommandParser(line);
        List<Part> parts = new ArrayList<>();
        boolean requiresSuccess = false;
        int start = 0;
        for (Matcher matcher = WORD.matcher(line); matcher.find(); ) {
            if (matcher.group(2) == null) {
                parser.words.add(Objects.requireNonNullElse(matcher.group(1), matcher.group()));
            } else {
                parts.add(new Part(
                        line.substring(start, matcher.start()).strip(), parser.parseCommand(), requiresSuccess));
                start = matcher.end();
                requiresSuccess = matcher.group().equals("&&");
            }
        }
        parts.add(new Part(line.substring(start).strip(), parser.parseCommand(), requiresSuccess));
        return parts;
    }

    private Command parseCommand() {
        while (ASSIGNMENT.matcher(words.get(0)).matches()) {
            words.remove(0);
        }
        String program = next();
        Command command = switch (program) {
            case "etcd-agentctl" -> parseAgentCtl();
            case "systemctl" -> parseSystemctl();
            case "etcdctl" -> parseEtcdctl();
            default -> {
                require(INFORMATIONAL_PROGRAMS.contains(program));
                yield Report.OTHER;
            }
        };
        require(command == Report.OTHER || words.isEmpty());
        words.clear();
        return command;
    }

    private Command parseAgentCtl() {
        if (flag("--help")) {
            return Report.OTHER;
        }
        return switch (next()) {
            case "health" -> Report.HEALTH;
            case "diagnose" -> Report.DIAGNOSE;
            case "gates" -> Report.GATES;
            case "lock" -> Report.LOCK;
            case "members", "operations", "wal", "db" -> Report.OTHER;
            case "rollout" -> {
                require(words.isEmpty());
                yield Report.OTHER;
            }
            case "backup" -> flag("now") ? new Command.Backup() : Report.OTHER;
            case "alarms" -> flag("clear") ? confirmed(request(OperationKind.CLEAR_ALARM)) : Report.OTHER;
            case "cancel" -> new Command.Cancel(next());
            case "unlock" ->
                words.isEmpty()
                        ? Report.UNLOCK_OPTIONS
                        : new Command.Unlock(new UnlockRequest(next(), requiredOption("--reason"), flag("--force")));
            case "accept-rollback" ->
                new Command.AcceptRollback(new AcceptRollbackRequest(option("--reason"), acceptLoss()));
            case "restart" ->
                immediate(request(OperationKind.RESTART)
                        .withHook(flag("--reboot") ? OperationRequest.REBOOT : null)
                        .withIfRequired(flag("--if-required")));
            case "stop" -> immediate(request(OperationKind.STOP));
            case "start" -> immediate(request(OperationKind.START));
            case "defragment" -> immediate(request(OperationKind.DEFRAGMENT));
            case "recover" -> confirmed(request(OperationKind.RECOVER));
            case "leave" -> confirmed(request(OperationKind.LEAVE));
            case "remove" -> confirmed(request(OperationKind.REMOVE).withMember(next()));
            case "join" ->
                confirmed(request(OperationKind.JOIN)
                        .withMember(option("--replace"))
                        .withEndpoint(next()));
            case "restore" -> immediate(request(OperationKind.REBUILD).withBackup(next()));
            case "rebuild" -> immediate(request(OperationKind.REBUILD).withBackup(option("--backup")));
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

    private static Command immediate(OperationRequest request) {
        return new Command.Operation(request, false);
    }

    private Command confirmed(OperationRequest request) {
        return new Command.Operation(request, !flag("--yes") && request.acceptLoss() == null && !request.dryRun());
    }

    private Command parseSystemctl() {
        flag("--no-block");
        flag("--job-mode=ignore-requirements");
        flag("--job-mode=ignore-dependencies");
        String verb = next();
        if (Set.of("status", "cat", "show").contains(verb)) {
            return Report.OTHER;
        }
        return switch (verb + " " + next()) {
            case "start etcd.service" -> Systemctl.START_ETCD;
            case "stop etcd.service" -> Systemctl.STOP_ETCD;
            case "restart etcd.service" -> Systemctl.RESTART_ETCD;
            case "enable etcd.service" -> Systemctl.ENABLE_ETCD;
            case "start etcd-agent" -> Systemctl.START_AGENT;
            case "restart etcd-agent" -> Systemctl.RESTART_AGENT;
            default -> throw unknownCommand();
        };
    }

    private Command parseEtcdctl() {
        if (words.contains("endpoint")) {
            return Report.OTHER;
        }
        if (flag("defrag")) {
            option("--command-timeout");
            return new Command.Defragment();
        }
        return switch (next() + " " + next()) {
            case "member list" -> Report.OTHER;
            case "alarm disarm" -> new Command.DisarmAlarms();
            case "member remove" -> new Command.RemoveMember(next());
            case "member update" ->
                new Command.UpdateMember(next(), words.remove(0).replace("--peer-urls=", ""));
            case "member promote" -> new Command.PromoteMember(next());
            default -> throw unknownCommand();
        };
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
