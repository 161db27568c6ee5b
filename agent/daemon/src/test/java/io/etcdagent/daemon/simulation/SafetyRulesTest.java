package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/**
 * Removes safety rules from the shipped code, one at a time, and reports how many schedules the simulation needs to
 * notice that. What it does not notice, it does not prove either. Rules whose loss another rule makes up for are not
 * included. They have their own tests.
 *
 * <p>Every test run checks that the mutations still apply and compile. Simulating them takes minutes, and requires
 * {@code -Dsimulation.rules=all} (as in {@code packaging/test.sh --all}) or a substring of the rule names.
 */
class SafetyRulesTest {

    /** Relative to the directory of the module, where its tests run. */
    private static final Path SOURCE = Path.of("src/main/java/io/etcdagent/daemon");

    private static final int MOST_SCHEDULES = 2_000;

    private enum Simulation {
        AGENTS,
        RARE_TROUBLE,
        HARMFUL_START,
        LOCK;

        private Scheduler.Story story() {
            return switch (this) {
                case AGENTS -> AgentsSimulationTest::story;
                case RARE_TROUBLE -> AgentsSimulationTest::storyOfRareTrouble;
                case HARMFUL_START -> AgentsSimulationTest::storyOfHarmfulStart;
                case LOCK -> RestartLockSimulationTest::story;
            };
        }
    }

    /**
     * Code that is replaced.
     *
     * @param type the class without the common package, such as {@code operation/SafeStop}
     * @param code must occur exactly once; spaces and line ends do not count
     */
    private record Change(String type, String code, String instead) {

        private String shipped() {
            try {
                return Files.readString(SOURCE.resolve(type + ".java"));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        private Matcher placesIn(String source) {
            String pattern = code.chars()
                    .filter(sign -> !Character.isWhitespace(sign))
                    .mapToObj(sign -> Pattern.quote(Character.toString(sign)))
                    .collect(Collectors.joining("\\s*"));
            return Pattern.compile(pattern).matcher(source);
        }

        private boolean isPossible() {
            return placesIn(shipped()).results().count() == 1;
        }

        private String in(String source) {
            return placesIn(source).replaceFirst(Matcher.quoteReplacement(instead));
        }
    }

    /**
     * A rule, and how to remove it.
     *
     * @param by the simulation that must notice
     */
    private record Rule(String name, Simulation by, List<Change> changes) {

        private Rule(String name, Simulation by, Change... changes) {
            this(name, by, List.of(changes));
        }
    }

    private static final List<Rule> RULES = List.of(
            // The rules that a rewrite breaks first.
            new Rule(
                    "what was begun is undone before the lock is free",
                    Simulation.AGENTS,
                    new Change(
                            "operation/RestartOperation",
                            "return run.undo(e);",
                            "stop.releaseLock(); return run.undo(e);")),
            new Rule(
                    "between stop and start nothing is written",
                    Simulation.AGENTS,
                    new Change("operation/MemberStart", "member.startIfNotRunning();", "")),
            new Rule(
                    "before the stop a phase that cannot be written is not taken",
                    Simulation.AGENTS,
                    new Change(
                            "operation/OperationRun",
                            "catch (OperationStoreException | CoordinationException e) { throw OperationAbortedException.failed(e); }",
                            "catch (OperationStoreException | CoordinationException e) {"
                                    + " log.warn(\"it is taken all the same\"); }")),
            new Rule(
                    "the stop is written down before the last look",
                    Simulation.AGENTS,
                    new Change(
                            "operation/RestartOperation",
                            "run.enterPhase(Phase.STOP, \"stopping etcd\"); stop.recheckAndCommit();",
                            "stop.recheckAndCommit(); run.enterPhase(Phase.STOP, \"stopping etcd\");")),
            new Rule(
                    "an agent that cannot start etcd lets the rescue timer elapse",
                    Simulation.RARE_TROUBLE,
                    new Change("operation/MemberStart", "if (!startRefused) {", "{")),
            new Rule(
                    "a fresh look is one that began after the question",
                    Simulation.AGENTS,
                    new Change("cluster/HealthMonitor", "sequence = lastStarted + 1;", "sequence = lastStarted;")),
            new Rule(
                    "an agent that comes back starts etcd even if it runs",
                    Simulation.RARE_TROUBLE,
                    new Change(
                            "operation/CrashRecovery",
                            "deps.starter().start(); if (cause != null)",
                            "if (!deps.unit().state().isActive()) { deps.starter().start(); } if (cause != null)")),
            new Rule(
                    "a member is back although there is no space",
                    Simulation.RARE_TROUBLE,
                    new Change("gates/StartGates", "Set.of(\"NOSPACE\")", "Set.of()")),

            // The preflight.
            new Rule(
                    "a member whose next start is harmful is not stopped",
                    Simulation.HARMFUL_START,
                    new Change(
                            "operation/GateCheck",
                            "gates.add(NextStartGate.checkRestart(deps.preflight().get()));",
                            "")),
            new Rule(
                    "a harmful start is not made",
                    Simulation.HARMFUL_START,
                    new Change(
                            "operation/EtcdStarter",
                            "PreflightReport report = runPreflight();",
                            "PreflightReport report = PreflightReport.PASSED;")),
            // The restart lock.
            new Rule(
                    "the lock is held by the first in the queue",
                    Simulation.LOCK,
                    new Change("coordination/RestartLock", "key.createRevision() < lockKey.createRevision()", "false")),
            new Rule(
                    "the lock is trusted from when its renewal was sent",
                    Simulation.LOCK,
                    new Change(
                            "coordination/RestartLock",
                            "sentNanos + validityNanos(grantedTtl)",
                            "time.nanos() + validityNanos(grantedTtl)")),

            // The disruption record.
            new Rule(
                    "nothing is stopped while there is another's record",
                    Simulation.AGENTS,
                    new Change("coordination/DisruptionRecord", ".ifAbsent(keys.disruption());", ";"),
                    new Change(
                            "operation/GateCheck",
                            "new RecordState.OwnedByOther(standing.get().describe())",
                            "new RecordState.None()")),
            new Rule(
                    "only one's own record is removed",
                    Simulation.LOCK,
                    new Change("coordination/DisruptionRecord", ".ifCreatedAt(keys.disruption(), token)", "")),

            // The stop.
            new Rule(
                    "nothing is stopped without a rescue timer",
                    Simulation.AGENTS,
                    new Change("operation/SafeStop", "deps.unit().rescueTimer().arm();", "deps.unit().state();"),
                    new Change(
                            "operation/SafeStop", "deps.unit().rescueTimer().requireArmed();", "deps.unit().state();")),
            new Rule(
                    "the gates are asked again under the record",
                    Simulation.AGENTS,
                    new Change(
                            "operation/SafeStop", "recheck(); if (stopBy.isPresent()) {", "if (stopBy.isPresent()) {")),
            new Rule(
                    "a gate that has closed meanwhile keeps etcd running",
                    Simulation.AGENTS,
                    new Change("operation/SafeStop", "if (!closed.isEmpty()) { throw refusedBy(closed); }", "")),
            new Rule(
                    "a last look that is old is not trusted",
                    Simulation.AGENTS,
                    new Change(
                            "operation/SafeStop", ".anyMatch(Deadline::isExpired)", ".anyMatch(deadline -> false)")));

    @Test
    void mutations_currentSource_eachMatchesExactlyOnceAndCompiles(@TempDir Path directory) throws IOException {
        for (Rule rule : RULES) {
            compile(rule, directory.resolve(String.valueOf(RULES.indexOf(rule))));
        }
    }

    @Test
    @EnabledIfSystemProperty(named = "simulation.rules", matches = ".+")
    @Timeout(value = 30, unit = TimeUnit.MINUTES)
    void theSimulationFindsEachRuleThatIsTakenOut(@TempDir Path directory) {
        String name = System.getProperty("simulation.rules", "all");
        List<Rule> wanted = RULES.stream()
                .filter(rule -> name.equals("all") || rule.name().contains(name))
                .toList();

        Map<String, String> findings =
                wanted.parallelStream().collect(Collectors.toMap(Rule::name, rule -> findingWithout(rule, directory)));
        findings.forEach((rule, finding) -> System.out.println(rule + ": found after " + finding));
        assertFalse(findings.containsValue(""), "a rule that nobody misses: " + findings);
    }

    /** After how many schedules the simulation noticed that the rule is missing, and how; empty if it did not. */
    private static String findingWithout(Rule rule, Path directory) {
        try {
            Path classes = compile(rule, directory.resolve(String.valueOf(RULES.indexOf(rule))));
            Process simulation = new ProcessBuilder(
                            Path.of(System.getProperty("java.home"), "bin", "java")
                                    .toString(),
                            "-XX:+UseSerialGC",
                            "-XX:TieredStopAtLevel=1",
                            "-cp",
                            classes + File.pathSeparator + System.getProperty("java.class.path"),
                            SafetyRulesTest.class.getName(),
                            rule.by().name())
                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                    .start();
            String finding = new String(simulation.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertEquals(0, simulation.onExit().join().exitValue(), rule.name());
            return finding.strip();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Compiles the classes that the rule changes, and returns their directory. */
    private static Path compile(Rule rule, Path directory) throws IOException {
        Path classes = Files.createDirectories(directory.resolve("classes"));
        Map<String, String> changed = new LinkedHashMap<>();
        for (Change change : rule.changes()) {
            assertTrue(change.isPossible(), () -> "The quoted code must occur exactly once: " + change);
            changed.put(change.type(), change.in(changed.getOrDefault(change.type(), change.shipped())));
        }
        List<String> arguments = new ArrayList<>(List.of(
                "-proc:none", "-nowarn", "-cp", System.getProperty("java.class.path"), "-d", classes.toString()));
        for (Map.Entry<String, String> each : changed.entrySet()) {
            String name = each.getKey().substring(each.getKey().indexOf('/') + 1);
            arguments.add(Files.writeString(directory.resolve(name + ".java"), each.getValue())
                    .toString());
        }
        ByteArrayOutputStream said = new ByteArrayOutputStream();
        int status = ToolProvider.getSystemJavaCompiler().run(null, said, said, arguments.toArray(String[]::new));
        assertEquals(0, status, () -> rule.name() + ": " + said.toString(StandardCharsets.UTF_8));
        return classes;
    }

    /** For the JVM without a rule: prints after how many schedules that was noticed, and how, or nothing. */
    public static void main(String[] simulation) {
        Scheduler.quietly(() -> {
            for (int seed = 0; seed < MOST_SCHEDULES; seed++) {
                try {
                    Scheduler.run(seed, Simulation.valueOf(simulation[0]).story());
                } catch (Scheduler.Failure e) {
                    String why = e.getMessage().lines().findFirst().orElse("");
                    System.out.println((seed + 1) + " schedules: " + why);
                    return;
                }
            }
        });
    }
}
