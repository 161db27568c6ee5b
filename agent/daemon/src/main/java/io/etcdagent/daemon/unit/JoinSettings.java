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
 * A file of variables that override those of etcd's unit at every start from now on, so that a member without data
 * joins its cluster again. They survive a reboot: a machine that boots after the data was moved aside must not start an
 * empty etcd that founds a cluster of its own.
 *
 * <p>Under systemd a drop-in adds the file to etcd's unit as an {@code EnvironmentFile=}. systemd reads it as root. So
 * it is in a directory that belongs to root, where etcd's user can write to the file but cannot replace it.
 */
public final class JoinSettings {

    /** The file that etcd-agent-adapt creates. It is on a disk, unlike /run, and outside the agent's own directory. */
    public static final Path FILE = Path.of("/var/lib/etcd-agent-join/etcd.env");

    /** The other settings of etcd's unit. */
    public interface UnitSettings {

        /** Why the unit's settings would keep etcd from using the file, for operators; empty if they would not. */
        Optional<String> blocker() throws UnitException;
    }

    private final AtomicFile file;
    private final UnitSettings unit;

    /** @param path an existing file, which the agent only overwrites */
    public JoinSettings(Path path, UnitSettings unit) {
        this.file = new AtomicFile(path);
        this.unit = unit;
    }

    /**
     * The variables with which an etcd without data joins a cluster that already lists it as a member. The empty ones
     * switch off settings of the unit, because etcd ignores an empty variable (pkg/flags/flag.go):
     * {@code force-new-cluster}, and discovery, which etcd does not accept together with a list of members
     * (embed/config.go, {@code ErrConflictBootstrapFlags}).
     *
     * @param initialCluster all members as etcd lists them, {@code name=url,…}; this member under its own name
     */
    public static Map<String, String> variables(String initialCluster) {
        Map<String, String> variables = new LinkedHashMap<>();
        // Always first, so that it is at the same place in each version of the file. So an interrupted overwrite never
        // loses it, and no new cluster is founded.
        variables.put("ETCD_INITIAL_CLUSTER_STATE", "existing");
        variables.put("ETCD_INITIAL_CLUSTER", initialCluster);
        variables.put("ETCD_DISCOVERY", "");
        variables.put("ETCD_DISCOVERY_SRV", "");
        variables.put("ETCD_FORCE_NEW_CLUSTER", "");
        return Collections.unmodifiableMap(variables);
    }

    /**
     * Why etcd would ignore these settings if it were started now, and what to do about it, for operators; empty if it
     * would use them. Changes nothing.
     *
     * @throws UnitException if that is not known
     */
    public Optional<String> blocker() throws UnitException {
        return Files.isRegularFile(file.path(), LinkOption.NOFOLLOW_LINKS) && Files.isWritable(file.path())
                ? unit.blocker()
                : Optional.of(file.path()
                        + ", which tells etcd how to join, does not exist or cannot be written. Run as root:"
                        + " /usr/lib/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent");
    }

    /**
     * Replaces the settings by the {@link #variables} for this cluster; durable when it returns. A crash meanwhile can
     * leave any part of them. So do this while etcd still has its data: with data, etcd ignores all of them.
     *
     * @throws UnitException if they were not written completely, or if a name has control characters
     */
    public void write(String initialCluster) throws UnitException {
        Map<String, String> expected = variables(initialCluster);
        String text = EnvironmentFile.format(expected);
        try {
            file.overwrite(text);
            if (!readVariables().equals(expected)) {
                throw new IOException("its content is not what was written");
            }
        } catch (IOException e) {
            throw new UnitException("the settings for joining cannot be written to " + file.path() + ": " + e, e);
        }
    }

    /** Whether this file tells etcd to join at its next start. False if this user may not read it. */
    public static boolean isConfigured(Path file) throws IOException {
        return Files.isReadable(file)
                && "existing".equals(EnvironmentFile.read(file).get("ETCD_INITIAL_CLUSTER_STATE"));
    }

    /** The variables that etcd would get if it were started now. */
    Map<String, String> readVariables() throws IOException {
        return Files.exists(file.path()) ? EnvironmentFile.read(file.path()) : Map.of();
    }

    /** Removes the settings, and the rest of an interrupted write; durable when it returns. */
    public void clear() throws UnitException {
        try {
            if (file.read().filter(text -> !text.isEmpty()).isPresent()) {
                file.overwrite("");
            }
        } catch (IOException e) {
            throw new UnitException("the settings for joining cannot be removed from " + file.path() + ": " + e, e);
        }
    }
}
