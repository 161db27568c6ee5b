package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Uses a fake journalctl that is backed by a file and mimics the behavior of systemd 252. */
class JournalctlTest {

    private static final String INVOCATION_ID = "5aaa17d87a3e4a3aa22890d15729ec2b";

    /** The fake uses line numbers as cursors. */
    private static final String JOURNALCTL = """
            cd "$(dirname "$0")" || exit 9
            echo "$@" >>calls
            [ -e error ] && { cat error >&2; exit 1; }
            for arg; do
                case $arg in
                --lines=*) lines=${arg#*=} ;;
                --after-cursor=*) cursor=${arg#*=} ;;
                esac
            done
            all=$(wc -l <entries)
            [ "$all" -gt 0 ] || exit 1
            if [ -n "$cursor" ]; then
                from=$((cursor + 1)) to=$((cursor + lines))
            else
                from=$((all - lines + 1)) to=$all
            fi
            [ "$from" -ge 1 ] || from=1
            [ "$to" -le "$all" ] || to=$all
            [ "$from" -gt "$to" ] || sed -n "$from,${to}p" entries
            case $* in *--show-cursor*) echo "-- cursor: $to" ;; esac
            """;

    @TempDir
    Path directory;

    private Journalctl journal = new Journalctl(Duration.ofSeconds(1));
    private Journalctl.Follower follower = journal.follow(INVOCATION_ID);

    @BeforeEach
    void prepareJournal() throws Exception {
        journal = new Journalctl(StubScript.write(directory.resolve("journalctl"), JOURNALCTL), Duration.ofSeconds(30));
        Files.createFile(directory.resolve("entries"));
        follower = journal.follow(INVOCATION_ID);
    }

    @Test
    void tailInvocation_filtersByIdAndOmitsCursor() throws Exception {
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
                List.of("--quiet --no-pager --output=cat --lines=2 --unit=etcd.service"),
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
    void follow_returnsEachLineOnce() throws Exception {
        assertEquals(List.of(), follower.readNewLines());
        appendEntries("one", "two");
        assertEquals(List.of("one", "two"), follower.readNewLines());
        assertEquals(List.of(), follower.readNewLines());
        appendEntries("three");
        assertEquals(List.of("three"), follower.readNewLines());
        appendEntries("four");
        assertEquals(List.of("four"), follower.readNewLines());
    }

    @Test
    void follow_filtersByInvocationAndCursor() throws Exception {
        appendEntries("one");
        follower.readNewLines();
        follower.readNewLines();

        assertEquals(
                List.of(
                        "--quiet --no-pager --output=cat --show-cursor --lines=1000 _SYSTEMD_INVOCATION_ID="
                                + INVOCATION_ID,
                        "--quiet --no-pager --output=cat --show-cursor --lines=1000 --after-cursor=1"
                                + " _SYSTEMD_INVOCATION_ID=" + INVOCATION_ID),
                Files.readAllLines(directory.resolve("calls")));
    }

    @Test
    void follow_lineResemblingCursor_isReturned() throws Exception {
        appendEntries("-- cursor: 7");

        assertEquals(List.of("-- cursor: 7"), follower.readNewLines());
        assertEquals(List.of(), follower.readNewLines());
    }

    @Test
    void follow_moreThanOnePage_continuesOnNextCall() throws Exception {
        appendEntries("first");
        follower.readNewLines();
        List<String> entries = numberedLines(Journalctl.PAGE_SIZE + 5);
        appendEntries(entries.toArray(String[]::new));

        assertEquals(entries.subList(0, Journalctl.PAGE_SIZE), follower.readNewLines());
        assertEquals(entries.subList(Journalctl.PAGE_SIZE, entries.size()), follower.readNewLines());
    }

    @Test
    void follow_longLines_keepsLatestLines() throws Exception {
        List<String> lines = numberedLines(Journalctl.PAGE_SIZE).stream()
                .map(line -> line + "x".repeat(5000))
                .toList();
        appendEntries(lines.toArray(String[]::new));

        List<String> actual = follower.readNewLines();

        assertEquals(lines.get(lines.size() - 1), actual.get(actual.size() - 1));
        assertEquals(List.of(), follower.readNewLines());
    }

    @Test
    void follow_permissionDenied_reportsCauseAndKeepsCursor() throws Exception {
        appendEntries("one");
        follower.readNewLines();
        appendEntries("two");
        Path error = directory.resolve("error");
        Files.writeString(error, "No journal files were opened due to insufficient permissions.\n");

        SystemdException e = assertThrows(SystemdException.class, follower::readNewLines);

        assertTrue(String.valueOf(e.getMessage()).contains("the systemd-journal group"), e.getMessage());
        Files.delete(error);
        assertEquals(List.of("two"), follower.readNewLines());
    }

    private void appendEntries(String... lines) throws Exception {
        Files.write(directory.resolve("entries"), List.of(lines), StandardOpenOption.APPEND);
    }

    private static List<String> numberedLines(int count) {
        return IntStream.range(0, count).mapToObj(i -> "line " + i).toList();
    }
}
