package io.etcdagent.daemon.preflight;

import io.etcdagent.protocol.NextStep;
import java.util.List;

/**
 * A problem with etcd's next start.
 *
 * @param message a sentence that states the problem and its consequence
 * @param nextSteps how to fix it
 */
public record PreflightFinding(Kind kind, String message, List<NextStep> nextSteps) {

    /** Creates a finding that must be fixed manually. The remedy has no final period. */
    public PreflightFinding(Kind kind, String message, String remedy) {
        this(kind, message, List.of(NextStep.manual(remedy)));
    }

    /** Returns the next steps as one line. It has no final period, because it may end with a command. */
    public String remedy() {
        return NextStep.join(nextSteps);
    }

    /** The effect of a finding on the agent, most severe first. */
    public enum Severity {
        /** The start would damage the cluster or the data. Blocks starts and restarts. */
        UNSAFE,
        /** The check itself failed. Blocks starts and restarts. */
        UNKNOWN,
        /** The start would fail harmlessly. Blocks restarts only. */
        FATAL,
        /** etcd would start, but not as the operator intends. */
        WARNING,
        /** Part of the check is not possible on this host. */
        NOTE
    }

    public enum Kind {
        FORCE_NEW_CLUSTER(Severity.UNSAFE),
        VERSION_SKEW(Severity.UNSAFE),
        NO_DATA(Severity.UNSAFE),
        WRONG_DATA(Severity.UNSAFE),
        START_BLOCKED(Severity.UNSAFE),
        CHECK_FAILED(Severity.UNKNOWN),
        SETTINGS_REJECTED(Severity.FATAL),
        NOT_VALIDATED(Severity.FATAL),
        RELOAD_NEEDED(Severity.FATAL),
        INVALID_CERTIFICATE(Severity.FATAL),
        NO_DATABASE(Severity.FATAL),
        PEER_URL_MISMATCH(Severity.FATAL),
        IGNORED_SETTINGS(Severity.WARNING),
        NOT_CHECKED(Severity.NOTE);

        private final Severity severity;

        Kind(Severity severity) {
            this.severity = severity;
        }
    }

    public Severity severity() {
        return kind.severity;
    }

    public boolean blocksStart() {
        return severity() == Severity.UNSAFE || severity() == Severity.UNKNOWN;
    }

    public boolean blocksRestart() {
        return blocksStart() || severity() == Severity.FATAL;
    }
}
