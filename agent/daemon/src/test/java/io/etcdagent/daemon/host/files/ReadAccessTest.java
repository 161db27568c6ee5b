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
                "permission denied for user etcd (owner root:root, mode rw-r--r--). To grant access, install the acl package and run 'setfacl -m u:etcd:r /etc/passwd'",
                ReadAccess.explainDenial(Path.of("/etc/passwd"), "etcd", false).describe());
    }

    @Test
    void explainDenial_withOwnGroup_changesGroupOnlyInEtc() {
        assertEquals(
                "To grant access, run 'chgrp etcd /etc/passwd && chmod g+r /etc/passwd'",
                ReadAccess.explainDenial(Path.of("/etc/passwd"), "etcd", true).remedy());
        assertTrue(ReadAccess.explainDenial(Path.of("/usr"), "etcd", true)
                .remedy()
                .endsWith("setfacl -m u:etcd:rx /usr'"));
    }

    @Test
    void explainDenial_credentialOfUnit_advisesOwnFiles() {
        String message = ReadAccess.explainDenial(Path.of("/run/credentials/etcd.service/key"), "etcd", false)
                .describe();

        assertTrue(message.contains("credentials of a unit") && message.contains("ETCD_AGENT_CACERT"), message);
    }

    @Test
    void describeDenial_redirectedPath_suggestsNoChange() throws Exception {
        Path link = Files.createSymbolicLink(directory.resolve("key.pem"), Path.of("/etc/passwd"));

        String message = ReadAccess.explainDenial(link, "etcd", true).describe();

        assertTrue(message.endsWith("access, with 'namei -l " + link + "'"), message);
    }
}
