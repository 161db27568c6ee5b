package io.etcdagent.daemon.etcd.settings;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.LoopbackAddresses;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;

/**
 * Gives the same settings to the agent and to a real etcd, and compares what the agent reads with what etcd logs at its
 * start. {@code -Dsettings.seed} sets the first seed, and {@code -Dsettings.runs} their number.
 */
@Tag("ci")
class GeneratedSettingsIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** The first message after all those with settings. */
    private static final String STARTED = "now serving peer/client/metrics";

    private static final List<String> URLS =
            List.of("listen-client-urls", "advertise-client-urls", "listen-peer-urls", "initial-advertise-peer-urls");

    private static final Pattern TLS_INFO =
            Pattern.compile("cert = (.*?), key = (.*?),.* trusted-ca = (.*?), client-cert-auth = (\\w+)");

    private final LoopbackAddresses addresses = LoopbackAddresses.reserve();

    @TempDir
    Path directory;

    @AfterEach
    void releaseAddresses() {
        addresses.close();
    }

    @TestFactory
    Stream<DynamicTest> settings_fewSeeds_agreeWithEtcd() throws IOException {
        return compareSeeds(1, 12);
    }

    @Tag("long")
    @TestFactory
    Stream<DynamicTest> settings_manySeeds_agreeWithEtcd() throws IOException {
        return compareSeeds(1000, 250);
    }

    @Test
    void autoCompaction_fileWithoutMode_agreesWithEtcd() throws Exception {
        String text = """
                logger: zap
                listen-client-urls: http://%1$s:2379
                advertise-client-urls: http://%1$s:2379
                listen-peer-urls: http://%1$s:2380
                auto-compaction-retention: "1"
                """.formatted(addresses.address(1));

        assertTrue(compareFile(text.getBytes(UTF_8)));
    }

    private Stream<DynamicTest> compareSeeds(long defaultSeed, int defaultRuns) throws IOException {
        TestCertificates authority = TestCertificates.create(Files.createDirectory(directory.resolve("pki")));
        List<IssuedCertificate> certificates = Stream.of("a", "b")
                .map(name -> authority.issue(name, List.of("DNS:localhost")))
                .toList();
        long first = Long.getLong("settings.seed", defaultSeed);
        return LongStream.range(first, first + Integer.getInteger("settings.runs", defaultRuns))
                .mapToObj(seed -> dynamicTest("seed " + seed, () -> {
                    SettingsGenerator generator = new SettingsGenerator(seed, addresses, authority.ca(), certificates);
                    try {
                        boolean fileAccepted = compareFile(generator.configFile());
                        boolean flagsAccepted = compareCommand(generator.command(EtcdBinaries.etcd()));
                        System.out.println("seed " + seed + ": file " + fileAccepted + ", flags " + flagsAccepted);
                    } catch (AssertionError e) {
                        throw new AssertionError(
                                "Reproduce with -Dsettings.seed=" + seed + " -Dsettings.runs=1: " + e.getMessage(), e);
                    }
                }));
    }

    /** Returns whether etcd has accepted the file. */
    private boolean compareFile(byte[] content) throws Exception {
        Path path = Files.write(directory.resolve("etcd.yml"), content);
        EtcdCommand command = new EtcdCommand(
                List.of(EtcdBinaries.etcd().toString(), "--config-file=" + path), "in a test", Map.of(), false);
        Optional<Map<String, Object>> logged = runEtcd(command);
        String shown = new String(content, UTF_8).replace("\0", "").replaceAll("\r\n?", "\n");
        ConfigFile file;
        try {
            file = ConfigFile.read(path);
        } catch (IOException e) {
            assertFalse(logged.isPresent(), "Only the agent rejects the file: " + e + "\n" + shown);
            return false;
        }
        if (logged.isPresent()) {
            assertEquals(logged.get(), describe(command, Optional.of(file)), shown);
        }

        // The preflight asks etcd about such a copy, so it must be neither better nor worse than the original.
        String copy = file.rewrite(Set.of("data-dir", "wal-dir"), "data-dir: copy");
        Files.writeString(path, copy);
        logged.ifPresent(values -> values.putAll(Map.of("data-dir", resolve("copy"), "wal-dir", "")));
        assertEquals(logged, runEtcd(command), shown + "\nwas rewritten as\n" + copy);
        return logged.isPresent();
    }

    /** Returns whether etcd has accepted the command. */
    private boolean compareCommand(EtcdCommand command) throws Exception {
        Optional<Map<String, Object>> logged = runEtcd(command);
        logged.ifPresent(values -> assertEquals(values, describe(command, Optional.empty()), command.toString()));
        return logged.isPresent();
    }

    /** Returns the settings as the agent reads them. */
    private Map<String, Object> describe(EtcdCommand command, Optional<ConfigFile> file) {
        EtcdSettings settings = EtcdDiscovery.settings(command, workingDirectory(), file);
        LocalMember member = LocalMember.of(settings, command, Map.of());
        Map<String, Object> values = new TreeMap<>();
        values.put("name", settings.name().value());
        values.put("data-dir", settings.dataDirectory().value().normalize());
        values.put("wal-dir", member.walDirectory().<Object>map(Path::normalize).orElse(""));
        URLS.forEach(name -> values.put(name, sort(settings.urls(name).value())));
        values.put("quota", member.quota().bytes());
        values.put("heartbeat", settings.number("heartbeat-interval").orElse(100) + "ms");
        values.put("force-new-cluster", settings.isEnabled("force-new-cluster"));
        values.put("compaction", member.autoCompaction().isEnabledIn(EtcdVersion.parse(EtcdBinaries.version())));
        values.put("log file", member.logFile().isPresent());
        Map.of("client TLS", "", "peer TLS", "peer-").forEach((side, prefix) -> {
            if (settings.isSet(prefix + "cert-file")) {
                List<String> tls = new ArrayList<>();
                for (String name : List.of("cert-file", "key-file", "trusted-ca-file")) {
                    tls.add(settings.get(prefix + name).map(SourcedValue::value).orElse(""));
                }
                tls.add(Boolean.toString(settings.isEnabled(prefix + "client-cert-auth")));
                values.put(side, tls);
            }
        });
        return values;
    }

    /** Returns the settings that etcd logs, or empty if it refuses to start. */
    private Optional<Map<String, Object>> runEtcd(EtcdCommand command) throws Exception {
        // A generated path leads through "w", which etcd 3.4 does not create.
        Files.createDirectories(workingDirectory().resolve("w"));
        Path log = workingDirectory().resolve("output");
        // The kernel kills etcd even if this JVM is killed.
        List<String> argv = new ArrayList<>(List.of("setpriv", "--pdeathsig", "KILL"));
        argv.addAll(command.argv());
        ProcessBuilder builder = new ProcessBuilder(argv)
                .directory(workingDirectory().toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile());
        builder.environment().keySet().removeIf(variable -> variable.startsWith("ETCD"));
        command.environment().forEach((name, value) -> builder.environment().put(name, value.value()));
        Process etcd = builder.start();
        try {
            Await.until(
                    "etcd starts or exits",
                    TIMEOUT,
                    () -> !etcd.isAlive() || readLog(log).contains(STARTED));
            String output = readLog(log);
            return output.contains(STARTED) ? Optional.of(parseLog(output)) : Optional.empty();
        } finally {
            etcd.destroyForcibly();
            Await.until("etcd exits", TIMEOUT, () -> !etcd.isAlive());
            SafeFiles.deleteRecursively(workingDirectory());
        }
    }

    private static String readLog(Path log) throws IOException {
        return new String(Files.readAllBytes(log), UTF_8);
    }

    private Map<String, Object> parseLog(String output) {
        Map<?, ?> start = findMessage(output, "starting an etcd server").orElseThrow();
        Map<String, Object> values = new TreeMap<>();
        values.put("name", field(start, "name"));
        values.put("data-dir", resolve(field(start, "data-dir")));
        values.put("wal-dir", field(start, "wal-dir").isEmpty() ? "" : resolve(field(start, "wal-dir")));
        URLS.forEach(name -> values.put(name, start.get(name) instanceof List<?> urls ? sort(urls) : List.of()));
        values.put("quota", Long.parseLong(field(start, "quota-backend-bytes")));
        values.put("heartbeat", field(start, "heartbeat-interval"));
        values.put("force-new-cluster", Boolean.parseBoolean(field(start, "force-new-cluster")));
        // In revision mode, each nanosecond stands for a revision. No cluster reaches those of a whole second.
        String unit = field(start, "auto-compaction-mode").equals("revision") ? "[nµ]s" : "s";
        String retention = field(start, "auto-compaction-interval");
        values.put("compaction", !retention.equals("0s") && retention.matches(".*" + unit));
        values.put("log file", Files.exists(resolve("etcd.log")));
        for (String side : List.of("client TLS", "peer TLS")) {
            findMessage(output, "starting with " + side).ifPresent(message -> {
                Matcher tls = TLS_INFO.matcher(field(message, "tls-info"));
                assertTrue(tls.find(), message.toString());
                values.put(side, List.of(tls.group(1), tls.group(2), tls.group(3), tls.group(4)));
            });
        }
        return values;
    }

    private static Optional<Map<?, ?>> findMessage(String output, String message) {
        return output.lines()
                .filter(line -> line.contains("\"msg\":\"" + message + "\""))
                .findFirst()
                .map(line -> (Map<?, ?>) new Load(LoadSettings.builder().build()).loadFromString(line));
    }

    private static String field(Map<?, ?> message, String name) {
        return String.valueOf(message.get(name));
    }

    private static List<String> sort(List<?> urls) {
        return urls.stream().map(String::valueOf).sorted().toList();
    }

    private Path resolve(String path) {
        return workingDirectory().resolve(path).normalize();
    }

    private Path workingDirectory() {
        return directory.resolve("work");
    }
}
