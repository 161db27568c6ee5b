package io.etcdagent.daemon.preflight;

/**
 * One problem with etcd's next start.
 *
 * @param message what is wrong and what would follow, as a sentence
 * @param remedy what to do about it, without a final period
 */
public record PreflightFinding(Kind kind, String message, String remedy) {

    /** What a finding means for the agent, worst first. */
    public enum Severity {
        /** The start would damage the cluster or the data. etcd is neither stopped nor started. */
        HARMFUL,
        /** The check itself failed. etcd is neither stopped nor started until it succeeds. */
        UNKNOWN,
        /** The member would not come back. etcd is not stopped, but trying to start it does no harm. */
        FATAL,
        /** etcd would start, but not as the operator intends. */
        WARNING,
        /** Part of the check is impossible on this host. */
        NOTE
    }

    /** What the finding is about. */
    public enum Kind {
        FORCE_NEW_CLUSTER(Severity.HARMFUL),
        VERSION_SKEW(Severity.HARMFUL),
        NO_DATA(Severity.HARMFUL),
        WRONG_DATA(Severity.HARMFUL),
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
        return severity() == Severity.HARMFUL || severity() == Severity.UNKNOWN;
    }

    public boolean blocksRestart() {
        return blocksStart() || severity() == Severity.FATAL;
    }
}
