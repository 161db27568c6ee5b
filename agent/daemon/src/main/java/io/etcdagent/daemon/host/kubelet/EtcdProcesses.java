package io.etcdagent.daemon.host.kubelet;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.LongBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Finds the process of an etcd that has no unit. Any user can choose the name, the arguments and the environment of a
 * process, so only what the kernel has recorded shows who started it.
 */
public final class EtcdProcesses {

    /** The real, effective, saved and file system user IDs, as seen from this process's user namespace. */
    private static final String UIDS_OF_ROOT = "Uid:\t0\t0\t0\t0";

    /** The entry of the auxiliary vector that has the real user ID at the time of execve(2); see getauxval(3). */
    private static final long AT_UID = 11;

    private final Path proc;

    /**
     * Creates an instance.
     *
     * @param proc the mount point of procfs, normally {@code /proc}
     */
    public EtcdProcesses(Path proc) {
        this.proc = proc;
    }

    /**
     * Returns the process to observe, or 0 if there is none. Unless root runs etcd itself, that may be one in a container
     * that root has started for another user. That user could forge its settings, so only its PID is used.
     */
    public long find() {
        List<Long> pids = list("etcd");
        return Stream.concat(pids.stream().filter(this::isOfRoot), pids.stream().filter(this::isInContainerOfRoot))
                .findFirst()
                .orElse(0L);
    }

    /** Returns the process whose arguments can be trusted, or 0: root has started it, and it still is root's. */
    public long findOfRoot() {
        return list("etcd").stream().filter(this::isOfRoot).findFirst().orElse(0L);
    }

    /** Returns whether a kubelet is running on this host. */
    boolean hasKubelet() {
        return !list("kubelet").isEmpty();
    }

    /** Returns the processes of that name in this host's network. Pods may run other etcds, but in their own network. */
    private List<Long> list(String program) {
        try (Stream<Path> entries = Files.list(proc)) {
            return entries.map(entry -> String.valueOf(entry.getFileName()))
                    .filter(name -> name.matches("\\d+"))
                    .map(Long::valueOf)
                    .filter(pid -> isInHostNetwork(pid, program))
                    .toList();
        } catch (IOException | UncheckedIOException e) {
            return List.of();
        }
    }

    private boolean isInHostNetwork(long pid, String program) {
        try {
            return Files.readString(proc.resolve(pid + "/comm")).equals(program + "\n") && sharesNamespace(pid, "net");
        } catch (IOException e) {
            return false;
        }
    }

    /**
     * Returns whether the process both runs as root and was executed by root. Neither suffices: a setuid program can
     * take all of root's user IDs, and root of another user namespace executes with the ID 0.
     */
    private boolean isOfRoot(long pid) {
        try {
            return Files.readAllLines(proc.resolve(pid + "/status"), StandardCharsets.ISO_8859_1)
                            .contains(UIDS_OF_ROOT)
                    && wasExecutedByRoot(pid);
        } catch (IOException e) {
            return false;
        }
    }

    /**
     * Returns whether the auxiliary vector, a list of type and value pairs, has 0 as the real user ID. That of a 32-bit
     * program, which etcd is not, has no match.
     */
    private boolean wasExecutedByRoot(long pid) throws IOException {
        LongBuffer vector = ByteBuffer.wrap(Files.readAllBytes(proc.resolve(pid + "/auxv")))
                .order(ByteOrder.nativeOrder())
                .asLongBuffer();
        for (int i = 0; i + 1 < vector.limit(); i += 2) {
            if (vector.get(i) == AT_UID) {
                return vector.get(i + 1) == 0;
            }
        }
        return false;
    }

    /**
     * Returns whether the process is in a container that root has created. Other users can create a PID namespace only
     * together with a user namespace (pid_namespaces(7)).
     */
    private boolean isInContainerOfRoot(long pid) {
        try {
            return sharesNamespace(pid, "user") && !sharesNamespace(pid, "pid");
        } catch (IOException e) {
            return false;
        }
    }

    private boolean sharesNamespace(long pid, String type) throws IOException {
        return Files.readSymbolicLink(proc.resolve(pid + "/ns/" + type))
                .equals(Files.readSymbolicLink(proc.resolve("self/ns/" + type)));
    }
}
