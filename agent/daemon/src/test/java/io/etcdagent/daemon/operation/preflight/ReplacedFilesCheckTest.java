package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.host.time.SystemTime;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A shell stands in for etcd, and holds its files open. */
class ReplacedFilesCheckTest {

    private static final String OPEN =
            "mkdir -p member/wal member/snap; exec 3>member/wal/0000000000000000-0000000000000000.wal"
                    + " 4>member/wal/0000000000000001-0000000000000010.wal 5>member/snap/db; ";

    @TempDir
    Path directory;

    private Optional<List<Path>> checkAfter(String script) throws Exception {
        Process process = new ProcessBuilder("sh", "-ec", OPEN + script + "; echo ready; read line")
                .directory(directory.toFile())
                .start();
        try {
            assertEquals("ready", process.inputReader().readLine());
            return new ReplacedFilesCheck(new SystemTime())
                    .check(
                            Path.of("/proc/" + process.pid()),
                            directory.resolve("member/wal"),
                            directory.resolve("member/snap/db"))
                    .map(PreflightFinding::files);
        } finally {
            process.destroy();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "cp -a member copy; rm -r member; mv copy member, member/wal",
        "mv member old; cp -a old member, member/wal",
        "rm member/wal/*10.wal, member/wal",
        "cp member/snap/db new; mv new member/snap/db, member/snap/db",
        "rm member/snap/db, member/snap/db"
    })
    void check_filesDeletedOrReplaced_namesThem(String script, String path) throws Exception {
        assertEquals(Optional.of(List.of(directory.resolve(path))), checkAfter(script));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "true",
                "rm member/wal/*00.wal",
                "mv member elsewhere; ln -s elsewhere member",
                "cp -al member copy; rm -r member; mv copy member",
                "touch snapshot; mv snapshot member/snap/db; exec 6<member/snap/db",
                "exec 5>&- 6>member/snap/db.tmp.1; mv member/snap/db.tmp.1 member/snap/db; exec 6>&-"
            })
    void check_etcdStillUsesTheFiles_findsNothing(String script) throws Exception {
        assertEquals(Optional.empty(), checkAfter(script));
    }
}
