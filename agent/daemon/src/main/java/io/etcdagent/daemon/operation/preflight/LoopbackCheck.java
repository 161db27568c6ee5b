package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.ConfigFile;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Says that a sole member takes clients only from its own host. That may be intended, so it is a warning. With more members,
 * the other agents notice it as a problem.
 */
final class LoopbackCheck {

    private static final String SETTING = "listen-client-urls";

    /** Where the distributions and their guides put etcd's settings. Following the wrong guide is the usual cause. */
    private static final List<Path> USUAL_FILES = List.of(
            Path.of("/etc/default/etcd"),
            Path.of("/etc/sysconfig/etcd"),
            Path.of("/etc/etcd.env"),
            Path.of("/etc/etcd/etcd.conf"),
            Path.of("/etc/etcd/etcd.conf.yml"),
            Path.of("/etc/etcd/etcd.yml"),
            Path.of("/etc/etcd/etcd.yaml"));

    private LoopbackCheck() {}

    /** A container's runtime may forward a port, so the settings behind a wrapper prove nothing. */
    static boolean listensOnlyOnLoopback(EtcdSettings settings) {
        List<URI> urls = settings.urls(SETTING).value();
        return settings.isCertain()
                && !settings.hasWrapper()
                && !urls.isEmpty()
                && urls.stream().noneMatch(EtcdSettings::isWildcard)
                && EtcdSettings.isLoopbackOrWildcard(urls);
    }

    /**
     * Returns the warning, unless the next start ends it or no unit runs etcd.
     *
     * @param exists whether there is such a file
     */
    static Optional<CheckView> check(NextStart next, Predicate<Path> exists) {
        NextStart.Sources sources = next.sources();
        if (sources.unitFiles().isEmpty() || !listensOnlyOnLoopback(next.settings())) {
            return Optional.empty();
        }
        // With a config file, etcd ignores its variables and its other flags.
        Optional<Path> configFile = next.configFile().map(ConfigFile::path);
        List<Path> read = configFile.map(List::of).orElse(sources.environmentFiles());
        List<Path> unread = USUAL_FILES.stream()
                .filter(file -> !read.contains(file) && exists.test(file))
                .toList();
        SourcedValue<List<URI>> urls = next.settings().urls(SETTING);
        String message = "etcd takes clients only from this host: it listens on "
                + Redaction.redactUrls(Member.joinUrls(urls.value())) + " (" + urls.source() + ")."
                + " Its settings come from " + (read.isEmpty() ? next.unit() : join(read))
                + (unread.isEmpty() ? "" : ", and not from " + join(unread)) + ".";
        String names = configFile.isPresent()
                ? "listen-client-urls and advertise-client-urls"
                : "ETCD_LISTEN_CLIENT_URLS and ETCD_ADVERTISE_CLIENT_URLS";
        return Optional.of(CheckView.warning(
                DiagnosisId.LOOPBACK_ONLY,
                message,
                "Clients on other hosts are refused, although etcdctl works here.",
                NextStep.here(
                        "If clients run on other hosts, set " + names + " in "
                                + (read.isEmpty() ? next.unit() : read.get(read.size() - 1))
                                + ". To see how to apply that",
                        Show.PROGRESS)));
    }

    private static String join(List<Path> files) {
        return Place.joinWords(files.stream().map(Path::toString).toList());
    }
}
