package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.daemon.api.http.ProblemType;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Fails if a command, a problem type or an exit code appears in no golden file. */
final class GoldenCoverageTest extends CtlFixture {

    /** A command, its output and its status line. */
    private static final Pattern INVOCATION =
            Pattern.compile("(?ms)^[\\w-]*\\$ ([^\\n]*)$.*?^(?:exit|HTTP) (\\d+)(?: \\(([a-z-]+)\\))?$");

    private record Invocation(String commandLine, int status, String problemType) {}

    private static final List<Invocation> INVOCATIONS = new ArrayList<>();

    @BeforeAll
    static void readGoldenFiles() throws IOException {
        try (Stream<Path> files = Files.list(Transcript.DIRECTORY)) {
            for (Path file : files.toList()) {
                INVOCATION
                        .matcher(Files.readString(file))
                        .results()
                        .map(match -> new Invocation(
                                match.group(1), Integer.parseInt(match.group(2)), String.valueOf(match.group(3))))
                        .filter(invocation -> !invocation.commandLine().endsWith("--help"))
                        .forEach(INVOCATIONS::add);
            }
        }
    }

    @Test
    void everyCommand_hasSuccessfulTranscript() {
        // picocli generates the completion script, and the version varies.
        assertEquals(List.of("completion", "version"), findUncoveredCommands(invocation -> invocation.status() == 0));
    }

    @Test
    void everyCommand_hasFailedTranscript() {
        assertEquals(List.of(), findUncoveredCommands(invocation -> invocation.status() != 0));
    }

    @Test
    void everyExitCode_hasTranscript() {
        assertEquals(
                List.of(),
                Stream.of(ExitCode.values())
                        .filter(exitCode ->
                                INVOCATIONS.stream().noneMatch(invocation -> invocation.status() == exitCode.code()))
                        .toList());
    }

    @Test
    void everyProblemType_hasTranscript() {
        // Only a bug causes an internal error. The agent restarts itself only under systemd, and the CLI then retries.
        assertEquals(
                List.of(ProblemType.INTERNAL_ERROR, ProblemType.RESTARTING),
                Stream.of(ProblemType.values())
                        .filter(type -> INVOCATIONS.stream()
                                .noneMatch(
                                        invocation -> invocation.problemType().equals(type.wireName())))
                        .toList());
    }

    /** Returns the leaf commands that have no invocation matching the condition. */
    private List<String> findUncoveredCommands(Predicate<Invocation> condition) {
        return commands().entrySet().stream()
                .filter(command -> command.getValue().getSubcommands().isEmpty())
                .map(Map.Entry::getKey)
                .filter(name -> INVOCATIONS.stream()
                        .filter(invocation ->
                                (invocation.commandLine() + " ").startsWith("etcd-agentctl " + name + " "))
                        .noneMatch(condition))
                .toList();
    }
}
