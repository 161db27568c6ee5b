package io.etcdagent.simulation.operator;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.Ways;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.daemon.health.advice.RepairPlannerTest;
import io.etcdagent.protocol.NextStep;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.Reader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Keeps every plan of the planner's enumeration as it is printed, for proofreading. Run with {@code -Dgolden.write} to
 * update the file.
 */
@Tag("ci")
class PlansGoldenTest {
    private static final Path FILE = Path.of("src/test/resources/plans.txt");

    @Test
    void plans_areThoseThatWereProofread() throws IOException {
        Set<String> screens = new TreeSet<>();
        RepairPlannerTest.enumeratePlans()
                .forEach((spelling, plans) -> plans.stream()
                        .filter(plan -> !plan.isEmpty())
                        .forEach(plan -> screens.add(format(spelling.spell(plan)))));
        String text = String.join("\n", screens);

        if (System.getProperty("golden.write") != null) {
            Files.writeString(FILE, text);
        }
        assertEquals(Files.readString(FILE), text, "run with -Dgolden.write, and read the difference aloud");
    }

    private static String format(List<NextStep> plan) {
        List<NextStep> shown = Ways.select(plan);
        assertEquals(plan.get(0), shown.get(0));
        assertTrue(Ways.split(shown).size() <= 2, plan::toString);
        if (shown.stream()
                .map(NextStep::condition)
                .anyMatch(condition ->
                        condition == NextStep.Condition.LOSS_ACCEPTED || condition == NextStep.Condition.QUORUM_LOST)) {
            assertEquals(plan, shown, "a way that gives up data must not hide another");
        }
        List<String> lines = new ArrayList<>(NoticeLayout.formatNextSteps(shown));
        lines.addAll(shown.size() < plan.size() ? List.of("Other ways:") : List.of());
        lines.addAll(NoticeLayout.formatSteps(
                plan.stream().filter(step -> !shown.contains(step)).toList()));
        ByteArrayOutputStream screen = new ByteArrayOutputStream();
        PrintStream out = new PrintStream(screen, true, StandardCharsets.UTF_8);
        new Terminal(out, out, new BufferedReader(Reader.nullReader()), false, true, false, Optional.empty(), 80, 80)
                .print(lines);
        return screen.toString(StandardCharsets.UTF_8);
    }
}
