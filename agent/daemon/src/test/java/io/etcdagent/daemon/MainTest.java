package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.config.Setting;
import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.discovery.EtcdDiscovery;
import io.etcdagent.systemd.UnitName;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class MainTest {

    /** Reads neither systemd nor the files of this machine. */
    private final class HostWithoutEtcd extends Platform {
        @Override
        Path defaultsFile() {
            return directory.resolve("defaults");
        }

        @Override
        EtcdDiscovery.DiscoveryResult discover(UnitName unit) {
            return EtcdDiscovery.DiscoveryResult.unknown(List.of(ConfigProblem.blocking("no etcd here", "Install it")));
        }
    }

    @TempDir
    private Path directory;

    private record Ended(int status, List<String> out, List<String> err) {}

    @ParameterizedTest
    @ValueSource(strings = {"--help", "-h"})
    void helpTellsOfEverySettingAndIsNoFailure(String option) throws Exception {
        Ended help = run(Map.of(), option);

        assertEquals(0, help.status());
        assertEquals(List.of(), help.err());
        assertTrue(
                help.out().get(0).startsWith("Usage: etcd-agent "), help.out().toString());
        // packaging/src/build/tree.sh makes the man page from these lines: name, meaning, default.
        for (Setting setting : Setting.values()) {
            int name = help.out().indexOf("  " + setting.variable());
            assertEquals("      " + setting.whenUnset(), help.out().get(name + 2), setting::variable);
        }
    }

    @Test
    void theVersionIsOneLine() throws Exception {
        Ended version = run(Map.of(), "--version");

        assertEquals(0, version.status());
        assertEquals(1, version.out().size());
        assertTrue(
                version.out().get(0).matches("etcd-agent \\S+"), version.out().toString());
    }

    @ParameterizedTest
    @ValueSource(strings = {"--check-config", ""})
    void everyFaultOfTheConfigurationIsALineAndTheStatusIsTwo(String option) throws Exception {
        Map<String, String> faulty = Map.of("ETCD_AGENT_SOKET", "x", "ETCD_AGENT_LOG_LEVEL", "loud");

        Ended check = option.isEmpty() ? run(faulty) : run(faulty, option);

        assertEquals(2, check.status());
        assertEquals(
                List.of(
                        "etcd-agent: ETCD_AGENT_SOKET is not a setting; see: etcd-agent --help",
                        "etcd-agent: ETCD_AGENT_LOG_LEVEL is not error, warn, info or debug: loud"),
                check.err());
    }

    @Test
    void checkReadsTheServicesSettingsAndItsOwnEnvironmentWins() throws Exception {
        Files.writeString(
                directory.resolve("defaults"), "ETCD_AGENT_ENDPOINT=http://127.0.0.1:1\nETCD_AGENT_LOG_LEVEL=warn\n");

        Ended check = run(Map.of("ETCD_AGENT_LOG_LEVEL", "debug"), "--check-config");

        assertTrue(
                hasLine(check.out(), "ETCD_AGENT_ENDPOINT +http://127.0.0.1:1 +" + directory.resolve("defaults")),
                check.toString());
        assertTrue(hasLine(check.out(), "ETCD_AGENT_LOG_LEVEL +debug +environment"), check.toString());
        assertTrue(hasLine(check.out(), "ETCD_AGENT_UNIT +etcd.service +default"), check.toString());
        assertTrue(hasLine(check.out(), "PROBLEM  no etcd here. Install it"), check.toString());
        assertEquals(2, check.status());
    }

    /** etcd-agent-adapt opens the sandbox for the printed paths, and ignores them if the exit status is not 0. */
    @Test
    void withoutAMemberThereAreNoPathsOfItsData() throws Exception {
        assertEquals(
                new Ended(
                        1,
                        List.of(),
                        List.of("etcd-agent: etcd's data directory is not known; see: etcd-agent --check-config")),
                run(Map.of(), "--data-paths"));
    }

    @Test
    void anAgentThatCannotKnowItsMemberSaysWhyInOneLineAndEndsWithOne() throws Exception {
        assertEquals(new Ended(1, List.of(), List.of("etcd-agent: no etcd here. Install it")), run(Map.of()));
    }

    @ParameterizedTest
    @CsvSource({"--frobnicate, no such option: --frobnicate", "--help --version, one option at most"})
    void anyOtherOptionIsWrongUsage(String options, String words) throws Exception {
        assertEquals(
                new Ended(2, List.of(), List.of("etcd-agent: " + words + "; see: etcd-agent --help")),
                run(Map.of(), options.split(" ", -1)));
    }

    private static boolean hasLine(List<String> lines, String pattern) {
        return lines.stream().anyMatch(line -> line.matches(pattern));
    }

    private Ended run(Map<String, String> environment, String... arguments) throws IOException, InterruptedException {
        try (ByteArrayOutputStream out = new ByteArrayOutputStream();
                ByteArrayOutputStream err = new ByteArrayOutputStream()) {
            int status = Main.run(
                    arguments,
                    environment,
                    new PrintStream(out, true, StandardCharsets.UTF_8),
                    new PrintStream(err, true, StandardCharsets.UTF_8),
                    new HostWithoutEtcd());
            return new Ended(status, lines(out), lines(err));
        }
    }

    private static List<String> lines(ByteArrayOutputStream bytes) {
        return bytes.toString(StandardCharsets.UTF_8).lines().toList();
    }
}
