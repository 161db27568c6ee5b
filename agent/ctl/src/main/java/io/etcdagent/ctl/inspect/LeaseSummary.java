package io.etcdagent.ctl.inspect;

import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.InspectLine.LeaseView;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Counts leases, and groups them by their TTL and by the prefix of their first key. In a cluster with thousands of
 * leases, the largest groups identify the applications that create them.
 */
final class LeaseSummary {

    /** The most leases listed with keys, and again without keys. Some clients create a lease for every write. */
    private static final int MAX_LEASES_SHOWN = 20;

    /** The lease count at which the groups are shown, because the listed leases are no longer representative. */
    private static final int MIN_LEASES_FOR_GROUPS = 1000;

    private static final int MAX_GROUPS_SHOWN = 10;

    /** Matches the default depth of the {@code prefixes} command. */
    private static final int PREFIX_DEPTH = 2;

    private record Group(long grantedSeconds, String prefix) {}

    private final Map<Group, Long> leaseCounts = new HashMap<>();

    private long withKeys;
    private long withoutKeys;
    private long unknown;

    /** Counts a lease, and returns whether it should be listed. */
    boolean add(LeaseView lease) {
        List<String> keys = lease.keys();
        if (keys == null) {
            return ++unknown <= MAX_LEASES_SHOWN;
        }
        Long grantedSeconds = lease.grantedSeconds();
        if (grantedSeconds != null) {
            String prefix = keys.isEmpty() ? "(no keys)" : prefix(KeyPrinter.formatKey(keys.get(0)));
            leaseCounts.merge(new Group(grantedSeconds, prefix), 1L, Long::sum);
        }
        return (keys.isEmpty() ? ++withoutKeys : ++withKeys) <= MAX_LEASES_SHOWN;
    }

    /** Returns the prefix to group by. It excludes the last segment of the key, which is usually unique. */
    private static String prefix(String key) {
        int end = key.startsWith("/") ? 1 : 0;
        for (int depth = 0; depth < PREFIX_DEPTH && key.indexOf('/', end) >= 0; depth++) {
            end = key.indexOf('/', end) + 1;
        }
        return end == 0 ? "(no prefix)" : key.substring(0, end);
    }

    /** Returns the totals and, if there are many leases, a table of the largest groups. */
    List<String> lines() {
        long total = withKeys + withoutKeys + unknown;
        boolean truncated = Math.max(unknown, Math.max(withKeys, withoutKeys)) > MAX_LEASES_SHOWN;
        String totals = total
                + (total == 1 ? " lease (" : " leases (")
                + withKeys
                + " with keys, "
                + withoutKeys
                + " without"
                + (unknown == 0 ? "" : ", " + unknown + " unknown")
                + ")."
                + (truncated ? " Add -o json to list all of them." : "");
        if (total < MIN_LEASES_FOR_GROUPS || leaseCounts.isEmpty()) {
            return List.of(totals);
        }
        Table table = new Table("LEASES", "GRANTED", "KEY PREFIX");
        leaseCounts.entrySet().stream()
                .sorted(Map.Entry.<Group, Long>comparingByValue()
                        .reversed()
                        .thenComparing(entry -> entry.getKey().prefix())
                        .thenComparingLong(entry -> entry.getKey().grantedSeconds()))
                .limit(MAX_GROUPS_SHOWN)
                .forEach(entry -> table.addRow(
                        entry.getValue(),
                        Durations.formatCompact(
                                Duration.ofSeconds(entry.getKey().grantedSeconds())),
                        entry.getKey().prefix()));
        return Stream.concat(Stream.of(totals, "", "Largest groups of leases:"), table.lines().stream())
                .toList();
    }
}
