package io.etcdagent.daemon.observation.rollback;

import static io.etcdagent.daemon.etcd.coordination.FieldRules.require;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.client.ClusterId;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.KeyValue;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import io.etcdagent.daemon.etcd.client.MemberList;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.etcd.coordination.FieldRules;
import io.etcdagent.daemon.etcd.coordination.ValueFormat;
import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.DedupLogger;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.observation.cluster.ClusterView.OtherCluster;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.HealthObservation;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks;
import io.etcdagent.daemon.observation.cluster.StateFile;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.Mark;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.Claim;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.Marks;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.HighWaterMark;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.Loss;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.Acceptance;
import io.etcdagent.daemon.observation.cluster.HighWaterMarks.PersistedState;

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

    /** With the text logger of etcd 3.4, the Raft library writes its own prefix. */
    private static final Pattern LINE = Pattern.compile(
            "(?:raft[\\d/]+ [\\d:]+ INFO: )?newRaft ([0-9a-f]{1,16}) \\[peers: \\[[0-9a-f,]*], term: \\d+,"
                    + " commit: \\d+, applied: \\d+, lastindex: (\\d{1,20}), lastterm: (\\d{1,20})]");

    Mark toMark(String observedAt) {
        return new Mark(lastTerm, lastIndex, observedAt);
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
