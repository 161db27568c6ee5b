package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * The command and settings of etcd's next start, according to the current unit and the files that it refers to.
 *
 * @param unit the name of the unit, for messages
 * @param command the command line of etcd, which may be the {@linkplain Deployment#hostCommand host command}, or of a
 *     wrapper whose effect is unknown
 * @param configFile empty if etcd has none or it is unreadable
 * @param runningSettings the settings of the running process; empty if there is none or it is not visible
 * @param sources the files that define the command and the settings
 * @param user the user that the unit runs as; empty for root
 * @param reloadNeeded whether the unit's files have changed since systemd loaded them
 * @param errors the problems that will prevent the start, such as a missing environment file
 * @param unreadableFiles the settings files that etcd will get, but that the agent may not read or that do not exist yet
 * @param process the directory of the running etcd in proc(5), if it is the main process of a unit
 * @param whenStopped what this will be once the running etcd has been stopped; empty unless it is a unit's process
 */
public record NextStart(
        String unit,
        EtcdCommand command,
        EtcdSettings settings,
        Optional<ConfigFile> configFile,
        Optional<EtcdSettings> runningSettings,
        Sources sources,
        Optional<String> user,
        boolean reloadNeeded,
        List<ConfigProblem> errors,
        List<ConfigProblem> unreadableFiles,
        Optional<Path> process,
        Optional<NextStart> whenStopped) {

    /** Creates a start that looks the same with and without a process. */
    public NextStart(
            String unit,
            EtcdCommand command,
            EtcdSettings settings,
            Optional<ConfigFile> configFile,
            Optional<EtcdSettings> runningSettings,
            Sources sources,
            Optional<String> user,
            boolean reloadNeeded,
            List<ConfigProblem> errors,
            List<ConfigProblem> unreadableFiles,
            Optional<Path> process) {
        this(
                unit,
                command,
                settings,
                configFile,
                runningSettings,
                sources,
                user,
                reloadNeeded,
                errors,
                unreadableFiles,
                process,
                Optional.empty());
    }

    /**
     * The files that define how etcd starts.
     *
     * @param unitFiles the unit file and its drop-ins
     * @param environmentFiles the unit's environment files, including those that the agent cannot read
     * @param configFile the current content of the config file used by the running etcd, which a wrapper may have
     *     chosen. Falls back to the config file for the next start if the process is not visible
     * @param wrapper the unit's command, unless that is etcd itself
     * @param pod present if the kubelet runs etcd, in which case there is no unit, and no program on this host
     */
    public record Sources(
            List<Path> unitFiles,
            List<Path> environmentFiles,
            Optional<ConfigFile> configFile,
            Optional<EtcdCommand> wrapper,
            Optional<Pod> pod) {}

    /**
     * etcd's static pod.
     *
     * @param text the content of the manifest, or of its last good copy while there is no manifest
     * @param lastGood where the agent keeps the manifest with which the member last worked; may not exist
     * @param copies other files that the kubelet may run in place of the manifest
     * @param restorable whether the preflight has found that {@code lastGood} differs from the manifest, and passes
     */
    public record Pod(Path manifest, String text, String image, Path lastGood, List<Path> copies, boolean restorable) {

        public Pod(Path manifest, String text, String image, Path lastGood, List<Path> copies) {
            this(manifest, text, image, lastGood, copies, false);
        }

        public Pod asRestorable() {
            return new Pod(manifest, text, image, lastGood, copies, true);
        }

        /**
         * Reads the start that would follow if the last good manifest were put back. Returns empty if it is in place.
         *
         * @throws IOException if there is none, or it cannot be understood
         */
        public Optional<NextStart> readFormerStart(Optional<EtcdSettings> runningSettings) throws IOException {
            String formerText = PodManifest.readText(lastGood);
            if (formerText.equals(text) && Files.exists(manifest)) {
                return Optional.empty();
            }
            PodManifest former = PodManifest.parse(formerText, manifest);
            return Optional.of(PodDiscovery.toNextStart(former, this, runningSettings, List.of()));
        }
    }

    /** systemd's search path for a program without a directory (systemd.service(5)). */
    private static final List<String> SEARCH_PATH =
            List.of("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin");

    /** Returns the file that the command executes, which may not exist. */
    public Path program() {
        return findProgram(command);
    }

    /** Returns the file that the unit executes in place of etcd, which may not exist. */
    public Optional<Path> wrapperProgram() {
        return sources.wrapper().map(this::findProgram);
    }

    private Path findProgram(EtcdCommand commandLine) {
        FileSystem fileSystem = settings.workingDirectory().getFileSystem();
        return SEARCH_PATH.stream()
                .map(directory -> fileSystem.getPath(directory).resolve(commandLine.program()))
                .filter(Files::exists)
                .findFirst()
                .orElse(fileSystem.getPath(commandLine.program()));
    }

    /** Returns the scripts on the command line of a wrapper. */
    public List<Path> wrapperScripts() {
        return sources.wrapper().stream()
                .flatMap(wrapper -> EtcdCommand.words(wrapper.argv()))
                .map(settings.workingDirectory()::resolve)
                .filter(file -> Files.isRegularFile(file) && EtcdCommand.isScript(file))
                .toList();
    }

    /** Returns whether {@link #program} is only a copy of the etcd that the unit runs, and so cannot fail its start. */
    public boolean usesHostCommand() {
        return command.isEtcd() && sources.wrapper().isPresent();
    }

    /** Returns the settings in which the next start differs from the running process, as far as both are known. */
    public List<String> findChangedSettings() {
        return runningSettings
                .filter(running -> isComplete())
                .map(running -> running.findChanges(settings))
                .orElse(List.of());
    }

    /** Returns whether {@link #settings} is known to contain every setting that etcd will receive. */
    public boolean isComplete() {
        return command.isEtcd() && errors.isEmpty() && unreadableFiles.isEmpty();
    }

    /** Returns the TLS files with which the agent would connect after this start. Reads the certificates. */
    public Optional<TlsFiles> readClientFiles() {
        LocalMember member = LocalMember.read(settings, command);
        return member.ca()
                .map(ca -> new TlsFiles(
                        ca.value(),
                        member.certificate().map(SourcedValue::value),
                        member.key().map(SourcedValue::value)));
    }
}
