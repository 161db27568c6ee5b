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
 * Groups leases by their TTL and by the prefix of their first key. In a cluster with thousands of leases, the largest
 * groups identify the applications that create them.
 */
final class LeaseGroups {

    private static final int MAX_GROUPS_SHOWN = 10;

    /** Matches the default depth of the {@code prefixes} command. */
    private static final int PREFIX_DEPTH = 2;

    private record Group(long grantedSeconds, String prefix) {}

    private final Map<Group, Long> leaseCounts = new HashMap<>();

    /** Counts a lease, unless its details are unavailable. */
    void add(LeaseView lease) {
        List<String> keys = lease.keys();
        Long grantedSeconds = lease.grantedSeconds();
        if (keys != null && grantedSeconds != null) {
            String prefix = keys.isEmpty() ? "(no keys)" : prefix(KeyPrinter.formatKey(keys.get(0)));
            leaseCounts.merge(new Group(grantedSeconds, prefix), 1L, Long::sum);
        }
    }

    /** Returns the prefix to group by. It excludes the last segment of the key, which is usually unique. */
    private static String prefix(String key) {
        int end = key.startsWith("/") ? 1 : 0;
        for (int depth = 0; depth < PREFIX_DEPTH && key.indexOf('/', end) >= 0; depth++) {
            end = key.indexOf('/', end) + 1;
        }
        return end == 0 ? "(no prefix)" : key.substring(0, end);
    }

    /** Returns a table of the largest groups, preceded by an empty line. Returns no lines if there are no groups. */
    List<String> lines() {
        if (leaseCounts.isEmpty()) {
            return List.of();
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
        return Stream.concat(Stream.of("", "Largest groups of leases:"), table.lines().stream())
                .toList();
    }
}
