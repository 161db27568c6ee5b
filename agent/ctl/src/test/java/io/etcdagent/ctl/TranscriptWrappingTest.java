package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.text.Paragraph;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Prints the golden transcripts, which are recorded without line breaks, on a terminal with 80 columns. */
final class TranscriptWrappingTest {

    private static final int COLUMNS = 80;
    /** Comments, command lines, exit statuses, and lines of JSON, which are data. */
    private static final Pattern NOT_PROSE = Pattern.compile("\\{.*| +\"\\w+\": .*|# .*|\\S*\\$ .*|exit \\d+.*");

    private static final Pattern COMMAND =
            Pattern.compile("(?<=: )(etcd-agentctl|etcdctl|systemctl|journalctl) .*[^.]$|(?<= )'etcd[^']*'");
    private static final Pattern LETTER_OR_DIGIT = Pattern.compile("[\\p{L}\\p{N}]");

    static List<Path> transcripts() throws IOException {
        try (Stream<Path> files = Files.list(Transcript.DIRECTORY)) {
            return files.sorted().toList();
        }
    }

    @ParameterizedTest
    @MethodSource("transcripts")
    void print_eightyColumns_breaksOnlyBetweenWords(Path transcript) throws IOException {
        boolean isStep = false;
        for (String text : Files.readAllLines(transcript)) {
            String line = text.replaceFirst("^! ", "");
            isStep = line.strip().startsWith("Next:") || (isStep && line.startsWith(" "));
            if (!NOT_PROSE.matcher(text).matches()) {
                checkLine(line, isStep);
            }
        }
    }

    /** A step has its command as a field, which the layout keeps together. A transcript has lost that mark. */
    private static void checkLine(String line, boolean isStep) {
        String marked = COMMAND.matcher(line)
                .replaceFirst(found -> Matcher.quoteReplacement(Paragraph.keepTogether(found.group())));
        String screen = Screens.print(List.of(isStep ? marked : line), COLUMNS);
        List<String> rows = screen.lines().toList();

        assertEquals(words(line), words(screen), "a word is broken");
        Matcher command = COMMAND.matcher(line);
        if (command.find()) {
            assertTrue(screen.contains(command.group()), () -> "a command is broken:\n" + screen);
        }
        for (String row : rows) {
            // The terminal breaks a longer row anywhere, which only a command or a single word must risk.
            boolean unbreakable = words(row).stream()
                                    .filter(word ->
                                            LETTER_OR_DIGIT.matcher(word).find())
                                    .count()
                            == 1
                    || row.matches(" +('?etcd|ETCDCTL_|systemctl |journalctl |.* && ).*");
            assertTrue(row.length() <= COLUMNS || unbreakable, () -> "a row is too long:\n" + screen);
            assertFalse(
                    rows.size() > 1 && !LETTER_OR_DIGIT.matcher(row).find(),
                    () -> "a row has only punctuation:\n" + screen);
        }
    }

    private static List<String> words(String text) {
        return List.of(text.strip().split("\\s+"));
    }
}
