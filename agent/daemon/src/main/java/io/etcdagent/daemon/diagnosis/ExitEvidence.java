package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.diagnosis.InvocationLog.Stage;
import io.etcdagent.daemon.discovery.EtcdSettings;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.SourcedValue;
import java.util.Optional;
import java.util.regex.Pattern;

/** The conditions of failures that depend on how etcd exited. */
final class ExitEvidence {

    private static final Pattern CANNOT_CREATE_DATA_DIRECTORY = Pattern.compile("cannot access data directory: mkdir ");

    private ExitEvidence() {}

    /** The line with which etcd exited; empty if it did not, or if that is no longer evidence. */
    static Optional<String> exitLine(Evidence evidence) {
        InvocationLog invocation = evidence.invocationLog();
        boolean failed = evidence.observation()
                .unit()
                .filter(unit -> unit.mainPid() == 0 && unit.result().equals("exit-code"))
                .isPresent();
        return invocation.exitLine().or(() -> invocation.lastMessage().filter(line -> failed));
    }

    static ConditionResult exited(Evidence evidence) {
        return exitLine(evidence).isPresent()
                ? evidence.notServing()
                : ConditionResult.unmet("etcd has logged no fatal error.");
    }

    static ConditionResult exitedBeforeOpeningData(Evidence evidence) {
        return evidence.invocationLog().stage() == Stage.CONFIGURING
                ? exited(evidence)
                : ConditionResult.unmet("etcd may have opened its data.");
    }

    static ConditionResult crashedWhileLoadingData(Evidence evidence) {
        return evidence.invocationLog().stage() == Stage.LOADING_DATA
                        && evidence.invocationLog().hasCrashed()
                        && DiskEvidence.dataPresent(evidence).met()
                ? exited(evidence)
                : ConditionResult.unmet("etcd did not crash while loading its data.");
    }

    static ConditionResult cannotCreateDataDirectory(Evidence evidence) {
        return exitLine(evidence)
                        .filter(line ->
                                CANNOT_CREATE_DATA_DIRECTORY.matcher(line).find())
                        .isPresent()
                ? DiskEvidence.directoryMissing(evidence)
                : ConditionResult.unmet("etcd did not fail to create its data directory.");
    }

    /** The default data directory cannot be created, so it has never held the member's data. */
    static ConditionResult needsDataDirectorySetting(Evidence evidence) {
        return cannotCreateDataDirectory(evidence).met()
                ? ConditionResult.proven(evidence.localConfig()
                        .map(LocalMember::settings)
                        .filter(settings -> settings.get("data-dir").isEmpty())
                        .map(settings -> "Without that setting, etcd uses NAME.etcd in its working directory, "
                                + settings.workingDirectory() + "."))
                : ConditionResult.unmet("etcd did not fail to create its data directory.");
    }

    static ConditionResult httpsWithoutCertificate(Evidence evidence) {
        return ConditionResult.proven(evidence.localConfig()
                .map(LocalMember::settings)
                .flatMap(settings -> findMissingCertificate(settings, "listen-peer-urls", "peer-")
                        .or(() -> findMissingCertificate(settings, "listen-client-urls", ""))));
    }

    private static Optional<String> findMissingCertificate(EtcdSettings settings, String urlSetting, String prefix) {
        boolean https = settings.urls(urlSetting).value().stream()
                .anyMatch(url -> url.getScheme().equals("https"));
        boolean automatic = settings.get(prefix + "auto-tls")
                .map(SourcedValue::value)
                .filter(value -> !value.equalsIgnoreCase("false"))
                .isPresent();
        boolean complete = settings.get(prefix + "cert-file").isPresent()
                && settings.get(prefix + "key-file").isPresent();
        return https && !automatic && !complete
                ? Optional.of(urlSetting + " has an https URL, but its certificate or key is not set.")
                : Optional.empty();
    }

    static ConditionResult changedSinceExit(Evidence evidence) {
        return ConditionResult.proven(evidence.change()
                .filter(change -> !evidence.unitStopped().met())
                .map(FileChange::describe));
    }
}
