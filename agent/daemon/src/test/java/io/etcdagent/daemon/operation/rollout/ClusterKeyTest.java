package io.etcdagent.daemon.operation.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.operation.rollout.ClusterKey.UnusableKeyException;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ClusterKeyTest {

    @TempDir
    private Path directory;

    private Path write(String content, String permissions) throws IOException {
        Path file = Files.writeString(directory.resolve("cluster.key"), content);
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(permissions));
    }

    /** Test case 2 of RFC 4231. */
    @Test
    void mac_isHmacSha256() {
        assertEquals(
                "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843",
                new ClusterKey("Jefe").mac("what do ya want for nothing?"));
    }

    @Test
    void id_dependsOnKeyButNotOnTrailingNewline() throws Exception {
        String id = ClusterKey.read(write("a".repeat(32) + "\n", "rw-------")).id();

        assertEquals(new ClusterKey("a".repeat(32)).id(), id);
        assertNotEquals(new ClusterKey("b".repeat(32)).id(), id);
    }

    @ParameterizedTest
    @CsvSource({"32, rw-r-----", "32, rw----r--", "32, rw--w----", "31, rw-------", "0, rw-------", "1025, rw-------"})
    void read_unsafeModeOrLength_fails(int length, String permissions) throws IOException {
        Path file = write("a".repeat(length), permissions);

        assertThrows(UnusableKeyException.class, () -> ClusterKey.read(file));
    }

    @Test
    void read_missingFile_printsWorkingCommand() throws UnusableKeyException {
        Path file = directory.resolve("cluster.key");
        NextStep create = assertThrows(UnusableKeyException.class, () -> ClusterKey.read(file))
                .notice()
                .next()
                .get(0);
        String command = String.valueOf(create.command()).replace(ClusterKey.FILE.toString(), file.toString());

        Commands.run(List.of("sh", "-c", command));
        String firstId = ClusterKey.read(file).id();
        Commands.run(List.of("sh", "-c", command));

        assertNotEquals(firstId, ClusterKey.read(file).id());
    }
}
