package io.etcdagent.ctl.inspect;

import io.etcdagent.protocol.InspectLine.LeaseView;
import java.util.List;

/** Counts leases, and limits how many are listed. */
final class LeaseSummary {

    /** The most leases listed with keys, and again without keys. Some clients create a lease for every write. */
    private static final int MAX_LEASES_SHOWN = 20;

    private long withKeys;
    private long withoutKeys;
    private long unknown;

    /** Counts a lease, and returns whether it should be listed. */
    boolean add(LeaseView lease) {
        List<String> keys = lease.keys();
        if (keys == null) {
            return ++unknown <= MAX_LEASES_SHOWN;
        }
        return (keys.isEmpty() ? ++withoutKeys : ++withKeys) <= MAX_LEASES_SHOWN;
    }

    /** Returns the line with the totals. */
    String describe() {
        long total = withKeys + withoutKeys + unknown;
        boolean truncated = Math.max(unknown, Math.max(withKeys, withoutKeys)) > MAX_LEASES_SHOWN;
        return total
                + (total == 1 ? " lease (" : " leases (")
                + withKeys
                + " with keys, "
                + withoutKeys
                + " without"
                + (unknown == 0 ? "" : ", " + unknown + " unknown")
                + ")."
                + (truncated ? " Add -o json to list all of them." : "");
    }
}
