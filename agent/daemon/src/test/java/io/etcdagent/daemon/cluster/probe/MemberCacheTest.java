package io.etcdagent.daemon.cluster.probe;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.probe.MemberCache.PersistedMembers;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.testing.FakeTime;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class MemberCacheTest {

    private static final Instant NOON = Instant.parse("2026-11-23T12:00:00Z");

    /** The cluster ID and the first member ID have their top bit set, to catch signed parsing. */
    private static final MemberList LIST = new MemberList(
            new ClusterId(0xcdf8181182ce1a5fL),
            List.of(
                    new Member(
                            new MemberId(0x8e9e05c52164694dL),
                            "etcd1",
                            List.of(URI.create("https://10.0.0.1:2380")),
                            List.of(URI.create("https://10.0.0.1:2379"), URI.create("https://[::1]:2379")),
                            false),
                    new Member(new MemberId(7), "", List.of(URI.create("https://10.0.0.2:2380")), List.of(), true)));

    @TempDir
    Path directory;

    private long nanos;

    @Test
    void open_afterRestart_restoresState() {
        MemberCache before = open(NOON);
        before.updateLocalId(new MemberId(0x8e9e05c52164694dL));
        before.updateList(LIST);

        MemberCache after = open(NOON.plusSeconds(3600));

        assertEquals(Optional.of(LIST), after.list());
        assertEquals(Optional.of(new MemberId(0x8e9e05c52164694dL)), after.localId());
        assertEquals(Duration.ofHours(1), after.listAge());
    }

    @Test
    void updateLocalId_replacedMember_persistsNewId() {
        MemberCache before = open(NOON);
        before.updateList(LIST);
        before.updateLocalId(new MemberId(7));
        before.updateLocalId(new MemberId(9));

        assertEquals(Optional.of(new MemberId(9)), open(NOON).localId());
    }

    @Test
    void updateList_differentCluster_isIgnored() {
        MemberCache cache = open(NOON);
        cache.updateList(LIST);
        nanos += Duration.ofMinutes(11).toNanos();
        cache.updateList(new MemberList(new ClusterId(1), LIST.members()));

        assertEquals(Optional.of(LIST), cache.list());
        assertEquals(Duration.ofMinutes(11), cache.listAge());
        assertEquals(Optional.of(LIST.clusterId()), open(NOON).clusterId());
    }

    @Test
    void reset_differentCluster_replacesListAndKeepsOldFile() {
        MemberCache cache = open(NOON);
        cache.updateLocalId(new MemberId(7));
        cache.updateList(LIST);
        MemberList rebuilt = new MemberList(new ClusterId(1), LIST.members());

        cache.reset(Optional.of(PersistedMembers.of(rebuilt, cache.localId(), Instant.EPOCH)));

        assertEquals(Optional.of(rebuilt), open(NOON).list());
        assertTrue(Files.exists(directory.resolve("members.json.cluster-cdf8181182ce1a5f-1")));
    }

    @Test
    void listAge_followsMonotonicClockAndIsNeverZero() {
        MemberCache cache = open(NOON);
        cache.updateList(LIST);
        assertEquals(Duration.ofMillis(1), cache.listAge());

        nanos += Duration.ofSeconds(42).toNanos();

        assertEquals(Duration.ofSeconds(42), cache.listAge());
    }

    @Test
    void listAge_wallClockSetBack_isNotNegative() {
        open(NOON).updateList(LIST);

        assertEquals(Duration.ofMillis(1), open(NOON.minusSeconds(3600)).listAge());
    }

    @Test
    void updateList_unchanged_writesAtMostOncePerInterval() throws IOException {
        MemberCache cache = open(NOON);
        cache.updateList(LIST);
        Files.delete(file());

        nanos += Duration.ofMinutes(9).toNanos();
        cache.updateList(LIST);
        assertFalse(Files.exists(file()));

        nanos += Duration.ofMinutes(2).toNanos();
        cache.updateList(LIST);
        assertTrue(Files.exists(file()));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "not json",
                "{}",
                "{\"version\":2,\"clusterId\":\"1\",\"confirmedAt\":\"2026-11-23T12:00:00Z\",\"members\":[]}",
                "{\"version\":1,\"clusterId\":\"xyz\",\"confirmedAt\":\"2026-11-23T12:00:00Z\",\"members\":[]}",
                "{\"version\":1,\"clusterId\":\"1\",\"confirmedAt\":\"yesterday\",\"members\":[]}",
                "{\"version\":1,\"clusterId\":\"1\",\"confirmedAt\":\"2026-11-23T12:00:00Z\"}",
                "{\"version\":1,\"clusterId\":\"1\",\"confirmedAt\":\"2026-11-23T12:00:00Z\",\"members\":[{\"id\":\"1\"}]}"
            })
    void open_malformedFile_movesItAside(String text) throws IOException {
        Files.writeString(file(), text);

        MemberCache cache = open(NOON);

        assertEquals(Optional.empty(), cache.list());
        assertFalse(Files.exists(file()));
        assertEquals(text, Files.readString(directory.resolve("members.json.unreadable-1")));
    }

    @Test
    void updateList_missingDirectory_keepsListInMemory() {
        MemberCache cache = new MemberCache(directory.resolve("missing"), new FakeTime(() -> nanos, () -> NOON));

        cache.updateList(LIST);

        assertEquals(Optional.of(LIST), cache.list());
    }

    private MemberCache open(Instant now) {
        return new MemberCache(directory, new FakeTime(() -> nanos, () -> now));
    }

    private Path file() {
        return directory.resolve("members.json");
    }
}
