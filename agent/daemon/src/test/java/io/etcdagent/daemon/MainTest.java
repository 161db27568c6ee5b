package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.Setting;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.UnitName;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class MainTest {

    private static final Path GOLDEN_HELP = Path.of("src/test/resources/golden/help.txt");

    /** Isolates the test from systemd and the files of this machine. */
    private final class PlatformWithoutEtcd extends Platform {
        @Override
        Path defaultsFile() {
            return directory.resolve("defaults");
        }

        @Override
        Optional<Command.Result> rerunAsEtcdUser(UnitName unit, boolean exportsUnitFiles) {
            return childResult;
        }

        @Override
        List<ConfigProblem> checkAccess(AgentConfig config) {
            return List.of();
        }

        @Override
        protected EtcdDiscovery.DiscoveryResult discover(Deployment deployment) {
            return EtcdDiscovery.DiscoveryResult.unknown(
                    List.of(ConfigProblem.blocking("etcd not found", "Install it")));
        }
    }

    @TempDir
    private Path directory;

    private Optional<Command.Result> childResult = Optional.empty();

    private record RunResult(int status, List<String> out, List<String> err) {}

    @ParameterizedTest
    @ValueSource(strings = {"--help", "-h"})
    void help_listsEverySetting(String option) throws Exception {
        RunResult help = run(Map.of(), option);

        assertEquals(0, help.status());
        assertEquals(List.of(), help.err());
        assertTrue(
                help.out().get(0).startsWith("Usage: etcd-agent "), help.out().toString());
        // The man page is generated from these three lines: name, description and default.
        for (Setting setting : Setting.values()) {
            int index = help.out().indexOf("  " + setting.variable());
            assertEquals(setting.isDocumented(), index >= 0, setting::variable);
            if (setting.isDocumented()) {
                assertEquals("      " + setting.defaultDescription(), help.out().get(index + 2), setting::variable);
            }
        }
    }

    /** Run with {@code -Dgolden.write} to update the file. */
    @Test
    void help_matchesGoldenFile() throws Exception {
        String help = String.join("\n", run(Map.of(), "--help").out()) + "\n";
        if (System.getProperty("golden.write") != null) {
            Files.writeString(GOLDEN_HELP, help);
        }

        assertEquals(Files.readString(GOLDEN_HELP), help);
    }

    @Test
    void version_printsOneLine() throws Exception {
        RunResult version = run(Map.of(), "--version");

        assertEquals(0, version.status());
        assertEquals(1, version.out().size());
        assertTrue(
                version.out().get(0).matches("etcd-agent \\S+ \\(Java \\d\\S*\\)"),
                version.out().toString());
    }

    @ParameterizedTest
    @ValueSource(strings = {"--check-config", ""})
    void run_invalidSettings_printsEachAndExitsWithTwo(String option) throws Exception {
        Map<String, String> environment = Map.of("ETCD_AGENT_SOCKET", "x", "ETCD_AGENT_LOG_LEVEL", "verbose");

        RunResult result = option.isEmpty() ? run(environment) : run(environment, option);

        assertEquals(2, result.status());
        assertEquals(
                List.of(
                        "etcd-agent: ETCD_AGENT_SOCKET is not an absolute path: x",
                        "etcd-agent: ETCD_AGENT_LOG_LEVEL is not error, warn, info or debug: verbose"),
                result.err());
    }

    @Test
    void checkConfig_environmentOverridesDefaultsFile() throws Exception {
        Files.writeString(
                directory.resolve("defaults"), "ETCD_AGENT_ENDPOINT=http://127.0.0.1:1\nETCD_AGENT_LOG_LEVEL=warn\n");

        RunResult result = run(Map.of("ETCD_AGENT_LOG_LEVEL", "debug", "COLUMNS", "2000"), "--check-config");

        assertTrue(
                hasLine(result.out(), "ETCD_AGENT_ENDPOINT +http://127.0.0.1:1 +" + directory.resolve("defaults")),
                result.toString());
        assertTrue(hasLine(result.out(), "ETCD_AGENT_LOG_LEVEL +debug +environment"), result.toString());
        assertTrue(hasLine(result.out(), "ETCD_AGENT_UNIT +etcd.service +default"), result.toString());
        assertTrue(hasLine(result.out(), "PROBLEM  etcd not found. Install it"), result.toString());
        assertEquals("The check failed.", result.out().get(result.out().size() - 1));
        assertEquals(2, result.status());
    }

    @ParameterizedTest
    @ValueSource(strings = {"--check-config", "--check-start"})
    void check_rerunAsEtcdUser_relaysStatusAndSanitizedOutput(String option) throws Exception {
        childResult = Optional.of(new Command.Result(3, "a\u001b[2J\nb\r\0c\n", "\u009bd\n"));

        assertEquals(new RunResult(3, List.of("a?[2J", "b??c"), List.of("?d")), run(Map.of(), option));
    }

    @Test
    void run_noMember_printsCauseAndExitsWithOne() throws Exception {
        assertEquals(new RunResult(1, List.of(), List.of("etcd-agent: etcd not found. Install it")), run(Map.of()));
    }

    @ParameterizedTest
    @CsvSource({"--frobnicate, unknown option: --frobnicate", "--help --version, too many options"})
    void run_invalidOptions_exitsWithTwo(String options, String message) throws Exception {
        assertEquals(
                new RunResult(2, List.of(), List.of("etcd-agent: " + message + "; see 'etcd-agent --help'")),
                run(Map.of(), options.split(" ", -1)));
    }

    private static boolean hasLine(List<String> lines, String pattern) {
        return lines.stream().anyMatch(line -> line.matches(pattern));
    }

    private RunResult run(Map<String, String> environment, String... arguments)
            throws IOException, InterruptedException {
        try (ByteArrayOutputStream out = new ByteArrayOutputStream();
                ByteArrayOutputStream err = new ByteArrayOutputStream()) {
            int status = Main.run(
                    arguments,
                    environment,
                    new PrintStream(out, true, StandardCharsets.UTF_8),
                    new PrintStream(err, true, StandardCharsets.UTF_8),
                    new PlatformWithoutEtcd());
            return new RunResult(status, lines(out), lines(err));
        }
    }

    private static List<String> lines(ByteArrayOutputStream bytes) {
        return bytes.toString(StandardCharsets.UTF_8).lines().toList();
    }
}
