package io.etcdagent.daemon.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Every failure, with lines as etcd 3.3 to 3.6 print them. */
final class FailureCatalogueTest {

    /** A line of a log, and the failure that it indicates. */
    record Printed(String id, String version, String line) {
        static Printed read(String row) {
            String[] words = row.split(" ", 3);
            return new Printed(words[0], words[1], words[2]);
        }
    }

    static List<Printed> printed() throws IOException {
        return rows("printed.txt").map(Printed::read).toList();
    }

    static List<String> nearMisses() throws IOException {
        return rows("near-misses.txt").toList();
    }

    static List<Failure> failures() {
        return FailureCatalogue.ALL;
    }

    private static Stream<String> rows(String resource) throws IOException {
        try (InputStream stream =
                Objects.requireNonNull(FailureCatalogueTest.class.getResourceAsStream(resource), resource)) {
            return new String(stream.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(row -> !row.startsWith("#"));
        }
    }

    @ParameterizedTest
    @MethodSource("printed")
    void aLineSpeaksOfOneFailure(Printed printed) {
        Optional<String> found = mentionedIn(printed.line())
                .or(() -> Diagnosis.of(
                                TestEvidence.ended(3, 1).logged(printed.line()).evidence())
                        .findings()
                        .stream()
                        .findFirst()
                        .map(FindingView::id));
        assertEquals(Optional.of(printed.id()), found);
    }

    @ParameterizedTest
    @MethodSource("nearMisses")
    void whatIsOnlyLikeAFailureIsNone(String line) {
        assertEquals(Optional.empty(), mentionedIn(line));
    }

    private static Optional<String> mentionedIn(String line) {
        return FailureCatalogue.mentionedIn(line)
                .map(mention -> mention.failure().id().wireName());
    }

    @ParameterizedTest
    @MethodSource("failures")
    void aFailureIsShownByLinesOfMoreThanOneVersionOrByUnitAndCluster(Failure failure) throws IOException {
        Set<String> versions = printed().stream()
                .filter(printed -> printed.id().equals(failure.id().wireName()))
                .map(Printed::version)
                .collect(Collectors.toCollection(TreeSet::new));
        assertTrue(failure.logs().isEmpty() || versions.size() > 1, failure.id().wireName());
        assertFalse(
                failure.logs().isEmpty() && failure.proof().isEmpty(),
                "nothing shows " + failure.id().wireName());
        assertFalse(failure.needs().isEmpty(), "a line alone is no diagnosis");
    }

    @ParameterizedTest
    @MethodSource("failures")
    void aFailureSaysAllThatAnOperatorNeedsInSentences(Failure failure) {
        assertTrue(
                failure.id().wireName().matches("[a-z0-9]+(-[a-z0-9]+)*"),
                failure.id().wireName());
        for (String sentence : List.of(failure.meaning(), failure.avoid())) {
            assertTrue(sentence.matches("(?:[A-Z{]|etcd|systemd).*\\."), sentence);
        }
        assertTrue(failure.why().isEmpty() || failure.why().endsWith("."), failure.why());
        assertTrue(
                !failure.next().isEmpty() || failure.recovery() == RecoveryAdvice.RECOMMENDED,
                failure.id().wireName());
        Evidence evidence = TestEvidence.of(3).evidence();
        Stream.concat(
                        Stream.of(failure.meaning(), failure.why(), failure.avoid()),
                        failure.next().stream().flatMap(advice -> advice.steps(evidence).stream()))
                .map(evidence::named)
                .forEach(words -> assertFalse(words.matches(".*[{}].*"), words));
    }

    @Test
    void idsAreUniqueAndThoseThatOthersRelyOnAreThere() {
        List<String> ids = FailureCatalogue.ALL.stream()
                .map(failure -> failure.id().wireName())
                .toList();
        assertEquals(ids.size(), Set.copyOf(ids).size(), ids.toString());
        List<String> mended = FailureCatalogue.ALL.stream()
                .filter(failure -> failure.recovery() == RecoveryAdvice.RECOMMENDED)
                .map(failure -> failure.id().wireName())
                .toList();
        assertTrue(mended.containsAll(List.of("rolled-back", "wiped", "removed")), mended.toString());
    }
}
