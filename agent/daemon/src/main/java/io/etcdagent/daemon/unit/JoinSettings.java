package io.etcdagent.daemon.unit;

import io.etcdagent.daemon.storage.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/**
 * An environment file that overrides the settings of etcd's unit, so that a member without data rejoins its cluster.
 * The file survives reboots: a host that reboots after its data was moved aside must not bootstrap a new, empty
 * cluster.
 *
 * <p>A drop-in adds the file to etcd's unit as an {@code EnvironmentFile=}. Because systemd reads it as root, it lives
 * in a root-owned directory, where etcd's user can write to it but not replace it.
 */
public final class JoinSettings {

    /** Created by etcd-agent-adapt, on persistent storage and outside the agent's state directory. */
    public static final Path FILE = Path.of("/var/lib/etcd-agent-join/etcd.env");

    /** Checks the rest of the configuration of etcd's unit. */
    public interface UnitSettings {

        /** Returns the reason why the unit would ignore the join settings, or empty if it would apply them. */
        Optional<String> blocker() throws UnitException;
    }

    private final AtomicFile file;
    private final UnitSettings unit;

    /** Creates an instance for an existing file, which is only ever overwritten in place. */
    public JoinSettings(Path path, UnitSettings unit) {
        this.file = new AtomicFile(path);
        this.unit = unit;
    }

    /**
     * Returns the variables with which an etcd without data joins a cluster that already lists it as a member. etcd
     * ignores empty variables (pkg/flags/flag.go), so the empty values disable {@code force-new-cluster} and discovery.
     * Discovery conflicts with an initial cluster (embed/config.go, {@code ErrConflictBootstrapFlags}).
     *
     * @param initialCluster all members as {@code name=url,…}, with the local member under its configured name
     */
    public static Map<String, String> variables(String initialCluster) {
        Map<String, String> variables = new LinkedHashMap<>();
        // Must come first. At a fixed offset, it survives an interrupted overwrite, so etcd can never bootstrap a new
        // cluster.
        variables.put("ETCD_INITIAL_CLUSTER_STATE", "existing");
        variables.put("ETCD_INITIAL_CLUSTER", initialCluster);
        variables.put("ETCD_DISCOVERY", "");
        variables.put("ETCD_DISCOVERY_SRV", "");
        variables.put("ETCD_FORCE_NEW_CLUSTER", "");
        return Collections.unmodifiableMap(variables);
    }

    /**
     * Returns the reason why etcd would ignore the join settings, with a remedy, or empty if it would apply them. Has
     * no side effects.
     *
     * @throws UnitException if that cannot be determined
     */
    public Optional<String> blocker() throws UnitException {
        return Files.isRegularFile(file.path(), LinkOption.NOFOLLOW_LINKS) && Files.isWritable(file.path())
                ? unit.blocker()
                : Optional.of("the join settings file " + file.path() + " is missing or not writable. Run as root:"
                        + " /usr/lib/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent");
    }

    /**
     * Durably writes the {@link #variables} for a cluster. The write is not atomic, so call this while etcd still has
     * its data and therefore ignores these settings.
     *
     * @throws UnitException if the write fails or a name contains control characters
     */
    public void write(String initialCluster) throws UnitException {
        Map<String, String> expected = variables(initialCluster);
        String text = EnvironmentFile.format(expected);
        try {
            file.overwrite(text);
            if (!readVariables().equals(expected)) {
                throw new IOException("content differs after writing");
            }
        } catch (IOException e) {
            throw new UnitException("cannot write the join settings to " + file.path() + ": " + e, e);
        }
    }

    /** Returns whether the file makes etcd join on its next start. Returns false if it is unreadable. */
    public static boolean isConfigured(Path file) throws IOException {
        return Files.isReadable(file)
                && "existing".equals(EnvironmentFile.read(file).get("ETCD_INITIAL_CLUSTER_STATE"));
    }

    Map<String, String> readVariables() throws IOException {
        return Files.exists(file.path()) ? EnvironmentFile.read(file.path()) : Map.of();
    }

    /** Durably clears the file, including the remains of an interrupted write. */
    public void clear() throws UnitException {
        try {
            if (!file.read().orElse("").isEmpty()) {
                file.overwrite("");
            }
        } catch (IOException e) {
            throw new UnitException("cannot clear the join settings in " + file.path() + ": " + e, e);
        }
    }
}
