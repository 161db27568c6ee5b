package io.etcdagent.protocol.json;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.UnitView;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.MembersView;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.UnlockRequest;
import java.io.File;
import java.net.MalformedURLException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

@Timeout(600)
class MessagesTest {

    static Stream<Record> samples() {
        return Samples.all();
    }

    @ParameterizedTest
    @MethodSource("samples")
    void everyMessage_roundTripsOnOneLine(Record message) throws MalformedMessageException {
        String line = Messages.toJson(message);
        assertFalse(line.contains("\n") || line.contains("null"), line);
        assertEquals(message, Messages.read(utf8(line), message.getClass()));
        assertEquals(message, Messages.read(Messages.toBytes(message), message.getClass()));
        assertEquals(message, Messages.read(utf8(Messages.toPrettyJson(message)), message.getClass()));
    }

    /** Uses a fresh class loader for each repetition to simulate a new process. */
    @RepeatedTest(30)
    @Tag("long")
    void firstUse_isThreadSafe() throws Exception {
        try (URLClassLoader classLoader = new URLClassLoader(classPath(), ClassLoader.getPlatformClassLoader())) {
            Callable<?> firstUse = (Callable<?>) classLoader
                    .loadClass(ConcurrentFirstUse.class.getName())
                    .getConstructor()
                    .newInstance();
            assertEquals(Samples.full(OperationView.class).toString(), firstUse.call());
        }
    }

    private static URL[] classPath() throws MalformedURLException {
        List<URL> urls = new ArrayList<>();
        for (String entry : System.getProperty("java.class.path").split(File.pathSeparator, -1)) {
            urls.add(Path.of(entry).toUri().toURL());
        }
        return urls.toArray(URL[]::new);
    }

    @Test
    void read_unknownFields_areIgnored() throws MalformedMessageException {
        GateView gate = read(
                "{\"name\":\"n\",\"weight\":{\"a\":[1,{\"b\":null}]},\"hard\":true,\"passed\":false,\"evidence\":\"e\",\"next\":[],\"z\":1.5}",
                GateView.class);
        assertEquals(new GateView("n", true, false, "e", null, List.of(), false, null, null, null, null), gate);
    }

    @Test
    void readStrict_unknownField_throwsAtAnyDepth() throws MalformedMessageException {
        UnlockRequest unlock = new UnlockRequest("op-1", "host lost", true);
        assertEquals(unlock, Messages.readStrict(Messages.toBytes(unlock), UnlockRequest.class));
        String misspelled = "{\"kind\":\"restart\",\"dryrun\":" + "[".repeat(60_000);
        MalformedMessageException failure = assertThrows(
                MalformedMessageException.class, () -> Messages.readStrict(utf8(misspelled), OperationRequest.class));
        assertTrue(String.valueOf(failure.getMessage()).contains("dryrun"), failure::getMessage);
    }

    @Test
    void read_malformedInput_reportsPositionAndReason() throws MalformedMessageException {
        assertMalformed("", GateView.class, "at byte 0");
        assertMalformed("{\"name\":\"n\",\"hard\":maybe}", GateView.class, "invalid JSON at byte ");
        // The library's error message varies.
        assertMalformed("null", GateView.class, "");
        assertMalformed("{\"queue\":[],\"next\":[]}{}", LockView.class, "at byte 22");
        assertEquals(new LockView(null, List.of(), null), read("{\"queue\":[],\"next\":[]} \r\n", LockView.class));
        assertMalformed("{\"kind\":\"explode\"}", OperationRequest.class, "explode");
        assertMalformed("{\"kind\":null}", OperationRequest.class, "required field \"kind\" is missing");
        String problem = "{\"type\":\"t\",\"title\":\"t\",\"status\":409,\"detail\":\"d\",\"gates\":[%s]}";
        assertMalformed(problem.formatted("null"), Problem.class, "required field \"gates[0]\" is missing");
        assertMalformed(problem.formatted("{\"name\":\"n\"}"), Problem.class, "\"gates[0].evidence\" is missing");
        assertMalformed("{\"x\":" + "[".repeat(1_000_000), GateView.class, "nesting too deep");
    }

    @Test
    void read_truncatedInput_throwsMalformedMessageException() {
        MemberHealth member = Samples.full(MemberHealth.class);
        byte[] json = Messages.toBytes(new MembersView("cdf8", List.of(member, member), false, 12, null));
        for (int length = 0; length < json.length; length++) {
            byte[] truncated = Arrays.copyOf(json, length);
            assertThrows(
                    MalformedMessageException.class,
                    () -> Messages.read(truncated, MembersView.class),
                    () -> new String(truncated, StandardCharsets.UTF_8));
        }
    }

    @Test
    void read_corruptedInput_throwsNoUncheckedException() {
        byte[] json = Messages.toBytes(new UnitView(
                "etcd.service", "systemd", "active", "running", "0f3a", "2026-11-23T03:00:00Z", 4711, "success"));
        Random random = new Random(42);
        int rejected = 0;
        for (int i = 0; i < 2_000; i++) {
            byte[] corrupted = json.clone();
            for (int n = random.nextInt(4); n >= 0; n--) {
                corrupted[random.nextInt(corrupted.length)] = (byte) random.nextInt(256);
            }
            try {
                Messages.read(corrupted, UnitView.class);
            } catch (MalformedMessageException e) {
                rejected++;
            }
        }
        assertTrue(rejected > 100, "only " + rejected + " inputs were rejected");
    }

    private static void assertMalformed(String json, Class<? extends Record> type, String expectedMessage) {
        MalformedMessageException failure = assertThrows(MalformedMessageException.class, () -> read(json, type));
        assertTrue(String.valueOf(failure.getMessage()).contains(expectedMessage), failure::getMessage);
    }

    private static <T extends Record> T read(String json, Class<T> type) throws MalformedMessageException {
        return Messages.read(utf8(json), type);
    }

    private static byte[] utf8(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }
}
