package io.etcdagent.daemon.cluster.assessment;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class KnownDamageTest {

    private static final Optional<String> PROBLEM = Optional.of("page 7 is empty");

    @TempDir
    private Path directory;

    private Optional<MemberId> member = Optional.of(MemberId.parse("a1"));

    private Path database() {
        return directory.resolve("db");
    }

    /** Returns the memory of an agent that has just started. */
    private KnownDamage load() {
        return new KnownDamage(directory, () -> Optional.of(database()), () -> member);
    }

    @BeforeEach
    void findDamage() throws IOException {
        Files.writeString(database(), "damaged");
        assertEquals(
                EtcdException.Kind.DAMAGED, load().add(PROBLEM.orElseThrow()).kind());
    }

    @Test
    void find_afterWritesAndRestartsOfAgentAndCrashOfEtcd_remembers() throws IOException {
        Files.writeString(database(), "more", StandardOpenOption.APPEND);
        member = Optional.empty();

        assertEquals(PROBLEM, load().find());
        assertThrows(EtcdException.class, load()::requireNone);
    }

    @Test
    void find_fileIsReplaced_forgetsForGood() throws IOException {
        Files.move(Files.writeString(directory.resolve("new"), ""), database(), StandardCopyOption.REPLACE_EXISTING);

        assertEquals(Optional.empty(), load().find());
        assertFalse(load().wasFound());
    }

    @Test
    void find_newMemberHasTheSameInode_forgets() {
        member = Optional.of(MemberId.parse("b2"));

        assertEquals(Optional.empty(), load().find());
    }

    @Test
    void find_fileIsAwayAndComesBack_remembers() throws IOException {
        Path away = Files.move(database(), directory.resolve("away"));
        assertEquals(Optional.empty(), load().find());

        Files.move(away, database());
        assertEquals(PROBLEM, load().find());
    }
}
