package io.etcdagent.daemon.host.kubelet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.datadir.files.CurrentUser;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.testkit.Await;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses real processes of perl under the name etcd. A directory of links to them hides the machine's other processes. */
final class EtcdProcessesTest {

    private static final String AS_NOBODY = "setpriv --reuid 65534 --regid 65534 --clear-groups ";
    private static final String IN_CONTAINER = "unshare --pid --fork ";

    @TempDir
    private Path directory;

    private final List<Process> started = new ArrayList<>();

    @BeforeEach
    void prepare() throws IOException, InterruptedException {
        assumeTrue(CurrentUser.isRoot(), "switching users requires root");
        assumeTrue(
                new ProcessBuilder("unshare", "--net", "true").start().waitFor() == 0,
                "creating namespaces requires CAP_SYS_ADMIN");
        Files.setAttribute(directory, "unix:mode", 0755);
        Files.createSymbolicLink(Files.createDirectory(proc()).resolve("self"), Path.of("/proc/self"));
        Files.createSymbolicLink(directory.resolve("etcd"), Path.of("/usr/bin/perl"));
        Path setuid = Files.createDirectory(directory.resolve("setuid"));
        Files.setAttribute(setuid, "unix:mode", 0755);
        Files.setAttribute(Files.copy(Path.of("/usr/bin/perl"), setuid.resolve("etcd")), "unix:mode", 04755);
    }

    @AfterEach
    void stopProcesses() throws IOException {
        // JUnit fails to delete a link whose target disappears meanwhile.
        for (Path link : Files.isDirectory(proc()) ? SafeFiles.list(proc()) : List.<Path>of()) {
            Files.delete(link);
        }
        for (Process process : started) {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }

    private Path proc() {
        return directory.resolve("proc");
    }

    /** Starts perl, lets it run the statement, and returns its PID. */
    private long start(String command, String statement) throws IOException {
        List<String> argv = new ArrayList<>(List.of(command.split(" ", -1)));
        Path script = Files.writeString(
                directory.resolve(started.size() + ".pl"), statement + "; $| = 1; print 'r'; sleep 60");
        Files.setAttribute(script, "unix:mode", 0644);
        argv.add(script.toString());
        ProcessBuilder builder = new ProcessBuilder(argv).directory(directory.toFile());
        Process process = builder.start();
        started.add(process);
        Await.until(
                "perl is ready or has failed",
                Duration.ofSeconds(30),
                () -> process.getInputStream().available() > 0 || !process.isAlive());
        assumeTrue(process.isAlive(), "this machine does not permit: " + command);
        long pid = Stream.concat(process.descendants(), Stream.of(process.toHandle()))
                .findFirst()
                .orElseThrow()
                .pid();
        Files.createSymbolicLink(proc().resolve(Long.toString(pid)), Path.of("/proc/" + pid));
        return pid;
    }

    private long findOfRoot() {
        return new EtcdProcesses(proc()).findOfRoot();
    }

    private void assertIgnored() throws IOException {
        assertEquals(0, new EtcdProcesses(proc()).find());
        assertEquals(0, findOfRoot());

        long genuine = start("./etcd", "");
        assertEquals(genuine, new EtcdProcesses(proc()).find());
        assertEquals(genuine, findOfRoot());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                AS_NOBODY + "./etcd",
                AS_NOBODY + "setuid/etcd",
                AS_NOBODY + "unshare --map-root-user ./etcd",
                AS_NOBODY + "unshare --map-root-user --pid --fork ./etcd",
                "unshare --net ./etcd",
                "perl"
            })
    void find_otherUserNetworkOrProgram_isIgnored(String command) throws IOException {
        start(command, "");
        assertIgnored();
    }

    @Test
    void find_setuidProgramHasTakenAllUserIds_isIgnored() throws IOException {
        start(AS_NOBODY + "setuid/etcd", "use POSIX; setuid(0) or die");
        assertIgnored();
    }

    @Test
    void find_processHasGivenUpRoot_isIgnored() throws IOException {
        start("./etcd", "use POSIX; setuid(65534) or die");
        assertIgnored();
    }

    @Test
    void find_forgedName_isIgnored() throws IOException {
        start(AS_NOBODY + "perl", "$0 = 'etcd'");
        assertIgnored();
    }

    @Test
    void findOfRoot_containerOfRoot_isTrusted() throws IOException {
        long pid = start(IN_CONTAINER + "./etcd", "");

        assertEquals(pid, new EtcdProcesses(proc()).find());
        assertEquals(pid, findOfRoot());
    }

    @Test
    void findOfRoot_containerThatRootStartedForAnotherUser_isOnlyObserved() throws IOException {
        long pid = start(IN_CONTAINER + AS_NOBODY + "./etcd", "");

        assertEquals(pid, new EtcdProcesses(proc()).find());
        assertEquals(0, findOfRoot());
    }
}
