package io.etcdagent.ctl.core;

import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Options that several commands share. */
public final class RequestOptions {

    private RequestOptions() {}

    public static final class ReasonOption {

        @Option(
                names = "--reason",
                paramLabel = "TEXT",
                description = "Reason, shown to other operators and written to the audit log")
        private @Nullable String reason;

        public @Nullable String text() {
            return reason;
        }

        /** Returns the reason, or throws a usage error that names {@code requiredBy} if the reason is missing. */
        public String require(String requiredBy) throws CommandException {
            // Suggested commands have the placeholder, so that they do nothing if they are only pasted.
            if (reason == null || reason.isBlank() || reason.equals("TEXT")) {
                throw CommandException.usage(requiredBy + " requires --reason, in your own words, for the audit log.");
            }
            return reason;
        }
    }

    public static final class OverrideOption {

        @Option(
                names = "--override",
                paramLabel = "GATE",
                description = "Ignore a failing gate (see etcd-agentctl(1)); requires --reason")
        private @Nullable List<String> gates;

        /** Returns the names of the gates, which the agent validates, or null if there are none. */
        public @Nullable List<String> gates(ReasonOption reason) throws CommandException {
            if (gates != null) {
                reason.require("--override");
            }
            return gates;
        }
    }

    /**
     * The hidden {@code --yes} option of a command that has no question for it to answer. Every command that changes
     * something accepts the option, so scripts need not know which ask.
     */
    public static final class IgnoredYesOption {

        @Option(
                names = {"-y", "--yes"},
                hidden = true)
        boolean yes;
    }

    /** The {@code --yes} option of a command that asks for confirmation. */
    public static final class YesOption {

        @Option(
                names = {"-y", "--yes"},
                description = "Do not ask for confirmation")
        private boolean yes;

        public boolean isSet() {
            return yes;
        }
    }

    /** The options of a command that shows its plan and asks for confirmation. */
    public static final class ConfirmationOptions {

        @Option(names = "--dry-run", description = "Show the plan without changing anything")
        private boolean dryRun;

        @Mixin
        private final YesOption yes = new YesOption();

        /**
         * Runs an operation that needs confirmation. Prompts unless {@code --dry-run}, {@code --yes} or {@code
         * --accept-loss} is given.
         *
         * @param prompt builds the confirmation prompt from the result of the dry run
         */
        public ExitCode run(EtcdAgentCtl ctl, OperationRequest request, Function<OperationView, String> prompt)
                throws AgentException, CommandException, IOException, InterruptedException {
            OperationRunner runner = new OperationRunner(ctl);
            if (dryRun || yes.isSet() || request.acceptLoss() != null) {
                return runner.run(request.withDryRun(dryRun));
            }
            ctl.requireInteractive();
            return runner.runWithPrompt(request, prompt);
        }

        public boolean isDryRun() {
            return dryRun;
        }

        public boolean isConfirmed() {
            return yes.isSet();
        }
    }

    public static final class LossOption {

        @Option(
                names = "--accept-loss",
                paramLabel = "MEMBERS",
                split = ",",
                hideParamSyntax = true,
                description = "Give up the data of these members (names, separated by commas) without a prompt")
        private @Nullable List<String> members;

        public @Nullable List<String> members() {
            return members;
        }
    }

    public static final class SettleOption {

        @Option(
                names = "--settle",
                paramLabel = "DURATION",
                description = "How long a member must stay healthy after it starts (default: 2s)")
        private @Nullable Duration settle;

        /** Returns the settle time in seconds, or null for the agent's default. */
        public @Nullable Double seconds() {
            return settle == null ? null : settle.toMillis() / 1000.0;
        }
    }

    /** The command that runs while etcd is stopped. */
    public static final class CommandParameters {
        @Parameters(
                paramLabel = "[-- COMMAND]",
                hideParamSyntax = true,
                description = "The command to run while etcd is stopped")
        private List<String> words = new ArrayList<>();

        /** Returns the program and its arguments, or an empty list. */
        public List<String> words(EtcdAgentCtl ctl) throws CommandException {
            // "restart etcd" must not run etcd.
            if (!words.equals(ctl.trailingArguments())) {
                throw CommandException.usage("Unexpected argument: '" + words.get(0) + "'. A command must follow --.");
            }
            return words;
        }
    }

    /** The options of a restart, whether of one member or of several. */
    public static final class RestartOptions {
        @Option(names = "--reboot", description = "Reboot the host while etcd is stopped")
        private boolean reboot;

        @Option(
                names = "--if-required",
                description = "Skip a member unless etcd's binary, settings or CA files have changed since it started."
                        + " With --reboot: skip a host unless it requires a reboot")
        private boolean ifRequired;

        public boolean isReboot() {
            return reboot;
        }

        public boolean isIfRequired() {
            return ifRequired;
        }
    }
}
