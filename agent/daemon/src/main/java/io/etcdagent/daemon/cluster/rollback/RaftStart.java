package io.etcdagent.daemon.cluster.rollback;

import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Marks;
import io.etcdagent.daemon.cluster.view.Rollback;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.LogLine;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The on-disk state that Raft logs at startup, before contacting other members. etcd 3.3 to 3.7 log it at info
 * level with either logger (raft, {@code newRaft}):
 * <pre>
 * newRaft 8211f1d0f64f3269 [peers: [], term: 5, commit: 1203, applied: 1000, lastindex: 1210, lastterm: 5]
 * </pre>
 *
 * <p>The commit index in this line may be lower than the one reported before a crash, because a change to the
 * commit index alone does not trigger an fsync. The last index cannot be lower, because entries are synced before
 * the member proceeds.
 */
record RaftStart(MemberId memberId, long lastTerm, long lastIndex) {

    /**
     * The number of log lines to search. Raft logs its state early during startup and the log is read from the end, so
     * the limit must exceed the number of lines that etcd writes before the agent reads the log.
     */
    static final int MAX_LOG_LINES = 2000;

    /** Matches Raft's startup line. With the text logger of etcd 3.4, the Raft library writes its own prefix. */
    private static final Pattern LINE = Pattern.compile(
            "(?:raft[\\d/]+ [\\d:]+ INFO: )?newRaft ([0-9a-f]{1,16}) \\[peers: \\[[0-9a-f,]*], term: \\d+,"
                    + " commit: \\d+, applied: \\d+, lastindex: (\\d{1,20}), lastterm: (\\d{1,20})]");

    Mark toMark(String observedAt) {
        return new Mark(lastTerm, lastIndex, observedAt);
    }

    Rollback judge(Marks marks) {
        return Rollback.judge(memberId, Optional.of(toMark("")), marks);
    }

    /**
     * Parses the startup line among the last {@link #MAX_LOG_LINES} lines of one invocation. A client can forge
     * whole lines of the text logger, but only after startup, so only the first match in a complete log is used.
     */
    static Optional<RaftStart> find(List<String> lines) {
        if (lines.size() >= MAX_LOG_LINES) {
            return Optional.empty();
        }
        return LogLine.dropContinuations(lines).stream()
                .map(line -> parse(LogLine.parse(line.replace('\t', ' '))))
                .flatMap(Optional::stream)
                .findFirst();
    }

    private static Optional<RaftStart> parse(LogLine line) {
        Matcher matcher = LINE.matcher(line.message());
        try {
            return matcher.matches()
                    ? Optional.of(new RaftStart(
                            MemberId.parse(matcher.group(1)),
                            Long.parseUnsignedLong(matcher.group(3)),
                            Long.parseUnsignedLong(matcher.group(2))))
                    : Optional.empty();
        } catch (NumberFormatException e) {
            return Optional.empty();
        }
    }
}
