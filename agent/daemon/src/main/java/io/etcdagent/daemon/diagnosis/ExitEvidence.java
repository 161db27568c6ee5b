package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.diagnosis.EtcdRun.Stage;
import io.etcdagent.daemon.diagnosis.Evidence.Outcome;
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
    static Optional<String> line(Evidence evidence) {
        EtcdRun run = evidence.run();
        boolean failed = evidence.check()
                .unit()
                .filter(unit -> unit.mainPid() == 0 && unit.result().equals("exit-code"))
                .isPresent();
        return run.exitLine().or(() -> run.lastMessage().filter(line -> failed));
    }

    static Outcome exited(Evidence evidence) {
        return line(evidence).isPresent() ? evidence.notServing() : Outcome.fails("etcd has logged no fatal error.");
    }

    static Outcome exitedBeforeOpeningData(Evidence evidence) {
        return evidence.run().stage() == Stage.CONFIGURING
                ? exited(evidence)
                : Outcome.fails("etcd may have opened its data.");
    }

    static Outcome crashedWhileLoadingData(Evidence evidence) {
        return evidence.run().stage() == Stage.LOADING_DATA
                        && evidence.run().hasCrashed()
                        && DiskEvidence.dataPresent(evidence).holds()
                ? exited(evidence)
                : Outcome.fails("etcd did not crash while loading its data.");
    }

    static Outcome cannotCreateDataDirectory(Evidence evidence) {
        return line(evidence)
                        .filter(line ->
                                CANNOT_CREATE_DATA_DIRECTORY.matcher(line).find())
                        .isPresent()
                ? DiskEvidence.directoryMissing(evidence)
                : Outcome.fails("etcd did not fail to create its data directory.");
    }

    /** The default data directory cannot be created, so it has never held the member's data. */
    static Outcome needsDataDirectorySetting(Evidence evidence) {
        return cannotCreateDataDirectory(evidence).holds()
                ? Outcome.proof(evidence.configured()
                        .map(LocalMember::settings)
                        .filter(settings -> settings.get("data-dir").isEmpty())
                        .map(settings -> "Without that setting, etcd uses NAME.etcd in its working directory, "
                                + settings.workingDirectory() + "."))
                : Outcome.fails("etcd did not fail to create its data directory.");
    }

    static Outcome httpsWithoutCertificate(Evidence evidence) {
        return Outcome.proof(evidence.configured()
                .map(LocalMember::settings)
                .flatMap(settings -> missingCertificate(settings, "listen-peer-urls", "peer-")
                        .or(() -> missingCertificate(settings, "listen-client-urls", ""))));
    }

    private static Optional<String> missingCertificate(EtcdSettings settings, String urls, String prefix) {
        boolean https = settings.urls(urls).value().stream()
                .anyMatch(url -> url.getScheme().equals("https"));
        boolean automatic = settings.get(prefix + "auto-tls")
                .map(SourcedValue::value)
                .filter(value -> !value.equalsIgnoreCase("false"))
                .isPresent();
        boolean complete = settings.get(prefix + "cert-file").isPresent()
                && settings.get(prefix + "key-file").isPresent();
        return https && !automatic && !complete
                ? Optional.of(urls + " has an https URL, but its certificate or key is not set.")
                : Optional.empty();
    }

    static Outcome changedSinceExit(Evidence evidence) {
        return Outcome.proof(evidence.change()
                .filter(change -> !evidence.unitStopped().holds())
                .map(FileChange::describe));
    }
}
