package io.etcdagent.daemon.host.files;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReadAccessTest {

    @TempDir
    private Path directory;

    @Test
    void describeDenial_includesUserOwnerModeAndRemedy() {
        assertEquals(
                "permission denied for user etcd (owner root:root, mode rw-r--r--). To grant access, install the acl package and run: setfacl -m u:etcd:r /etc/passwd",
                ReadAccess.describeDenial(Path.of("/etc/passwd"), "etcd"));
    }

    @Test
    void describeDenial_redirectedPath_suggestsNoChange() throws Exception {
        Path link = Files.createSymbolicLink(directory.resolve("key.pem"), Path.of("/etc/passwd"));

        String message = ReadAccess.describeDenial(link, "etcd");

        assertTrue(message.endsWith("access: namei -l " + link), message);
    }
}
