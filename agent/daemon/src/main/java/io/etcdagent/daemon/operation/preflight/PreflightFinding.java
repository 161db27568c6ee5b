package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.protocol.Step;
import java.nio.file.Path;
import java.util.List;

/**
 * A problem with etcd's next start.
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

    /** The effect of a finding on the agent, most severe first. */
    public enum Severity {
        /** The start would provably damage the cluster or the data. Blocks starts and restarts. */
        UNSAFE,
        /** etcd would provably exit at startup, without damage. Blocks restarts unless overridden. */
        FATAL,
        /** The member is expected not to rejoin, or to fail its clients. Blocks restarts unless overridden. */
        PREDICTED,
        /** etcd would start, but not as the operator intends. */
        WARNING,
        /** Part of the check was not possible. Blocks nothing. */
        NOTE
    }

    public enum Kind {
        FORCE_NEW_CLUSTER(Severity.UNSAFE),
        VERSION_SKEW(Severity.UNSAFE),
        VOLUME_NOT_MOUNTED(Severity.UNSAFE),
        NO_DATA(Severity.UNSAFE),
        WRONG_DATA(Severity.UNSAFE),
        CLUSTER_REPLACED(Severity.UNSAFE),
        CLUSTER_ROLLED_BACK(Severity.UNSAFE),
        MEMBER_ROLLED_BACK(Severity.UNSAFE),
        START_BLOCKED(Severity.UNSAFE),

        /** The start inhibitor keeps the old cluster down for a rebuild on another host. The data is untouched. */
        STOPPED_FOR_REBUILD(Severity.UNSAFE),

        SETTINGS_REJECTED(Severity.FATAL),
        /** The running etcd could not replay its WAL. Unlike the other findings, this also blocks a plain stop. */
        WAL_UNUSABLE(Severity.FATAL),
        POSSIBLE_FORCE_NEW_CLUSTER(Severity.PREDICTED),
        VALIDATION_CRASHED(Severity.PREDICTED),
        /** etcd rejects the host command. This is no proof, because it may lack a flag that the container gets. */
        HOST_COMMAND_REJECTED(Severity.PREDICTED),
        INVALID_CERTIFICATE(Severity.PREDICTED),
        NO_DATABASE(Severity.PREDICTED),
        STRAY_MANIFEST(Severity.PREDICTED),
        PEER_URL_MISMATCH(Severity.PREDICTED),
        V2_API_OFF(Severity.PREDICTED),
        IGNORED_SETTINGS(Severity.WARNING),
        /** The host command cannot stand in for the unit's etcd. Blocks only the operations that replace data. */
        HOST_COMMAND_UNUSABLE(Severity.WARNING),
        /** Like {@link #NOT_CHECKED}, but it lasts until an operator acts, and no data can be replaced until then. */
        SETTINGS_UNREADABLE(Severity.NOTE),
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

    public boolean blocksStart() {
        return severity() == Severity.UNSAFE;
    }

    boolean isProven() {
        return blocksStart() || severity() == Severity.FATAL;
    }

    public boolean blocksRestart() {
        return isProven() || severity() == Severity.PREDICTED;
    }
}
