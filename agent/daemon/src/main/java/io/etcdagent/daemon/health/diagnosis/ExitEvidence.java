package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.health.diagnosis.InvocationLog.Stage;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Conditions on how etcd exited. */
final class ExitEvidence {

    private static final Pattern CANNOT_CREATE_DATA_DIRECTORY = Pattern.compile("cannot access data directory: mkdir ");

    /** The errors of an etcd that has found no WAL. */
    private static final Pattern STARTED_WITHOUT_DATA = Pattern.compile(
            CANNOT_CREATE_DATA_DIRECTORY + "|has already been bootstrapped|out of range \\[lastIndex\\(0\\)]");

    /**
     * The uptime from which etcd counts as stable. A process with less uptime may have exited after the unit state was
     * read but before the log was read.
     */
    private static final Duration MIN_STABLE_UPTIME = Duration.ofMinutes(1);

    /** etcd's exit statuses after a fatal error and after a panic. */
    private static final Set<Integer> ERROR_STATUSES = Set.of(1, 2);

    private ExitEvidence() {}

    /**
     * Returns whether the unit state shows that etcd did not exit with an error, regardless of the log. A client
     * can forge log lines, but not the unit state.
     */
    static boolean rulesOutErrorExit(Evidence evidence) {
        UnitState unit = evidence.observation().unit().orElse(null);
        if (unit == null || evidence.log().isPreviousRelevant()) {
            return false;
        }
        Instant stableSince = evidence.observation().observedAt().minus(MIN_STABLE_UPTIME);
        boolean stable =
                unit.isActive() && unit.since().filter(stableSince::isAfter).isPresent();
        // systemctl reset-failed makes a failed unit look stopped, but keeps the exit status.
        boolean terminated = (evidence.unitStopped().isMet() && !ERROR_STATUSES.contains(unit.exitStatus()))
                || evidence.unitKilled().isMet()
                || Evidence.unitResult(ServiceResult.TIMEOUT).evaluate(evidence).isMet();
        return stable || terminated;
    }

    /**
     * Returns whether etcd exited with status 0, as a removed member does, on a host that knows no cluster. With a member
     * list, only a quorum can confirm a removal: a fork that has since been stopped causes the same exit.
     */
    static boolean mayBeRemoved(Evidence evidence) {
        return evidence.cluster().members().isEmpty()
                && evidence.unitStopped().isMet()
                && evidence.observation().unit().orElseThrow().exitStatus() == 0;
    }

    /** Returns the error that etcd logged when it exited, or empty if it did not exit or the log is outdated. */
    static Optional<LogLine> exitLine(Evidence evidence) {
        return evidence.change().isPresent() ? Optional.empty() : lastExitLine(evidence);
    }

    /** Like {@link #exitLine}, even if files have changed since. The caller must confirm that the error still applies. */
    static Optional<LogLine> lastExitLine(Evidence evidence) {
        InvocationLog invocation = evidence.log().relevantInvocation();
        UnitState unit = evidence.observation().unit().orElse(null);
        boolean failed = unit != null && unit.mainPid() == 0 && unit.result() == ServiceResult.EXIT_CODE;
        return invocation
                .exitLine()
                .or(() -> failed ? invocation.lastMessage() : Optional.empty())
                .filter(line -> !rulesOutErrorExit(evidence));
    }

    /** Returns the error of the operating system with which etcd has exited. */
    static Optional<OsError> osError(Evidence evidence) {
        return exitMessage(evidence).flatMap(OsError::findIn);
    }

    /**
     * Returns the data or WAL directory if etcd's error names it. No path is taken from the log, which is untrusted.
     */
    static Optional<Path> directoryInError(Evidence evidence) {
        String message = exitMessage(evidence).orElse("");
        return Stream.concat(
                        evidence.localConfig().flatMap(LocalMember::walDirectory).stream(),
                        Stream.of(evidence.dataDirectory()))
                .filter(directory -> message.contains(directory + "/") || message.contains(directory + ":"))
                .findFirst();
    }

    /** Returns etcd's last error. Unlike {@link #exitLine}, it includes a bare message while systemd restarts etcd. */
    private static Optional<String> exitMessage(Evidence evidence) {
        return evidence.invocationLog().exitReport().stream()
                .reduce((first, second) -> second)
                .filter(line -> !rulesOutErrorExit(evidence))
                .map(LogLine::message);
    }

    static ConditionResult exitedWithError(Evidence evidence) {
        // A member that serves again can still be unhealthy, for example because its cluster has lost writes.
        boolean serving =
                evidence.localMember().filter(evidence.cluster()::isServing).isPresent();
        return exitLine(evidence).isPresent()
                        && !serving
                        && !dataReturned(evidence).isMet()
                ? evidence.notServing()
                : ConditionResult.unmet("etcd has logged no fatal error.");
    }

    static ConditionResult exitedBeforeOpeningData(Evidence evidence) {
        return evidence.invocationLog().stage() == Stage.CONFIGURING
                ? exitedWithError(evidence)
                : ConditionResult.unmet("etcd may have opened its data.");
    }

    static ConditionResult crashedWhileLoadingData(Evidence evidence) {
        return evidence.invocationLog().stage() == Stage.LOADING_DATA
                        && evidence.invocationLog().hasCrashed()
                        // etcd also panics if the host denies it memory, space or access.
                        && osError(evidence).map(OsError::isWrongPath).orElse(true)
                        && DiskEvidence.dataPresent(evidence).isMet()
                ? exitedWithError(evidence)
                : ConditionResult.unmet("etcd did not crash while loading its data.");
    }

    static ConditionResult cannotCreateDataDirectory(Evidence evidence) {
        String message = exitLine(evidence).map(LogLine::message).orElse("");
        return CANNOT_CREATE_DATA_DIRECTORY.matcher(message).find()
                ? DiskEvidence.directoryMissing(evidence)
                : ConditionResult.unmet("etcd did not fail to create its data directory.");
    }

    /** Met if etcd cannot create its default data directory. That directory cannot have held the member's data. */
    static ConditionResult needsDataDirectorySetting(Evidence evidence) {
        return cannotCreateDataDirectory(evidence).isMet()
                ? ConditionResult.metIfPresent(evidence.localConfig()
                        .map(LocalMember::settings)
                        .filter(settings -> settings.get("data-dir").isEmpty())
                        .map(settings -> "By default, etcd uses NAME.etcd in its working directory, "
                                + settings.workingDirectory() + "."))
                : ConditionResult.unmet("etcd did not fail to create its data directory.");
    }

    static ConditionResult httpsWithoutCertificate(Evidence evidence) {
        return ConditionResult.metIfPresent(evidence.localConfig()
                .map(LocalMember::settings)
                .flatMap(settings -> findMissingCertificate(settings, "listen-peer-urls", "peer-")
                        .or(() -> findMissingCertificate(settings, "listen-client-urls", ""))));
    }

    private static Optional<String> findMissingCertificate(EtcdSettings settings, String urlSetting, String prefix) {
        boolean https = settings.urls(urlSetting).value().stream()
                .anyMatch(url -> url.getScheme().equals("https"));
        boolean autoTls = settings.get(prefix + "auto-tls")
                .map(setting -> !setting.value().equalsIgnoreCase("false"))
                .orElse(false);
        boolean complete = settings.get(prefix + "cert-file").isPresent()
                && settings.get(prefix + "key-file").isPresent();
        return https && !autoTls && !complete
                ? Optional.of(urlSetting + " has an https URL, but its certificate or key is not set.")
                : Optional.empty();
    }

    /** Met if etcd exited for lack of data that is there now. Mounting a volume changes no file's timestamp. */
    static ConditionResult dataReturned(Evidence evidence) {
        return ConditionResult.metIfPresent(exitLine(evidence)
                .filter(line -> STARTED_WITHOUT_DATA.matcher(line.message()).find()
                        && evidence.isUnitInactive()
                        && DiskEvidence.noRaftHistory(evidence).isUnmet())
                .map(line -> "etcd exited because it had no data, but the data is there now."));
    }

    static ConditionResult changedSinceExit(Evidence evidence) {
        // The kubelet tries every change by itself, so a faulty manifest is why it has not.
        PreflightReport preflight = evidence.context().preflight();
        if (evidence.unitStopped().isMet()
                || (preflight.pod().isPresent()
                        && !preflight.predictedFailures().isEmpty())) {
            return ConditionResult.unmet(evidence.describeUnit());
        }
        return evidence.change()
                .map(change -> ConditionResult.met(change.describe()))
                .orElseGet(() -> dataReturned(evidence));
    }
}
