package io.etcdagent.daemon;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.testing.SharedClusters;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.DataStream;
import io.etcdagent.protocol.client.Download;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.function.Executable;

/** Tests what three real agents show of the data in etcd. */
@ExtendWith(SharedClusters.class)
final class AgentsShowDataIT {

    private static final Duration SOON = Duration.ofSeconds(60);

    private static final Pattern PAIR = Pattern.compile("\\{\"key\":\"([^\"]*)\",\"create_revision\":(\\d+),"
            + "\"mod_revision\":(\\d+),\"version\":(\\d+)(?:,\"value\":\"([^\"]*)\")?(?:,\"lease\":(\\d+))?\\}");

    private static List<KeyView> byEtcdctl(TestAgents agents, String prefix, long revision) {
        String json = new Etcdctl(agents.get(1).endpoint())
                .run("get", prefix, "--prefix", "--rev=" + revision, "--write-out=json");
        List<KeyView> keys = new ArrayList<>();
        for (Matcher pair = PAIR.matcher(json); pair.find(); ) {
            String value = Optional.ofNullable(pair.group(5)).orElse("");
            keys.add(new KeyView(
                    pair.group(1),
                    Long.parseLong(pair.group(2)),
                    Long.parseLong(pair.group(3)),
                    Long.parseLong(pair.group(4)),
                    pair.group(6) == null ? null : new LeaseId(Long.parseLong(pair.group(6))).hex(),
                    (long) Base64.getDecoder().decode(value).length,
                    value));
        }
        return keys;
    }

    @Test
    void anAgentShowsWhatEtcdctlShowsAtEveryRevision(TestAgents agents) throws Exception {
        try (KeyWriter writer = new KeyWriter(agents.get(0).endpoint())) {
            Random random = new Random(23);
            long lease = writer.grantLease(3_600);
            List<Long> revisions = new ArrayList<>();
            for (int round = 0; round < 10; round++) {
                for (int i = 0; i < 50; i++) {
                    byte[] value = new byte[random.nextInt(200)];
                    random.nextBytes(value);
                    // Each key occurs only once in a transaction, because etcd refuses duplicates.
                    writer.put(key(random.nextInt(40) * 50 + i), value, random.nextInt(4) == 0 ? lease : 0);
                }
                writer.flush();
                for (int i = 0; i < 5; i++) {
                    writer.delete(key(random.nextInt(2_000)));
                }
                revisions.add(writer.delete(key(5_000)));
            }
            for (long revision : revisions) {
                List<KeyView> expected = byEtcdctl(agents, "/same/", revision);
                ShownData shown =
                        ShownData.of(agents.get(2), ShownData.under("/same/").revision(revision));
                assertEquals(revision, shown.head().revision());
                assertEquals(expected, shown.keys(), "at " + revision);
            }
            assertFalse(byEtcdctl(agents, "/same/", revisions.get(9)).isEmpty());
        }
    }

    private static byte[] key(int number) {
        byte[] key = ("/same/" + number / 100 + "/x").getBytes(UTF_8);
        key[key.length - 1] = (byte) (number % 100 + 150);
        return key;
    }

    @Test
    void ofACompactedRevisionItIsSaidWhichOnesAreLeft(TestAgents agents) throws Exception {
        try (KeyWriter writer = new KeyWriter(agents.get(0).endpoint())) {
            TestAgent agent = agents.get(0);
            writer.put("/gone", "1").flush();
            long left = writer.put("/gone", "2").flush();
            writer.put("/gone", "3").flush();
            writer.compact(left);

            String gone = problem(
                            () -> ShownData.of(agent, ShownData.under("/gone").revision(left - 1)))
                    .detail();
            assertTrue(gone.contains("with revision " + left + " (the oldest)"), gone);
            String watched = problem(() -> {
                        try (DataStream watch =
                                agent.client().watch(ShownData.under("/gone").revision(left - 1), SOON)) {
                            watch.next();
                        }
                    })
                    .detail();
            assertTrue(watched.contains("watch --rev " + left), watched);
        }
    }

    private static Problem problem(Executable asked) {
        return assertThrows(AgentProblemException.class, asked).problem();
    }

    @Test
    void aSnapshotComesFromTheMemberThatIsNamed(TestAgents agents) throws Exception {
        TestAgent agent = agents.get(0);
        try (Download download = agent.client().snapshot("node3", SOON)) {
            assertTrue(download.contentLength() > 0);
        }
        assertEquals(
                404,
                problem(() -> agent.client().snapshot("nobody", SOON).close()).status());
    }
}
