package io.etcdagent.protocol;

import io.etcdagent.protocol.NextStep.ActionView;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** One command of a {@link Step}, as a value. The commands of etcd-agentctl are spelled here, and nowhere else. */
public sealed interface Action {

    /** Returns the form in which the API sends the action. */
    ActionView toView();

    /** An action that has the same command line on every host that supports it. */
    sealed interface Fixed extends Action {
        String line();
    }

    /** An action that every host supports, whether systemd or the kubelet runs its etcd. */
    sealed interface Portable extends Fixed {}

    /** A command of etcd-agentctl that asks an agent, and so also works from another machine, with {@code --host}. */
    sealed interface Ctl extends Fixed {
        String PROGRAM = "etcd-agentctl";

        /** Returns the subcommand and its arguments, unquoted. */
        List<String> arguments();

        @Override
        default String line() {
            return PROGRAM + " " + ShellWords.join(arguments());
        }

        /** Returns the command line, with {@code --host} if the place brings its own list of hosts. */
        default String line(Place place) {
            if (place.kind() != Place.Kind.HOST_LIST || place.hosts().isEmpty()) {
                return line();
            }
            String list = place.hosts().stream()
                    .map(host -> "ssh://" + NextStep.sanitizeName(host))
                    .collect(Collectors.joining(","));
            return PROGRAM + " --host " + ShellWords.quote(list) + " " + ShellWords.join(arguments());
        }
    }

    /**
     * Starts an operation.
     *
     * @param request has only the fields that are spelled. The consent to a loss and overrides are not among them,
     *     because the operator has to type those
     */
    record Operate(OperationRequest request) implements Ctl {
        public static final Operate START = of(OperationKind.START);
        public static final Operate STOP = of(OperationKind.STOP);
        public static final Operate RESTART = of(OperationKind.RESTART);
        public static final Operate RECOVER = of(OperationKind.RECOVER);
        public static final Operate LEAVE = of(OperationKind.LEAVE);

        public Operate {
            OperationRequest spelled = OperationRequest.of(request.kind())
                    .withEndpoint(request.endpoint())
                    .withMember(request.member())
                    .withBackup(request.backup())
                    .withOverrides(request.overrides())
                    .withReason(request.reason())
                    .withAllowOutage(request.allowOutage())
                    .withIfRequired(request.ifRequired())
                    .withDryRun(request.dryRun());
            if (!spelled.equals(request)) {
                throw new IllegalArgumentException("A step cannot have all options of " + request);
            }
        }

        public static Operate of(OperationKind kind) {
            return new Operate(OperationRequest.of(kind));
        }

        @Override
        public List<String> arguments() {
            String member = request.member();

            List<String> words = new ArrayList<>(
                    switch (request.kind()) {
                        case CLEAR_ALARM -> List.of("alarms", "clear");
                        case RESTORE -> List.of("restore", Objects.requireNonNull(request.backup()));
                        case JOIN -> List.of("join", Objects.requireNonNull(request.endpoint()));
                        default -> List.of(request.kind().wireName());
                    });
            if (member != null) {
                words.addAll(request.kind() == OperationKind.JOIN ? List.of("--replace", member) : List.of(member));
            }
            for (String gate : Objects.requireNonNullElse(request.overrides(), List.<String>of())) {
                words.addAll(List.of("--override", gate));
            }
            if (request.reason() != null) {
                words.addAll(List.of("--reason", request.reason()));
            }
            if (request.allowOutage()) {
                words.add("--allow-outage");
            }
            if (request.ifRequired()) {
                words.add("--if-required");
            }
            if (request.dryRun()) {
                words.add("--dry-run");
            }
            return words;
        }

        @Override
        public ActionView toView() {
            return new ActionView(ActionView.CTL, request.kind().wireName(), arguments(), request);
        }
    }

    /** Starts a rollout on all members. */
    enum StartRollout implements Ctl {
        RESTART("rolling-restart"),
        RESTART_IF_REQUIRED("rolling-restart --if-required"),
        DEFRAGMENT("defragment --cluster");

        private final String subcommand;

        StartRollout(String subcommand) {
            this.subcommand = subcommand;
        }

        @Override
        public List<String> arguments() {
            return List.of(subcommand.split(" "));
        }

        @Override
        public ActionView toView() {
            return new ActionView(ActionView.CTL, "start-rollout", arguments(), null);
        }
    }

    /** Prints a report, and changes nothing. */
    enum Show implements Ctl, Portable, WireEnum {
        /** Asks a host for its diagnosis and its plan. Whoever has that host's answer already leaves this step out. */
        CAUSE("health"),
        /** Asks a host again, after a repair or a wait. */
        PROGRESS("health"),
        MEMBERS("members"),
        RESTART_DRY_RUN("restart --dry-run"),
        LOCK("lock"),
        ALARMS("alarms"),
        OPERATIONS("history"),
        LAST_FAILURE("history --last-failed"),
        ROLLOUT("rollout"),
        ROLLOUT_PROGRESS("rollout watch"),
        BACKUPS("backup list"),
        PREFIXES("prefixes");

        private final String subcommand;

        Show(String subcommand) {
            this.subcommand = subcommand;
        }

        @Override
        public List<String> arguments() {
            return List.of(subcommand.split(" "));
        }

        @Override
        public ActionView toView() {
            return new ActionView(ActionView.CTL, wireName(), arguments(), null);
        }
    }

    /**
     * Any other request to an agent.
     *
     * @param operands the words that follow the subcommand, unquoted
     */
    record Call(Kind kind, List<String> operands) implements Ctl, Portable {

        public enum Kind implements WireEnum {
            ACCEPT_ROLLBACK("accept-rollback"),
            UNLOCK("unlock"),
            CANCEL("cancel"),
            SHOW_OPERATION("history"),
            BACK_UP("backup now"),
            SNAPSHOT("snapshot"),
            PAUSE_ROLLOUT("rollout pause"),
            RESUME_ROLLOUT("rollout resume"),
            ABORT_ROLLOUT("rollout abort");

            private final String subcommand;

            Kind(String subcommand) {
                this.subcommand = subcommand;
            }
        }

        public static Call of(Kind kind, String... operands) {
            return new Call(kind, List.of(operands));
        }

        @Override
        public List<String> arguments() {
            return Stream.concat(Stream.of(kind.subcommand.split(" ")), operands.stream())
                    .toList();
        }

        @Override
        public ActionView toView() {
            return new ActionView(ActionView.CTL, kind.wireName(), arguments(), null);
        }
    }

    /** Runs {@code keys} or a subcommand of {@code db} on a file. That needs no agent, so it takes no {@code --host}. */
    record ReadDatabase(String subcommand, Path file) implements Portable {
        @Override
        public String line() {
            String command = subcommand.equals("keys") ? subcommand : "db " + subcommand;
            return Ctl.PROGRAM + " " + command + " --file " + ShellWords.quote(file);
        }

        @Override
        public ActionView toView() {
            return new ActionView("database", subcommand, List.of(file.toString()), null);
        }
    }

    /** Controls or inspects the agent's own service. */
    enum ControlAgent implements Portable, WireEnum {
        START("systemctl start etcd-agent"),
        RESTART("systemctl restart etcd-agent"),
        STATUS("systemctl status etcd-agent"),
        LOG("journalctl -u etcd-agent"),
        LOG_TAIL("journalctl -u etcd-agent -n 50"),
        CHECK_CONFIG("etcd-agent --check-config");

        private final String line;

        ControlAgent(String line) {
            this.line = line;
        }

        @Override
        public String line() {
            return line;
        }

        @Override
        public ActionView toView() {
            return new ActionView(ActionView.AGENT, wireName(), List.of(), null);
        }
    }

    /** Controls or inspects etcd without the agent, and so without any gate. Each platform has its own commands. */
    enum Control implements Action, WireEnum {
        /** Starts etcd, and does not wait for a quorum. */
        START,
        /** Stops etcd, and leaves the services that require it running. */
        STOP,
        RESTART,
        STOP_BYPASSING_GUARD,
        RESTART_BYPASSING_GUARD,
        /** Resumes an etcd that a signal has suspended. */
        RESUME,
        /** Has etcd start at boot. */
        ENABLE,
        /** Stops etcd, and keeps it from starting at boot. */
        DISABLE,
        UNMASK,
        STATUS,
        LOG,
        SETTINGS,
        CPU_LIMIT,
        MEMORY_LIMIT;

        @Override
        public ActionView toView() {
            return new ActionView(ActionView.ETCD, wireName(), List.of(), null);
        }
    }

    /**
     * Shows the last matching lines of etcd's log.
     *
     * @param pattern a regular expression that means the same in POSIX extended syntax and in PCRE
     */
    record SearchLog(String pattern) implements Action {
        @Override
        public ActionView toView() {
            return new ActionView(ActionView.ETCD, Control.LOG.wireName(), List.of(pattern), null);
        }
    }

    /**
     * Runs etcdctl.
     *
     * @param connection its options for the endpoints, the TLS files and the user, by their names without dashes
     * @param passwordFile has the password of the connection's user in its first line, or null if none is needed
     * @param arguments unquoted
     * @param input the lines of its standard input, or none
     */
    record Etcdctl(
            List<Map.Entry<String, String>> connection,
            @Nullable Path passwordFile,
            List<String> arguments,
            List<String> input)
            implements Action {

        /** Returns the command with the given arguments, on the same connection. */
        public Etcdctl with(String... newArguments) {
            return new Etcdctl(connection, passwordFile, List.of(newArguments), input);
        }

        public Etcdctl withInput(List<String> lines) {
            return new Etcdctl(connection, passwordFile, arguments, lines);
        }

        /** Returns the command line. It sets variables, because etcdctl rejects a flag whose variable is also set. */
        public String line(String program) {
            String pipe = input.isEmpty() ? "" : "printf '%s\\n' " + ShellWords.join(input) + " | ";
            String variables = connection.stream()
                    .map(option -> "ETCDCTL_" + option.getKey().toUpperCase(Locale.ROOT) + "="
                            + ShellWords.quote(option.getValue()) + " ")
                    .collect(Collectors.joining());
            // The shell reads the password, so that it is neither printed nor among the arguments of a process.
            String password = passwordFile == null
                    ? ""
                    : "ETCDCTL_PASSWORD=\"$(head -n 1 " + ShellWords.quote(passwordFile) + ")\" ";
            return pipe + variables + password + program + " " + ShellWords.join(arguments);
        }

        @Override
        public ActionView toView() {
            Stream<String> options = connection.stream().map(option -> "--" + option);
            return new ActionView(
                    ActionView.ETCDCTL,
                    "",
                    Stream.concat(arguments.stream(), options).toList(),
                    null);
        }
    }

    /** Runs a command for which there is no other action. Nothing inspects the line. */
    record Shell(String line) implements Portable {
        @Override
        public ActionView toView() {
            return new ActionView(ActionView.SHELL, "", List.of(line), null);
        }
    }
}
