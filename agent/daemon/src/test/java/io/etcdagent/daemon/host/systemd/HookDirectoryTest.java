package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HookDirectoryTest {

    @TempDir
    Path directory;

    private HookScripts scripts;

    @BeforeEach
    void setUp() throws Exception {
        scripts = HookScripts.create(directory);
    }

    @ParameterizedTest
    @ValueSource(strings = {"upgrade", "0", "a.b_c-d", "rotate-certs.sh"})
    void blocker_validHook_isEmpty(String name) throws Exception {
        scripts.add(name, "");

        assertEquals(Optional.empty(), hookDirectory().blocker(name));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "", ".", "..", "../sh", "a/b", "-x", ".hidden", "_x", "Upgrade", "a b", "a\n", "a@b", "a\\x2db", "ä"
            })
    void blocker_invalidName_isRejected(String name) {
        assertBlocked("Invalid hook name", name);
    }

    @Test
    void blocker_nameTooLongForUnit_isRejected() throws Exception {
        scripts.add("a".repeat(200), "");

        assertEquals(Optional.empty(), hookDirectory().blocker("a".repeat(200)));
        assertBlocked("Invalid hook name", "a".repeat(201));
    }

    @Test
    void blocker_missingFile_namesThePath() {
        assertBlocked("Hook not found: " + scripts.directory().resolve("upgrade"), "upgrade");

        Path missing = directory.resolve("missing");
        String blocker = new HookDirectory(missing, Set.of(currentUid()))
                .blocker("upgrade")
                .orElse("none");
        assertTrue(blocker.contains("Hook not found: " + missing.resolve("upgrade")), blocker);
    }

    @Test
    void blocker_unsafePermissionsOrOwner_isRejected() throws Exception {
        Path upgrade = scripts.add("upgrade", "");
        for (String mode : List.of("rwxrwxr-x", "rwxr-xrwx")) {
            scripts.chmod(upgrade, mode);
            assertBlocked("chmod go-w " + upgrade, "upgrade");
            scripts.chmod(upgrade, "rwxr-xr-x");
            scripts.chmod(scripts.directory(), mode);
            assertBlocked("chmod go-w " + scripts.directory(), "upgrade");
            scripts.chmod(scripts.directory(), "rwxr-xr-x");
        }
        Optional<String> wrongOwner =
                new HookDirectory(scripts.directory(), Set.of(currentUid() + 1)).blocker("upgrade");
        assertTrue(wrongOwner.orElse("none").contains("is owned by UID " + currentUid()), wrongOwner::toString);
        scripts.chmod(upgrade, "rw-r--r--");
        assertBlocked("chmod 755", "upgrade");
    }

    @Test
    void blocker_replaceableDirectory_isRejected() throws Exception {
        scripts.add("upgrade", "");
        Path link = Files.createSymbolicLink(directory.resolve("link"), scripts.directory());
        assertTrue(
                new HookDirectory(link, Set.of(currentUid())).blocker("upgrade").isPresent());

        scripts.chmod(directory, "rwxrwx---");
        assertBlocked("chmod go-w " + directory + "'", "upgrade");
    }

    @Test
    void blocker_directory_isRejected() throws Exception {
        scripts.chmod(Files.createDirectory(scripts.directory().resolve("upgrade")), "rwxr-xr-x");

        assertBlocked("is not an executable file", "upgrade");
    }

    /** The permissions of the target's parent directories are not checked, so symbolic links are unsafe. */
    @Test
    void blocker_symbolicLink_isRejected() throws Exception {
        Files.createSymbolicLink(scripts.directory().resolve("upgrade"), Path.of("/bin/sh"));

        assertBlocked("is a symbolic link. Replace it with a regular file", "upgrade");
    }

    private void assertBlocked(String expected, String name) {
        String blocker = hookDirectory().blocker(name).orElse("none");
        assertTrue(blocker.contains(expected), blocker);
    }

    private HookDirectory hookDirectory() {
        return new HookDirectory(scripts.directory(), Set.of(currentUid()));
    }

    private int currentUid() {
        try {
            return (Integer) Files.getAttribute(directory, "unix:uid");
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }
}
