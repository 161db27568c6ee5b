package io.etcdagent.datadir;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/** Counts corruptions and retains the first few. A severely truncated file can have thousands. */
public final class CorruptionCollector implements Consumer<Corruption> {

    private static final int MAX_RETAINED = 20;

    private final List<Corruption> retained = new ArrayList<>();
    private long count;

    @Override
    public void accept(Corruption corruption) {
        // The same corrupt page may be read for several buckets.
        if (!retained.contains(corruption)) {
            count++;
            if (retained.size() < MAX_RETAINED) {
                retained.add(corruption);
            }
        }
    }

    public List<Corruption> retained() {
        return List.copyOf(retained);
    }

    public long count() {
        return count;
    }
}
