package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.protocol.Step;
import java.nio.file.Path;
import java.util.List;

/**
 * A fact about this host that a procedure may have to know, usually a problem with etcd's next start. The {@link FactTable}
 * says which procedures it refuses.
 *
 * @param message a sentence that states the problem and its consequence
 * @param nextSteps how to fix it
 * @param settings the settings that it concerns, by flag name
 * @param files the files and directories that it concerns
 */
public record PreflightFinding(
        Kind kind, String message, List<Step> nextSteps, List<String> settings, List<Path> files) {

    public PreflightFinding {
        message = Redaction.redactUrls(message);
    }

    public PreflightFinding(Kind kind, String message, List<Step> nextSteps) {
        this(kind, message, nextSteps, List.of(), List.of());
    }

    /** Creates a finding that must be fixed manually. The remedy has no final period. */
    public PreflightFinding(Kind kind, String message, String remedy) {
        this(kind, message, List.of(Step.manual(remedy)));
    }

    /** Returns the manual steps as one line without a final period. It is empty if every step has a command. */
    public String remedy() {
        return Step.joinManual(nextSteps);
    }

    /** What a finding says about etcd's next start, most severe first. It orders the findings, and guides the diagnosis. */
    public enum Severity {
        /** The start would provably damage the cluster or the data. */
        UNSAFE,
        /** etcd would provably exit at startup, without damage. */
        FATAL,
        /** The member is expected not to rejoin, or to fail its clients. */
        PREDICTED,
        /** etcd would start, but something is not as the operator intends. */
        WARNING,
        /** Part of the check was not possible. */
        NOTE
    }

    /** The rows of the {@link FactTable}. */
    public enum Kind {
        FORCE_NEW_CLUSTER(Severity.UNSAFE),
        VERSION_SKEW(Severity.UNSAFE),
        VOLUME_NOT_MOUNTED(Severity.UNSAFE),
        NO_DATA(Severity.UNSAFE),
        WRONG_DATA(Severity.UNSAFE),
        CLUSTER_REPLACED(Severity.UNSAFE),
        CLUSTER_ROLLED_BACK(Severity.UNSAFE),
        MEMBER_ROLLED_BACK(Severity.UNSAFE),
        DATA_LOCKED(Severity.UNSAFE),
        START_BLOCKED(Severity.UNSAFE),

        /** The start inhibitor keeps the old cluster down for a rebuild on another host. The data is untouched. */
        STOPPED_FOR_REBUILD(Severity.UNSAFE),

        SETTINGS_REJECTED(Severity.FATAL),
        /** The running etcd could not replay its WAL. */
        WAL_UNUSABLE(Severity.FATAL),
        /** The agent has met a damaged page. etcd reads every key when it starts or defragments, and would panic. */
        DATABASE_DAMAGED(Severity.FATAL),
        POSSIBLE_FORCE_NEW_CLUSTER(Severity.PREDICTED),
        VALIDATION_CRASHED(Severity.PREDICTED),
        /** etcd rejects the host command. This is no proof, because it may lack a flag that the container gets. */
        HOST_COMMAND_REJECTED(Severity.PREDICTED),
        INVALID_CERTIFICATE(Severity.PREDICTED),
        NO_DATABASE(Severity.PREDICTED),
        STRAY_MANIFEST(Severity.PREDICTED),
        PEER_URL_MISMATCH(Severity.PREDICTED),
        V2_API_OFF(Severity.PREDICTED),
        /** The quota was lowered below the size of this member's database. */
        QUOTA_BELOW_DATABASE(Severity.WARNING),
        /** The quota is below the size of the database that a new member would copy. */
        QUOTA_BELOW_CLUSTER(Severity.WARNING),
        /** The quota is below the size of the data from which a cluster is to be rebuilt. */
        QUOTA_BELOW_SOURCE(Severity.WARNING),
        /** systemd has not loaded the unit's current files, so a start would not apply them. */
        RELOAD_PENDING(Severity.WARNING),
        VOLUME_NOT_AT_BOOT(Severity.WARNING),
        DATA_TEMPORARY(Severity.WARNING),
        /** The agent's sandbox hides etcd's data. */
        DATA_HIDDEN(Severity.WARNING),
        LOGIN_NOT_ROOT(Severity.WARNING),
        /** The member leads, and its version of etcd lets only the root role transfer the leadership. */
        LEADER_NOT_MOVABLE(Severity.WARNING),
        IGNORED_SETTINGS(Severity.WARNING),
        /** The host command cannot stand in for the unit's etcd. */
        HOST_COMMAND_UNUSABLE(Severity.WARNING),
        /** Like {@link #NOT_CHECKED}, but it lasts until an operator acts, and no data can be replaced until then. */
        SETTINGS_UNREADABLE(Severity.NOTE),
        WAL_NOT_CHECKED(Severity.NOTE),
        NOT_CHECKED(Severity.NOTE);

        private final Severity severity;

        Kind(Severity severity) {
            this.severity = severity;
        }
    }

    public PreflightFinding concerning(List<String> flags) {
        return new PreflightFinding(kind, message, nextSteps, flags, files);
    }

    public PreflightFinding concerningFiles(List<Path> paths) {
        return new PreflightFinding(kind, message, nextSteps, settings, paths);
    }

    /** Returns the flag names of the explicit settings that it concerns, directly or through their paths. */
    public List<String> findConcerned(EtcdSettings configured) {
        return configured.names().stream()
                .filter(configured::isSet)
                .filter(name -> settings.contains(name) || concernsPathOf(name, configured))
                .sorted()
                .toList();
    }

    private boolean concernsPathOf(String name, EtcdSettings configured) {
        return EtcdSettings.isPath(name)
                && files.stream()
                        .anyMatch(file -> configured
                                .path(name)
                                .filter(path -> file.startsWith(path.value()))
                                .isPresent());
    }

    public Severity severity() {
        return kind.severity;
    }

    public FactTable.Effect effectOn(Procedure procedure) {
        return FactTable.effectOf(kind, procedure);
    }

    public boolean blocksStart() {
        return effectOn(Procedure.START).refuses();
    }

    public boolean blocksRestart() {
        return effectOn(Procedure.RESTART).refuses();
    }

    boolean isProven() {
        return severity() == Severity.UNSAFE || severity() == Severity.FATAL;
    }

    /** Returns whether the next start is expected to fail or to do harm. A restart is also refused for other reasons. */
    public boolean predictsFailure() {
        return isProven() || severity() == Severity.PREDICTED;
    }
}
