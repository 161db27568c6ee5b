package io.etcdagent.daemon.storage;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReadAccessTest {

    @TempDir
    private Path directory;

    @Test
    void describeDenial_includesUserOwnerModeAndRemedy() throws Exception {
        Path file = Files.createFile(directory.resolve("key.pem"));
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
        PosixFileAttributes attributes = Files.readAttributes(file, PosixFileAttributes.class);

        assertEquals(
                "permission denied for user etcd (owner "
                        + attributes.owner().getName() + ":"
                        + attributes.group().getName() + ", mode rw-------). To grant access, run: chgrp etcd " + file
                        + " && chmod g+r " + file + ", or: setfacl -m u:etcd:r " + file,
                ReadAccess.describeDenial(file, "etcd"));
    }
}
