package io.etcdagent.ctl.backup;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.ctl.core.CommandException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserPrincipal;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that a target directory is rejected if the etcd user could replace it. */
class SnapshotTargetTest {

    @TempDir
    private Path directory;

    @ParameterizedTest
    @ValueSource(strings = {"775", "757"})
    void parentWritableByOthers_isRefused(String mode) throws IOException {
        Path daily = createInParent(mode);
        Path link = Files.createSymbolicLink(directory.resolve("link"), daily);

        assertThrows(CommandException.class, () -> validate(daily));
        assertThrows(CommandException.class, () -> validate(link));
    }

    @ParameterizedTest
    @ValueSource(strings = {"755", "1777"})
    void parentNotWritableByOthersOrSticky_isAccepted(String mode) throws IOException {
        Path daily = createInParent(mode);

        assertDoesNotThrow(() -> validate(daily));
    }

    @Test
    void writableTargetDirectory_isAccepted() throws IOException {
        createInParent("777");

        assertDoesNotThrow(() -> validate(directory.resolve("backups")));
    }

    private Path createInParent(String octalMode) throws IOException {
        Path parent = Files.createDirectory(directory.resolve("backups"));
        Files.setAttribute(parent, "unix:mode", Integer.parseInt(octalMode, 8));
        return Files.createDirectory(parent.resolve("daily"));
    }

    private static void validate(Path target) throws CommandException, IOException {
        UserPrincipal etcdUser = () -> "etcd";
        new SnapshotTarget(target.resolve("etcd.db"), false).validate(Optional.of(etcdUser));
    }
}
