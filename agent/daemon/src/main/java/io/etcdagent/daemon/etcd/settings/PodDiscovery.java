package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery.DiscoveryResult;
import io.etcdagent.daemon.etcd.settings.PodManifest.UnusualManifestException;
import io.etcdagent.daemon.host.kubelet.EtcdProcesses;
import io.etcdagent.daemon.host.kubelet.StaticPod;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.systemd.UnitException;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Discovers the settings of an etcd that runs as kubeadm's static pod. While its manifest is missing or cannot be
 * understood, the copy with which the member last worked stands in, because that is when a diagnosis is needed.
 */
final class PodDiscovery {

    private static final String NAME = StaticPod.NAME;

    private static final String MANUAL_SETTINGS =
            "Set ETCD_AGENT_ENDPOINT, ETCD_AGENT_CACERT, ETCD_AGENT_CERT and ETCD_AGENT_KEY in /etc/default/etcd-agent, and restart etcd-agent. See "
                    + Guides.KUBEADM;

    private final Path file;
    private final Path lastGood;
    private final Path proc;

    /**
     * Creates an instance.
     *
     * @param file the manifest
     * @param proc the mount point of procfs, normally {@code /proc}
     */
    PodDiscovery(Path file, Path stateDirectory, Path proc) {
        this.file = file;
        this.lastGood = stateDirectory.resolve("last-good-manifest.yaml");
        this.proc = proc;
    }

    /**
     * What the manifest says.
     *
     * @param text the content of the manifest's file, if there is one
     * @param failure why the last good copy stands in
     */
    private record Reading(PodManifest manifest, Optional<String> text, Optional<IOException> failure) {}

    private Reading read() throws IOException {
        Optional<String> text = Optional.empty();
        try {
            text = Optional.of(PodManifest.readText(file));
            return new Reading(PodManifest.parse(text.get(), file), text, Optional.empty());
        } catch (IOException e) {
            try {
                return new Reading(PodManifest.parse(PodManifest.readText(lastGood), file), text, Optional.of(e));
            } catch (IOException noCopy) {
                throw e;
            }
        }
    }

    /** Discovers the member from the manifest. Running processes are ignored, because any user can start one. */
    DiscoveryResult discover() {
        try {
            Reading reading = read();
            PodManifest manifest = reading.manifest();
            return EtcdDiscovery.describe(
                    NAME,
                    manifest.command(),
                    manifest.settingsOf(manifest.command()),
                    Optional.empty(),
                    manifest.command(),
                    Optional.of("root"),
                    reading.failure().stream()
                            .map(e -> ConfigProblem.warning(
                                            describe(e),
                                            "The agent uses the settings with which the member last worked")
                                    .about(file))
                            .toList());
        } catch (IOException e) {
            return DiscoveryResult.unknown(List.of(ConfigProblem.warning(describe(e), MANUAL_SETTINGS)));
        }
    }

    /**
     * Reads what the kubelet would start.
     *
     * @throws UnitException if neither the manifest nor its last good copy can be understood
     */
    NextStart readNextStart() throws UnitException {
        Reading reading;
        try {
            reading = read();
        } catch (IOException e) {
            throw new UnitException(describe(e), e);
        }
        PodManifest manifest = reading.manifest();
        EtcdSettings settings = manifest.settingsOf(manifest.command());
        // Without its manifest, a pod is merely stopped.
        Stream<ConfigProblem> failure = reading.failure().stream()
                .filter(e -> !(e instanceof NoSuchFileException || e instanceof UnusualManifestException))
                .map(e -> ConfigProblem.blocking(describe(e)).about(file));
        Stream<ConfigProblem> hiddenPaths = manifest.findPathsOutsideVolumes().stream()
                .map(path -> ConfigProblem.blocking(
                                path.value() + " (" + path.source()
                                        + ") is in none of the pod's hostPath volumes, so etcd does not use that path of the host")
                        .about(path.value()));
        return toNextStart(
                manifest,
                new NextStart.Pod(
                        file,
                        reading.text().orElse(manifest.text()),
                        manifest.image(),
                        lastGood,
                        PodManifest.findCopies(file)),
                readRunningCommand(manifest)
                        .map(running -> manifest.settingsOf(running).withSources(settings)),
                Stream.concat(failure, hiddenPaths).toList());
    }

    static NextStart toNextStart(
            PodManifest manifest,
            NextStart.Pod pod,
            Optional<EtcdSettings> runningSettings,
            List<ConfigProblem> errors) {
        return new NextStart(
                NAME,
                manifest.command(),
                manifest.settingsOf(manifest.command()),
                Optional.empty(),
                runningSettings,
                new NextStart.Sources(List.of(), List.of(), Optional.empty(), Optional.empty(), Optional.of(pod)),
                Optional.empty(),
                false,
                errors,
                List.of(),
                /* process= */ Optional.empty());
    }

    /** Returns the command of the etcd that root runs, which shows whether the kubelet has applied the manifest. */
    private Optional<EtcdCommand> readRunningCommand(PodManifest manifest) {
        return EtcdDiscovery.readProcFile(proc, new EtcdProcesses(proc).findOfRoot(), "cmdline")
                .map(argv -> new EtcdCommand(
                        argv, "of the running etcd", manifest.command().environment(), false));
    }

    private String describe(IOException e) {
        return EtcdDiscovery.unreadable(NAME, file, e).message();
    }
}
