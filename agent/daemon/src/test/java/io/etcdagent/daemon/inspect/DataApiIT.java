package io.etcdagent.daemon.inspect;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.KeyListing;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
import io.etcdagent.protocol.client.Download;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.function.Executable;

/** Tests the data API against a real cluster. */
@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
final class DataApiIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final Pattern KEY_VALUE_JSON = Pattern.compile("\\{\"key\":\"([^\"]*)\",\"create_revision\":(\\d+),"
            + "\"mod_revision\":(\\d+),\"version\":(\\d+)(?:,\"value\":\"([^\"]*)\")?(?:,\"lease\":(\\d+))?\\}");

    private static List<KeyView> readWithEtcdctl(TestAgents agents, String prefix, long revision) {
        String json = new Etcdctl(agents.get(1).endpoint())
                .run("get", prefix, "--prefix", "--rev=" + revision, "--write-out=json");
        List<KeyView> keys = new ArrayList<>();
        for (Matcher matcher = KEY_VALUE_JSON.matcher(json); matcher.find(); ) {
            String value = Optional.ofNullable(matcher.group(5)).orElse("");
            keys.add(new KeyView(
                    matcher.group(1),
                    Long.parseLong(matcher.group(2)),
                    Long.parseLong(matcher.group(3)),
                    Long.parseLong(matcher.group(4)),
                    matcher.group(6) == null ? null : new LeaseId(Long.parseLong(matcher.group(6))).hex(),
                    (long) Base64.getDecoder().decode(value).length,
                    value));
        }
        return keys;
    }

    @Test
    void keys_atEveryRevision_matchEtcdctl(TestAgents agents) throws Exception {
        try (KeyWriter writer = new KeyWriter(agents.get(0).endpoint())) {
            Random random = new Random(23);
            long lease = writer.grantLease(3_600);
            List<Long> revisions = new ArrayList<>();
            for (int round = 0; round < 10; round++) {
                for (int i = 0; i < 50; i++) {
                    byte[] value = new byte[random.nextInt(200)];
                    random.nextBytes(value);
                    // etcd rejects a transaction that writes the same key twice.
                    writer.put(key(random.nextInt(40) * 50 + i), value, random.nextInt(4) == 0 ? lease : 0);
                }
                writer.flush();
                for (int i = 0; i < 5; i++) {
                    writer.delete(key(random.nextInt(2_000)));
                }
                revisions.add(writer.delete(key(5_000)));
            }
            for (long revision : revisions) {
                List<KeyView> expected = readWithEtcdctl(agents, "/data/", revision);
                KeyListing listing = KeyListing.fetch(
                        agents.get(2), KeyListing.prefixQuery("/data/").revision(revision));
                assertEquals(revision, listing.header().revision());
                assertEquals(expected, listing.keys(), "at " + revision);
            }
            assertFalse(readWithEtcdctl(agents, "/data/", revisions.get(9)).isEmpty());
        }
    }

    private static byte[] key(int number) {
        byte[] key = ("/data/" + number / 100 + "/x").getBytes(UTF_8);
        key[key.length - 1] = (byte) (number % 100 + 150);
        return key;
    }

    @Test
    void keys_compactedRevision_reportsCompaction(TestAgents agents) throws Exception {
        try (KeyWriter writer = new KeyWriter(agents.get(0).endpoint())) {
            TestAgent agent = agents.get(0);
            writer.put("/history", "1").flush();
            long oldestRevision = writer.put("/history", "2").flush();
            writer.put("/history", "3").flush();
            writer.compact(oldestRevision);

            String listError = expectProblem(() -> KeyListing.fetch(
                            agent, KeyListing.prefixQuery("/history").revision(oldestRevision - 1)))
                    .detail();
            assertTrue(listError.contains("The requested revision has been compacted."), listError);
        }
    }

    /** Returns each change as its revision, followed by the size of its value or by "deleted". */
    private static List<String> readHistory(TestAgent agent, String key, DataQuery query) throws AgentException {
        return describe(agent.client().keyHistory(key.getBytes(UTF_8), query, TIMEOUT));
    }

    private static List<String> describe(DataStream lines) throws AgentException {
        List<String> changes = new ArrayList<>();
        try (lines) {
            for (InspectLine line = lines.next(); line.trailer() == null; line = lines.next()) {
                EventView event = Objects.requireNonNull(line.event());
                String value = Objects.requireNonNullElse(event.key().value(), "");
                changes.add(event.key().modRevision() + " "
                        + (event.kind() == EventKind.DELETE
                                ? "deleted"
                                : Base64.getDecoder().decode(value).length));
            }
        }
        return changes;
    }

    @Test
    void keyHistory_deletedAndCompacted_listsWhatEtcdStillHas(TestAgents agents) throws Exception {
        try (KeyWriter writer = new KeyWriter(agents.get(0).endpoint())) {
            TestAgent agent = agents.get(1);
            long first = writer.put("/past", "1").flush();
            long second = writer.put("/past", "22").flush();
            long other = writer.put("/past/other", "333").flush();
            long deleted = writer.delete("/past".getBytes(UTF_8));

            assertEquals(
                    List.of(first + " 1", second + " 2", deleted + " deleted"),
                    readHistory(agent, "/past", DataQuery.all()));
            assertEquals(
                    List.of(first + " 1"),
                    readHistory(agent, "/past", DataQuery.all().revision(first)));
            assertEquals(List.of(), readHistory(agent, "/pas", DataQuery.all()));

            writer.compact(other);
            Await.until(
                    "only the value at the compaction and the deletion remain",
                    TIMEOUT,
                    () -> readHistory(agent, "/past", DataQuery.all()),
                    List.of(second + " 2", deleted + " deleted")::equals);
            String error = expectProblem(
                            () -> readHistory(agent, "/past", DataQuery.all().revision(first)))
                    .detail();
            assertTrue(error.contains("The requested revision has been compacted."), error);
        }
    }

    @Test
    void changes_allKeysDeleted_listsThoseOfThePrefixInEitherOrder(TestAgents agents) throws Exception {
        try (KeyWriter writer = new KeyWriter(agents.get(0).endpoint())) {
            String first = writer.put("/gone/a", "1").flush() + " 1";
            writer.put("/gone", "not below the prefix").flush();
            String second = writer.put("/gone/b", "22").flush() + " 2";
            String third = writer.delete("/gone/a".getBytes(UTF_8)) + " deleted";
            String fourth = writer.delete("/gone/b".getBytes(UTF_8)) + " deleted";
            DataQuery query = DataQuery.all().prefix("/gone/".getBytes(UTF_8));

            assertEquals(
                    List.of(first, second, third, fourth),
                    describe(agents.get(1).client().changes(query, TIMEOUT)));
            assertEquals(
                    List.of(fourth, third, second, first),
                    describe(agents.get(1).client().changes(query.newestFirst(), TIMEOUT)));
        }
    }

    /** The database becomes too large to be read from the snapshot's stream, so this reads the member's file. */
    @Test
    void keyHistory_largeValues_areWhole(TestAgents agents) throws Exception {
        try (KeyWriter writer = new KeyWriter(agents.get(0).endpoint())) {
            List<String> changes = new ArrayList<>();
            long revision = 0;
            for (int i = 0; i < 5; i++) {
                revision = writer.put("/large".getBytes(UTF_8), new byte[1_000_000], 0)
                        .flush();
                changes.add(revision + " 1000000");
            }

            assertEquals(
                    changes.subList(0, 4),
                    readHistory(agents.get(0), "/large", DataQuery.all().revision(revision - 1)));
            assertEquals(changes, readHistory(agents.get(0), "/large", DataQuery.all()));
        }
    }

    private static Problem expectProblem(Executable request) {
        return assertThrows(AgentProblemException.class, request).problem();
    }

    @Test
    void snapshot_namedMember_isServedOrNotFound(TestAgents agents) throws Exception {
        TestAgent agent = agents.get(0);
        try (Download download = agent.client().snapshot("node3", TIMEOUT)) {
            assertTrue(download.contentLength() > 0);
        }
        assertEquals(
                404,
                expectProblem(() -> agent.client().snapshot("unknown", TIMEOUT).close())
                        .status());
    }
}
