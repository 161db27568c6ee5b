package io.etcdagent.datadir;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/** Counts distinct corruptions and reports the first few. A severely truncated file can have thousands. */
public final class CorruptionCollector implements Consumer<Corruption> {

    /** The most corruptions that are counted. They take about 2 MiB; the agent checks backups with a small heap. */
    static final int MAX_COUNT = 10_000;

    private static final int MAX_RETAINED = 20;

    /** The distinct corruptions so far. The same corrupt page may be read several times. */
    private final Set<Corruption> corruptions = new LinkedHashSet<>();

    @Override
    public void accept(Corruption corruption) {
        if (corruptions.size() < MAX_COUNT) {
            corruptions.add(corruption);
        }
    }

    public List<Corruption> retained() {
        return corruptions.stream().limit(MAX_RETAINED).toList();
    }

    /** Returns the number of distinct corruptions, up to 10,000. */
    public long count() {
        return corruptions.size();
    }
}
