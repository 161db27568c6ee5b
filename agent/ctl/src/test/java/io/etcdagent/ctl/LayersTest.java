package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaCodeUnit;
import com.tngtech.archunit.core.domain.JavaModifier;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Reason;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The client prints the agent's sentences, and decides only on the fields beside them. */
class LayersTest {

    private static final JavaClasses CLASSES = new ClassFileImporter()
            .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS)
            .importPackages("io.etcdagent.ctl");

    private static final Map<Class<?>, Set<String>> SENTENCES = Map.of(
            Reason.class, Set.of("message", "details", "caution"),
            Notice.class, Set.of("summary", "details"),
            GateView.class, Set.of("evidence", "remedy"),
            HealthReport.MemberHealth.class, Set.of("error", "failure"),
            HistoryEntry.Part.class, Set.of("message"));

    private static final Map<Class<?>, Set<String>> SEARCHES = Map.of(
            String.class,
            Set.of(
                    "contains",
                    "startsWith",
                    "endsWith",
                    "indexOf",
                    "lastIndexOf",
                    "matches",
                    "split",
                    "replace",
                    "replaceAll",
                    "replaceFirst"),
            Pattern.class,
            Set.of("matcher", "split", "asPredicate"));

    @Test
    void textOfSteps_isNeverRead() {
        assertEquals(
                List.of(),
                CLASSES.stream()
                        .flatMap(type -> type.getCodeUnits().stream())
                        .flatMap(method ->
                                uses(method, Map.of(NextStep.class, Set.of("purpose", "command", "template"))))
                        .toList());
    }

    /** A private method counts as part of its callers, which may hand it the text. */
    @Test
    void methodsThatGetSentences_searchNoText() {
        List<JavaCodeUnit> readers = CLASSES.stream()
                .flatMap(type -> type.getCodeUnits().stream())
                .filter(method -> uses(method, SENTENCES).findAny().isPresent())
                .toList();

        assertTrue(readers.stream().anyMatch(method -> method.getName().equals("formatCauses")));
        assertEquals(
                List.of(),
                readers.stream()
                        .flatMap(reader -> withPrivateCallees(reader, new HashSet<>()))
                        .flatMap(method -> uses(method, SEARCHES))
                        .distinct()
                        .toList());
    }

    /** Follows only the methods that take text. */
    private static Stream<JavaCodeUnit> withPrivateCallees(JavaCodeUnit method, Set<JavaCodeUnit> visited) {
        if (!visited.add(method)) {
            return Stream.empty();
        }
        Stream<JavaCodeUnit> callees = method.getMethodCallsFromSelf().stream()
                .flatMap(call -> call.getTarget().resolveMember().stream())
                .filter(callee -> callee.getModifiers().contains(JavaModifier.PRIVATE)
                        && callee.getRawParameterTypes().stream().anyMatch(type -> type.isEquivalentTo(String.class)))
                .flatMap(callee -> withPrivateCallees(callee, visited));
        return Stream.concat(Stream.of(method), callees);
    }

    private static Stream<String> uses(JavaCodeUnit method, Map<Class<?>, Set<String>> methods) {
        return method.getAccessesFromSelf().stream()
                .filter(access -> methods.entrySet().stream()
                        .anyMatch(owner -> access.getTargetOwner().isEquivalentTo(owner.getKey())
                                && owner.getValue().contains(access.getName())))
                .map(access -> access.getDescription());
    }
}
