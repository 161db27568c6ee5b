package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Rejection;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.systemd.Journalctl.Entry;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Finds the warning that etcd keeps repeating in a part of its log. Performs no I/O. */
final class RepeatedWarning {

    /** How many entries are read, which bounds the cost of a flood. */
    static final int MAX_ENTRIES = 500;

    /** In how many slots of time a warning must have been logged, unless it is a flood. */
    private static final int MIN_SLOTS = 4;

    private static final int SLOT_SECONDS = 3;
    private static final int FLOOD = 100;

    /** How long after its last repetition a warning is over. */
    private static final Duration QUIET_PERIOD = Duration.ofSeconds(20);

    private static final Pattern ZAP_LEVEL = Pattern.compile("\\{\"level\":\"(\\w+)\"|\\d{4}-\\S+\\t([a-z]+)\\t");

    /**
     * Matches the words that mark a warning in a line without a level. The text logger of etcd 3.3 and 3.4 writes no
     * level under systemd, and logs a rejection as information.
     */
    private static final Pattern TROUBLE = Pattern.compile("error|fail|reject|refus|mismatch|cannot|could not|unable");

    private static final Pattern REJECTION = Pattern.compile("rejected connection");

    /** What a healthy cluster logs too, or what is measured elsewhere. */
    private static final Pattern NOISE = Pattern.compile(String.join(
            "|",
            // Port checks, of load balancers and of the agents, and clients that go away.
            "rejected connection.*(?:EOF|reset by peer|broken pipe|closed network|i/o timeout|context canceled)",
            "failed to (?:receive|send) (?:watch|lease keepalive)|^(?:WARNING: [\\d/: ]+)?(?:\\[\\w+] )*(?:grpc|transport):",
            // The JDK's alert, with which an agent rejects a certificate. It reports that by itself.
            "remote error: tls: unknown certificate$",
            // Slowness, clocks and failing requests have measurements of their own.
            "took too long|out-of-date read index|slow fdatasync|sync duration|send out heartbeat|likely overloaded|request stats|^trace\\[",
            "clock (?:drift|difference)|failed to apply request|failed to revoke|/health|serving /|auth token",
            // The versions differ throughout an upgrade or a downgrade, and are compared elsewhere.
            "higher-versioned member|mismatching etcd version",
            // The consequences of a missing leader or of a restart.
            "request timed out|timed out waiting|no leader|leader changed|failed to publish|dropped",
            "lost (?:the )?TCP streaming|became inactive"));

    private static final Pattern VARYING = Pattern.compile("\\b[0-9a-f]*\\d\\w*");

    /** Matches the errors of etcd's check that a peer's certificate has the address from which it connects. */
    private static final Pattern ADDRESS_MISMATCH =
            Pattern.compile("does not match any of DNSNames|certificate is valid for .*, not [\\da-f.:]+$");

    /** Captures the source of a connection, which precedes all that the other side can put into the line. */
    private static final Pattern SOURCE_ADDRESS =
            Pattern.compile("(?:\"remote-addr\": ?|connection from )\"\\[?([\\da-f.:]{3,45})]?:\\d+\"");

    private RepeatedWarning() {}

    /**
     * Returns the finding for the most frequent warning.
     *
     * @param entries of the last minute at most, newest first
     * @param absentPeers the IDs and addresses of members that are down, about which etcd is expected to complain
     */
    static Optional<Finding> find(List<Entry> entries, List<String> absentPeers, MemberId member, Instant now) {
        Map<String, List<Entry>> groups = new LinkedHashMap<>();
        for (Entry entry : entries) {
            Matcher level = ZAP_LEVEL.matcher(entry.text());
            boolean hasLevel = level.lookingAt();
            if ((hasLevel && !level.group().matches(".*(?:warn|error).*"))
                    || absentPeers.stream().anyMatch(entry.text()::contains)) {
                continue;
            }
            String message = parse(entry).message();
            if ((hasLevel || TROUBLE.matcher(message).find())
                    && !NOISE.matcher(message).find()) {
                groups.computeIfAbsent(VARYING.matcher(message).replaceAll(""), key -> new ArrayList<>())
                        .add(entry);
            }
        }
        // Other lines may have crowded out all but the last seconds.
        long minSlots =
                entries.size() < MAX_ENTRIES ? MIN_SLOTS : Math.min(MIN_SLOTS, Math.max(2, countSlots(entries)));
        return groups.values().stream()
                .filter(group -> isOngoing(group, minSlots, now))
                .max(Comparator.comparing(
                                (List<Entry> group) -> parse(group.get(0)).startsWith(REJECTION))
                        .thenComparing(List::size))
                .map(group -> toFinding(parse(group.get(0)), group.size(), member));
    }

    private static LogLine parse(Entry entry) {
        return EtcdLog.parseLine(entry.text());
    }

    private static long countSlots(List<Entry> entries) {
        return entries.stream()
                .map(entry -> entry.time().getEpochSecond() / SLOT_SECONDS)
                .distinct()
                .count();
    }

    private static boolean isOngoing(List<Entry> group, long minSlots, Instant now) {
        return (countSlots(group) >= minSlots || group.size() >= FLOOD)
                && group.get(0).time().isAfter(now.minus(QUIET_PERIOD));
    }

    private static Optional<String> findMissingAddress(LogLine line) {
        Matcher source = SOURCE_ADDRESS.matcher(line.text());
        return ADDRESS_MISMATCH.matcher(line.message()).find() && source.find()
                ? Optional.of(source.group(1))
                : Optional.empty();
    }

    private static Finding toFinding(LogLine line, int count, MemberId member) {
        Finding finding = line.startsWith(REJECTION)
                ? Finding.of(
                        Symptom.REJECTS_CONNECTIONS,
                        member,
                        new Detail.Rejections(count, Rejection.of(line.message()), findMissingAddress(line)))
                : Finding.of(Symptom.REPEATED_WARNING, member, new Detail.Count(count));
        return finding.withClues(new Finding.Clues(List.of(), List.of(), Optional.of(EtcdLog.quote(line))));
    }
}
