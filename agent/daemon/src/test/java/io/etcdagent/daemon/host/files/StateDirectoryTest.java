package io.etcdagent.daemon.host.files;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StateDirectoryTest {

    @TempDir
    Path directory;

    @Test
    void lock_missingDirectory_createsItWithParents() throws IOException {
        Path nested = directory.resolve("a/b/state");

        try (StateDirectory stateDirectory = StateDirectory.lock(nested)) {
            assertTrue(Files.isDirectory(nested));
            assertEquals(nested, stateDirectory.path());
        }
    }

    @Test
    void lock_alreadyLocked_throws() throws IOException {
        try (StateDirectory first = StateDirectory.lock(directory)) {
            IOException e =
                    assertThrows(IOException.class, () -> StateDirectory.lock(directory.resolve("../" + name())));

            assertEquals("another etcd-agent is already using " + first.path(), e.getMessage());
        }
    }

    @Test
    void lock_heldByOtherProcess_isReleasedWhenProcessIsKilled() throws Exception {
        Process holder = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        LockHolder.class.getName(),
                        directory.toString())
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        try {
            assertEquals("locked", holder.inputReader(StandardCharsets.UTF_8).readLine());
            assertThrows(IOException.class, () -> StateDirectory.lock(directory));
        } finally {
            holder.destroyForcibly();
            assertTrue(holder.waitFor(30, TimeUnit.SECONDS));
        }

        StateDirectory.lock(directory).close();
    }

    @Test
    void lock_uncreatableDirectory_throws() throws IOException {
        Path file = Files.createFile(directory.resolve("file"));

        IOException e = assertThrows(IOException.class, () -> StateDirectory.lock(file.resolve("state")));

        assertTrue(
                String.valueOf(e.getMessage()).startsWith("cannot create the state directory " + file), e.getMessage());
    }

    private String name() {
        return directory.getFileName().toString();
    }

    /** Locks the directory until the process is killed or its standard input is closed. */
    static final class LockHolder {
        private LockHolder() {}

        public static void main(String[] arguments) throws IOException {
            try (StateDirectory stateDirectory = StateDirectory.lock(Path.of(arguments[0]))) {
                System.out.println("locked");
                while (System.in.read() >= 0) {
                    stateDirectory.path();
                }
            }
        }
    }
}
