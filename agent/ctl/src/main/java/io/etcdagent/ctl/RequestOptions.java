package io.etcdagent.ctl;

import io.etcdagent.protocol.OperationRequest;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Options that several commands share. */
final class RequestOptions {

    private RequestOptions() {}

    static final class ReasonOption {

        @Option(names = "--reason", paramLabel = "TEXT", description = "Reason, for other operators and the audit log")
        private @Nullable String reason;

        /** The reason as it was given, even if it is empty. */
        @Nullable
        String text() {
            return reason;
        }

        /** The reason, for an option that needs one. */
        String require(String requiredBy) throws CommandException {
            if (reason == null || reason.isBlank()) {
                throw CommandException.usage(requiredBy + " needs --reason TEXT, for the audit log; nothing was done");
            }
            return reason;
        }
    }

    static final class SettleOption {

        @Option(
                names = "--settle",
                paramLabel = "DURATION",
                description = "How long a member must stay healthy to count as started (default: 2s)")
        private @Nullable Duration settle;

        /** In seconds, as the API takes it; null to leave it to the agent. */
        @Nullable
        Double seconds() {
            return settle == null ? null : settle.toMillis() / 1000.0;
        }
    }

    /** What to do on a host while its etcd is down. */
    static final class HookOptions {

        @Option(
                names = "--hook",
                paramLabel = "NAME",
                description = "Run the executable /etc/etcd-agent/hooks.d/NAME as root while etcd is down; if it"
                        + " fails, etcd is started anyway, but the restart counts as failed")
        private @Nullable String hook;

        @Option(
                names = "--reboot",
                description = "Reboot the host while etcd is down (no --hook); root must allow it: see REBOOTS in"
                        + " etcd-agent(8)")
        private boolean reboot;

        @Option(names = "--if-required", description = "With --reboot: do nothing if the host needs no reboot")
        private boolean ifRequired;

        /** The name of the step; null if etcd is only restarted. */
        @Nullable
        String name() throws CommandException {
            if (reboot && hook != null) {
                throw CommandException.usage("--hook and --reboot cannot be used together");
            }
            if (ifRequired && !reboot) {
                throw CommandException.usage("--if-required needs --reboot");
            }
            if (!reboot) {
                return hook;
            }
            return ifRequired ? OperationRequest.REBOOT_IF_REQUIRED : OperationRequest.REBOOT;
        }
    }
}
