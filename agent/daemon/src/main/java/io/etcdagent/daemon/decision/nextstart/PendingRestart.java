package io.etcdagent.daemon.decision.nextstart;

import io.etcdagent.daemon.host.systemd.ManualCommands;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The changes that etcd will pick up only when it restarts.
 *
 * @param reasons one clause for each change
 * @param error the problem that may have prevented changes from being detected, with its remedy
 * @param reloadNeeded whether systemd has not loaded the unit's current files, which a restart would not apply. The
 *     error then says so
 */
public record PendingRestart(List<String> reasons, Optional<Notice> error, boolean reloadNeeded) {

    /** The ID of the health check. */
    public static final String CHECK_ID = "restart-pending";

    public static final PendingRestart NONE = new PendingRestart(List.of(), Optional.empty());

    public static final NextStep RELOAD = new NextStep("To load the unit's files", "systemctl daemon-reload");

    public PendingRestart(List<String> reasons, Optional<Notice> error) {
        this(reasons, error, false);
    }

    static PendingRestart unknown(Notice error) {
        return new PendingRestart(List.of(), Optional.of(error));
    }

    /** Returns whether a change was detected. If there is an {@link #error}, a change may have been missed. */
    public boolean isPending() {
        return !reasons.isEmpty();
    }

    /** Returns a one-line summary. */
    public String describe() {
        return isPending()
                ? "Restart pending: " + String.join("; ", reasons) + "."
                : error.map(notice -> "No result: " + notice.summary())
                        .orElse("etcd is running with the current binary, settings and CA files.");
    }

    /** Returns the health check. It suggests no restart that the preflight would refuse. */
    CheckView toView(ManualCommands commands, PreflightReport preflight) {
        CheckState state = isPending() || reloadNeeded
                ? CheckState.WARNING
                : error.isPresent() ? CheckState.UNKNOWN : CheckState.OK;
        return new CheckView(
                CHECK_ID,
                state,
                describe(),
                !isPending() && error.isPresent() ? null : (double) reasons.size(),
                null,
                "count",
                "etcd applies changes to its binary, settings and CA files only when it starts, which may be after a"
                        + " crash or a reboot.",
                remedy(commands, preflight));
    }

    private @Nullable String remedy(ManualCommands commands, PreflightReport preflight) {
        if (reloadNeeded) {
            return RELOAD.purpose() + ": " + RELOAD.command();
        }
        if (!isPending() || !preflight.restartBlockers().isEmpty()) {
            return null;
        }
        return commands.isStaticPod()
                ? "The kubelet applies a changed manifest by itself. Otherwise, on one healthy host at a time: "
                        + commands.restart()
                : "Restart the members that have changed: etcd-agentctl rolling-restart --if-required";
    }
}
