package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses a fake journalctl that is backed by a file and mimics the behavior of systemd 252. */
class JournalctlTest {

    private static final String INVOCATION_ID = "5aaa17d87a3e4a3aa22890d15729ec2b";

    private static final String JOURNALCTL = """
            cd "$(dirname "$0")" || exit 9
            echo "$@" >>calls
            [ -e error ] && { cat error >&2; exit 1; }
            for arg; do
                case $arg in
                --lines=*) lines=${arg#*=} ;;
                esac
            done
            tail -n "$lines" entries
            """;

    @TempDir
    Path directory;

    private Journalctl journal = new Journalctl(Duration.ofSeconds(1));

    @BeforeEach
    void prepareJournal() throws Exception {
        journal = new Journalctl(StubScript.write(directory.resolve("journalctl"), JOURNALCTL), Duration.ofSeconds(30));
        Files.createFile(directory.resolve("entries"));
    }

    @Test
    void tailInvocation_filtersById() throws Exception {
        assertEquals(List.of(), journal.tailInvocation(INVOCATION_ID, 2));
        appendEntries("one", "two", "three");
        assertEquals(List.of("two", "three"), journal.tailInvocation(INVOCATION_ID, 2));
        String calls = Files.readString(directory.resolve("calls"));
        assertTrue(calls.contains("_SYSTEMD_INVOCATION_ID=" + INVOCATION_ID), calls);
    }

    @Test
    void tail_filtersByUnit() throws Exception {
        appendEntries("one", "two", "three");

        assertEquals(List.of("two", "three"), journal.tail(new UnitName("etcd.service"), 2));
        assertEquals(
                List.of("--quiet --no-pager --namespace=* --output=cat --lines=2 --unit=etcd.service"),
                Files.readAllLines(directory.resolve("calls")));
    }

    /** A caller takes a short result for the whole log, and trusts its first lines. */
    @Test
    void tailInvocation_longLines_keepsFirstLine() throws Exception {
        appendEntries("real", "x".repeat(3 << 20), "forged");

        assertEquals("real", journal.tailInvocation(INVOCATION_ID, 10).get(0));
    }

    @ParameterizedTest
    @ValueSource(strings = {"yes", "cat /dev/zero"})
    void tailInvocation_endlessFlood_returnsLatestEntriesAsIncompleteLog(String flood) throws Exception {
        String script = "case $* in *--reverse*) echo trace; echo fatal ;; esac; exec " + flood;
        journal = new Journalctl(StubScript.write(directory.resolve("flooded"), script), Duration.ofSeconds(30));

        List<String> lines = journal.tailInvocation(INVOCATION_ID, 2000);

        assertEquals(2000, lines.size());
        assertEquals(List.of("fatal", "trace"), lines.subList(1998, 2000));
    }

    @Test
    void tailInvocation_permissionDenied_reportsCause() throws Exception {
        Files.writeString(
                directory.resolve("error"), "No journal files were opened due to insufficient permissions.\n");

        SystemdException e = assertThrows(SystemdException.class, () -> journal.tailInvocation(INVOCATION_ID, 2));

        assertTrue(String.valueOf(e.getMessage()).contains("the systemd-journal group"), e.getMessage());
    }

    private void appendEntries(String... lines) throws Exception {
        Files.write(directory.resolve("entries"), List.of(lines), StandardOpenOption.APPEND);
    }
}
