package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;

final class HelpGoldenTest extends CtlFixture {

    @Test
    void help_everyCommand_matchesGoldenFile() throws IOException {
        Transcript transcript = new Transcript("help");
        transcript.add(CtlRun.start(socket(), "--help"));
        transcript.add(CtlRun.start(socket(), "help --all"));
        commands().keySet().forEach(name -> transcript.add(CtlRun.start(socket(), name + " --help")));
        transcript.verify(UnaryOperator.identity());
    }

    @Test
    void help_topLevel_fitsOneScreen() {
        CtlResult help = ctl("--help");

        assertEquals(0, assertOutContains("6 no agent", help));
        assertTrue(help.out().lines().count() < 24, help.out());
        assertTrue(help.out().lines().allMatch(line -> line.length() <= 80), help.out());
    }

    @Test
    void helpAndCompletion_listEveryCommand() {
        CtlResult help = ctl("help", "--all");
        CtlResult completion = ctl("completion");

        assertEquals(0, completion.exitCode());
        for (String name : Main.COMMANDS.keySet()) {
            if (name.equals("reboot-lock")) {
                assertFalse(help.out().contains(name), "the guard's command is internal");
            } else {
                assertOutContains("  " + name + " ", help);
                assertOutContains(" " + name, completion);
            }
            CtlResult commandHelp = ctl(name, "--help");
            assertEquals(0, assertOutContains("Examples:", commandHelp));
            assertOutContains("Usage: etcd-agentctl " + name, commandHelp);
            assertFalse(commandHelp.out().contains("--cacert"), "global options belong only in the top-level help");
        }
    }

    @Test
    void helpAndVersion_asCommands_equalTheOptions() {
        assertEquals(ctl("--help"), ctl("help"));
        assertEquals(ctl("--help"), ctl("--help", "health"));
        assertEquals(ctl("restart", "--help"), ctl("help", "restart"));
        assertEquals(ctl("backup", "list", "--help"), ctl("help", "--all", "backup", "list"));
        assertEquals(ctl("--version"), ctl("version"));
    }

    @Test
    void helpAndVersion_asValues_areNotCommands() {
        assertEquals(6, ctl("get", "version").exitCode());
        assertEquals(6, ctl("restart", "--reason", "help").exitCode());
    }

    @Test
    void noArguments_printsHelpAndExitsWithUsageError() {
        assertEquals(new CtlResult(2, ctl("--help").out(), ""), ctl());
    }
}
