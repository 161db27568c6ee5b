package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.UndeleteRequest;
import io.etcdagent.protocol.UndeleteResult;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests {@code undelete} with a real agent and etcd. The host suite {@code inspect} has many keys, and interruptions. */
@Tag("ci")
final class UndeleteIT extends CtlFixture {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static TestAgents agents;
    private static TestAgent agent;
    private static KeyWriter writer;
    private static Etcdctl etcdctl;

    @BeforeAll
    static void startCluster() {
        agents = TestAgents.start(AgentsSetup.of(1)
                .withEtcdSettings(Map.of(
                        "ETCD_MAX_TXN_OPS",
                        "20",
                        "ETCD_MAX_REQUEST_BYTES",
                        "6000000",
                        "ETCD_QUOTA_BACKEND_BYTES",
                        "" + (64 << 20))));
        agent = agents.get(0);
        writer = new KeyWriter(agent.endpoint());
        etcdctl = new Etcdctl(agent.endpoint());
    }

    @AfterAll
    static void stopCluster() {
        writer.close();
        agents.close();
    }

    private CtlResult run(String... arguments) {
        return ctl(Stream.concat(Stream.of("--socket=" + agent.socket()), Stream.of(arguments))
                .toArray(String[]::new));
    }

    private static String read(String prefix) {
        return etcdctl.run("get", "--prefix", prefix).strip().replace('\n', ' ');
    }

    private static long put(String key, String value) {
        return writer.put(key, value).flush();
    }

    private static long delete(String key) {
        return writer.delete(key.getBytes(UTF_8));
    }

    @Test
    void history_takesLastValuesAndLeavesTheRest() throws Exception {
        put("/a/changed", "first");
        put("/a/changed", "last");
        put("/a/again", "old");
        writer.put("/a/lock".getBytes(UTF_8), new byte[1], writer.grantLease(600))
                .flush();
        etcdctl.run("del", "--prefix", "/a/");
        long deletion = put("/a/again", "new");
        put("/ab", "beside the prefix");
        delete("/ab");

        CtlResult plan = run("undelete", "/a/", "--dry-run");
        input = "n";
        assertEquals(1, assertErrContains("Not confirmed", run("undelete", "/a/")));
        assertEquals("/a/again new", read("/a"));
        input = "y";
        assertEquals(0, assertOutContains("Created 1 key.\n", run("undelete", "/a/")));

        assertTrue(
                plan.out().matches("(?s)1 key [(]14 B[)] .* \\d+ +1  /a/changed\nLeft out: 1 key with a lease.*"),
                plan::out);
        assertTrue(Long.parseLong(plan.out().lines().toList().get(2).strip().split(" ", 2)[0]) < deletion);
        assertEquals("/a/again new /a/changed last", read("/a"));
        assertEquals(0, assertOutContains("Nothing is left to bring back", run("undelete", "/a/", "-y")));
        assertOutContains("undelete of /a/: node1", run("history"));
        String id = agent.client().history().requests().get(0).id();
        assertOutContains("Created 1 key.", run("history", id));
        assertEquals(3, assertErrContains("is an undelete", run("cancel", id)));
    }

    @Test
    void revision_takesTheKeysAsTheyWereThen() {
        put("/b/earlier", "deleted on purpose");
        delete("/b/earlier");
        put("/b/terminating", "then");
        long revision = put("/b/kept", "good");
        put("/b/kept", "spoiled");
        put("/b/later", "x");
        etcdctl.run("del", "--prefix", "/b/");

        put("/b/terminating", "later");

        CtlResult result = run("undelete", "/b/", "--rev", "" + revision, "-y");

        assertEquals(0, assertOutContains("Not reset: 1 key written since then, such as /b/terminating", result));
        assertOutContains("Left out: 1 key deleted earlier", result);
        assertOutContains("Left out: 1 key created after that revision", result);
        assertEquals("/b/kept good /b/terminating later", read("/b/"));

        etcdctl.run("compact", "--physical", "" + put("/b-other", ""));
        assertEquals(1, assertErrContains("ends at the last compaction", run("undelete", "/b/", "-y")));
        assertEquals(1, assertErrContains("has been compacted", run("undelete", "/b/", "--rev", "" + revision, "-y")));
    }

    @Test
    void file_takesWhatItHasAndIsChecked() throws Exception {
        put("/c/before", "deleted before the backup");
        put("/c/before-too", "");
        long deletion = delete("/c/before");
        delete("/c/before-too");
        put("/c/lost", "from the backup");
        put("/c/present", "old");
        Path file = directory.resolve("backup.db");
        assertEquals(0, run("snapshot", file.toString()).exitCode());
        delete("/c/lost");
        writer.compact(put("/c/present", "new"));
        byte[] bytes = Files.readAllBytes(file);
        bytes[new String(bytes, ISO_8859_1).lastIndexOf("from the backup")] ^= 1;
        Path damaged = Files.write(directory.resolve("damaged.db"), bytes);

        assertEquals(1, assertErrContains("is corrupt", run("undelete", "/c/", "-y", "--file", damaged.toString())));
        assertEquals(0, run("undelete", "/c/", "-y", "--file", file.toString()).exitCode());

        assertEquals("/c/lost from the backup /c/present new", read("/c/"));
        CtlResult again = run("undelete", "/c/", "-y", "--file", file.toString());
        assertEquals(1, assertErrContains("--rev " + (deletion - 1), again));
        assertErrContains("2 keys deleted earlier, at revision " + deletion + " to ", again);
    }

    @Test
    void binaryAndLargeKeys_withSmallTransactions_comeBackByteForByte() {
        Random random = new Random(141);
        for (int i = 0; i < 100; i++) {
            byte[] name = {'/', 'd', '/', (byte) (i * 5), 0, '\n', (byte) 0xff};
            byte[] value = new byte[i % 50 == 1 ? 1_500_000 : i];
            random.nextBytes(value);
            writer.put(name, value, 0).flush();
        }
        String expected = etcdctl.run("get", "--prefix", "--hex", "/d/");
        etcdctl.run("del", "--prefix", "/d/");

        assertEquals(0, assertOutContains("Created 100 keys.", run("undelete", "/d/", "-y")));

        assertTrue(expected.equals(etcdctl.run("get", "--prefix", "--hex", "/d/")));
    }

    @Test
    void valueOverTheLimitOfTheHistory_comesBackFromASnapshot() {
        long revision = put("/h/large", "v".repeat(5_000_000));
        delete("/h/large");
        String file = directory.resolve("history.db").toString();

        assertEquals(1, assertErrContains("exceeds the agent's limit of 4.0 MiB", run("undelete", "/h/", "-y")));

        assertEquals(0, run("snapshot", file).exitCode());
        assertOutContains("Created 1 key.", run("undelete", "/h/", "-y", "--file", file, "--rev", "" + revision));
        delete("/h/large");
        freeSpace();
    }

    @Test
    void agentsKeys_areLeftOutAndRefused() throws Exception {
        put("/etcd-agent/former", "x");
        delete("/etcd-agent/former");

        assertEquals(1, assertErrContains("of etcd-agent itself", run("undelete", "/etcd-agent/f", "-y")));
        assertEquals(RequestOutcome.FAILED, send("/", "/etcd-agent/former").outcome());
        assertEquals(RequestOutcome.FAILED, send("/e/", "/elsewhere").outcome());
        assertEquals("", read("/etcd-agent/former") + read("/elsewhere"));
    }

    @Test
    void keyThatHasAppeared_isNotChanged() throws Exception {
        put("/f/2", "theirs");

        UndeleteResult result = send("/f/", "/f/1", "/f/2", "/f/3");

        assertEquals("Created 2 keys. Left 1 unchanged that existed by then.", result.describeCounts());
        assertEquals("/f/1 ours /f/2 theirs /f/3 ours", read("/f/"));
        HistoryEntry entry = agent.client().history().requests().get(0);
        agent.restart();
        agents.awaitIdle();
        assertEquals(entry, agent.client().history().requests().get(0));
    }

    private static UndeleteResult send(String prefix, String... names) throws Exception {
        List<byte[]> frames = new ArrayList<>();
        Stream.of(names).forEach(name -> frames.addAll(List.of(name.getBytes(UTF_8), "ours".getBytes(UTF_8))));
        String encoded = Base64.getEncoder().encodeToString(prefix.getBytes(UTF_8));
        return agent.client()
                .undelete(new UndeleteRequest(encoded, names.length, 0, false), frames, TIMEOUT, sent -> {});
    }

    /** The deleted keys still take their space, so the quota cannot hold them twice. */
    @Test
    void tooLittleRoom_isRefusedWithStepsThatKeepTheKeys() {
        for (int i = 0; i < 32; i++) {
            put("/g/" + i, "v".repeat(1_000_000));
        }
        etcdctl.run("del", "--prefix", "/g/");

        CtlResult refusal = run("undelete", "/g/", "-y");

        assertEquals(3, assertErrContains("of its quota of 64.0 MiB", refusal));
        assertErrContains("etcd-agentctl snapshot etcd-history.db", refusal);
        assertFalse(etcdctl.run("alarm", "list").contains("NOSPACE"));
        String file = directory.resolve("etcd-history.db").toString();
        String revision = refusal.err().replaceAll("(?s).* --file etcd-history.db --rev (\\d+).*", "$1");
        assertEquals(0, run("snapshot", file).exitCode());
        freeSpace();
        assertOutContains("Created 32 keys.", run("undelete", "/g/", "-y", "--file", file, "--rev", revision));
        etcdctl.run("del", "--prefix", "/g/");
        freeSpace();
    }

    private static void freeSpace() {
        etcdctl.run("compact", "--physical", "" + put("/other", ""));
        etcdctl.run("defrag");
    }
}
