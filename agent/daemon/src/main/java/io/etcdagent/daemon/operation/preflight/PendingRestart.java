package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.StartRollout;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The changes that etcd will pick up only when it restarts.
 *
 * @param reasons one clause for each change
 * @param error the problem that may have prevented changes from being detected, with its remedy
 * @param reloadNeeded whether systemd has not loaded the unit's current files, which a restart would not apply. The
 *     error then says so
 * @param binaryReplaced whether one of the changes is that the next start would run another program
 */
public record PendingRestart(
        List<String> reasons, Optional<Notice> error, boolean reloadNeeded, boolean binaryReplaced) {

    /** What a conditional restart does: it goes on, is skipped, or fails. */
    public enum Need {
        REQUIRED,
        NOT_REQUIRED,
        UNKNOWN
    }

    /** The ID of the health check. */
    public static final String CHECK_ID = "restart-pending";

    public static final PendingRestart NONE = new PendingRestart(List.of(), Optional.empty());

    public static final NextStep RELOAD = NextStep.here("To load the unit's files", UnitSpelling.RELOAD_UNITS);

    public PendingRestart(List<String> reasons, Optional<Notice> error) {
        this(reasons, error, /* reloadNeeded= */ false, /* binaryReplaced= */ false);
    }

    static PendingRestart unknown(Notice error) {
        return new PendingRestart(List.of(), Optional.of(error));
    }

    /** Returns whether a change was detected. If there is an {@link #error}, a change may have been missed. */
    public boolean isPending() {
        return !reasons.isEmpty();
    }

    public Need need() {
        if (isPending() && !reloadNeeded) {
            return Need.REQUIRED;
        }
        return error.isPresent() ? Need.UNKNOWN : Need.NOT_REQUIRED;
    }

    /** Returns a one-line summary. */
    public String describe() {
        return isPending()
                ? "Restart pending: " + String.join("; ", reasons) + "."
                : error.map(notice -> "No result: " + notice.summary())
                        .orElse("etcd is running with the current binary, settings and CA files.");
    }

    /**
     * Returns the health check. It suggests no restart that the preflight would refuse. Beside a change, it names the
     * settings that etcd ignores, because a restart clears this warning even if the new setting is misspelled.
     */
    CheckView toView(Spelling spelling, PreflightReport preflight) {
        CheckState state = isPending() || reloadNeeded
                ? CheckState.WARNING
                : error.isPresent() ? CheckState.UNKNOWN : CheckState.OK;
        Stream<String> ignoredSettings = preflight.findings().stream()
                .filter(finding -> isPending() && finding.kind() == PreflightFinding.Kind.IGNORED_SETTINGS)
                .map(PreflightFinding::message);
        return new CheckView(
                CHECK_ID,
                state,
                Stream.concat(Stream.of(describe()), ignoredSettings).collect(Collectors.joining(" ")),
                !isPending() && error.isPresent() ? null : (double) reasons.size(),
                null,
                "count",
                "etcd applies changes to its binary, settings and CA files only when it starts, which may be after a"
                        + " crash or a reboot.",
                remedy(spelling, preflight));
    }

    private List<NextStep> remedy(Spelling spelling, PreflightReport preflight) {
        if (reloadNeeded) {
            return List.of(RELOAD);
        }
        if (!isPending() || !preflight.restartBlockers().isEmpty()) {
            return List.of();
        }
        return List.of(
                spelling.supervisor() == Supervisor.KUBELET
                        ? spelling.here(
                                "The kubelet applies a changed manifest by itself. Otherwise, while all members are healthy",
                                Control.RESTART)
                        : spelling.here("Restart the members that have changed", StartRollout.RESTART_IF_REQUIRED));
    }
}
