package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.protocol.client.FakeAgent.RecordedRequest;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Compares everything that a command prints, and every request that it sends, with its file in
 * {@code src/test/resources/golden}. Lines that begin with {@code <} are typed, {@code >} marks requests, and {@code !}
 * marks standard error. After an intended change, {@code -Dgolden.write} rewrites the files. Then review the
 * difference.
 */
class GoldenTest extends CtlFixture {

    private static final Path GOLDEN = Path.of("src/test/resources/golden");
    private static final boolean WRITE = System.getProperty("golden.write") != null;

    private static final List<Scene> SCENES = Stream.of(ClusterScenes.all(), RolloutScenes.all(), DataScenes.all())
            .flatMap(scenes -> scenes)
            .toList();

    static Set<String> commands() {
        // picocli generates the completion script, so there is no file for it.
        return Main.COMMANDS.keySet().stream()
                .filter(name -> !name.equals("completion"))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    @ParameterizedTest
    @MethodSource("commands")
    void aCommandPrintsAndAsksForWhatItsFileHas(String command) throws IOException {
        List<Scene> scenes =
                SCENES.stream().filter(scene -> scene.command().equals(command)).toList();
        if (scenes.stream().anyMatch(scene -> scene.line().contains("DIR"))) {
            DataScenes.writeFiles(directory);
        }
        StringBuilder seen = new StringBuilder();
        for (Scene scene : scenes) {
            play(scene, seen);
        }
        Path file = GOLDEN.resolve(command + ".txt");
        if (WRITE) {
            Files.createDirectories(GOLDEN);
            Files.writeString(file, seen);
        }
        assertEquals(Files.readString(file), seen.toString());
    }

    @Test
    void thereIsAFileForEachCommandAndNoOther() throws IOException {
        try (Stream<Path> files = Files.list(GOLDEN)) {
            assertEquals(
                    commands(),
                    files.map(file -> file.getFileName().toString().replace(".txt", ""))
                            .collect(Collectors.toCollection(TreeSet::new)));
        }
        assertEquals(commands(), SCENES.stream().map(Scene::command).collect(Collectors.toCollection(TreeSet::new)));
    }

    private void play(Scene scene, StringBuilder seen) throws IOException {
        asks = scene.typed().isPresent();
        typed = scene.typed().orElse("") + "\n";
        List<RecordedRequest> received = scene.answers().isEmpty()
                ? List.of()
                : agent(scene.answers().toArray(Script[]::new)).requests();
        Result result = ctl(Stream.of(scene.words())
                .map(word -> word.replace("DIR", directory.toString()))
                .toArray(String[]::new));
        stop();
        append("$ etcd-agentctl ", scene.line(), seen);
        scene.typed().ifPresent(text -> append("< ", text + "\n", seen));
        for (RecordedRequest request : received) {
            append("> ", request.method() + ' ' + request.target() + ' ' + request.body(), seen);
        }
        append("", result.out(), seen);
        append("! ", result.err(), seen);
        seen.append("exit ").append(result.code()).append("\n\n");
    }

    private void append(String mark, String printed, StringBuilder seen) {
        assertFalse(printed.contains("\u001b"), "text from others controls the terminal");
        // The directory has another name in each run.
        printed.replace(directory.toString(), "DIR")
                .lines()
                .forEach(line -> seen.append((mark + line).stripTrailing()).append('\n'));
    }
}
