package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/**
 * Checks that etcd's data is in a place that lasts, and that the agent shares with etcd. The agent can write to its private
 * /tmp, so a restore there would seem to succeed, while etcd starts on its old data.
 */
public final class DataPlaceCheck {

    /** Unlike /var/tmp, most distributions empty it at boot (file-hierarchy(7)). */
    private static final Path EMPTIED_AT_BOOT = Path.of("/tmp");

    private DataPlaceCheck() {}

    static List<PreflightFinding> check(EtcdSettings settings, Sandbox sandbox) {
        return check(settings, sandbox, sandbox::hides);
    }

    /** Returns what the agent would find with its unit as shipped, for a process that runs outside of that unit. */
    public static List<PreflightFinding> predict(EtcdSettings settings, List<Path> sandboxedDirectories) {
        Sandbox sandbox = new Sandbox(sandboxedDirectories);
        return check(settings, sandbox, path -> sandbox.findDirectory(path).isPresent());
    }

    private static List<PreflightFinding> check(EtcdSettings settings, Sandbox sandbox, Predicate<Path> isHidden) {
        List<PreflightFinding> findings = new ArrayList<>();
        settings.storageDirectories().stream()
                .filter(path -> sandbox.findDirectory(path)
                        .filter(EMPTIED_AT_BOOT::equals)
                        .isPresent())
                .findFirst()
                .ifPresent(path -> findings.add(misplaced(
                        Kind.DATA_TEMPORARY,
                        "etcd's data is in " + path + ", which a boot may empty.",
                        path,
                        settings)));
        settings.storageDirectories().stream()
                .filter(isHidden)
                .findFirst()
                .ifPresent(path -> findings.add(misplaced(
                        Kind.DATA_HIDDEN,
                        "The agent's sandbox hides " + path + ", so it cannot check, restore or replace etcd's data.",
                        path,
                        settings)));
        return findings;
    }

    private static PreflightFinding misplaced(Kind kind, String message, Path path, EtcdSettings settings) {
        String setting = path.equals(settings.dataDirectory().value()) ? "data-dir" : "wal-dir";
        return new PreflightFinding(
                        kind,
                        message,
                        "While etcd is stopped, move " + path + " to a place under /var/lib, and set " + setting
                                + " to that")
                .concerning(List.of(setting));
    }
}
