package io.etcdagent.daemon.restore;

import io.etcdagent.datadir.backend.KeyChanges;
import io.etcdagent.protocol.RestorePreview.PrefixChanges;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Sums up the keys that a restore would change, in a few rows and with little memory. */
final class ChangesByPrefix {

    /** With the one for the others, they leave room on a screen for the rest of the plan. */
    private static final int MAX_ROWS = 4;

    /** Two levels name a kind of Kubernetes object, or a cluster of Patroni. */
    private static final int MAX_LEVELS = 2;

    private static final int MAX_NAME_LENGTH = 50;
    private static final int MAX_PREFIXES = 2000;

    private static final class Counts {
        private final long[] byKind = new long[KeyChanges.Kind.values().length];
        private String firstKey = "";

        long total() {
            return LongStream.of(byKind).sum();
        }

        @SuppressWarnings("EnumOrdinal") // The array is private.
        PrefixChanges toRow(@Nullable String prefix) {
            return new PrefixChanges(
                    prefix,
                    byKind[KeyChanges.Kind.VANISHES.ordinal()],
                    byKind[KeyChanges.Kind.COMES_BACK.ordinal()],
                    byKind[KeyChanges.Kind.CHANGES.ordinal()]);
        }
    }

    private final String ignoredPrefix;
    private final Map<String, Counts> prefixes = new TreeMap<>();
    private final Counts untracked = new Counts();

    /** Creates an instance that leaves out the keys with a prefix. */
    ChangesByPrefix(String ignoredPrefix) {
        this.ignoredPrefix = ignoredPrefix;
    }

    @SuppressWarnings("EnumOrdinal") // See Counts.
    void add(byte[] key, KeyChanges.Kind kind) {
        String name = new String(key, StandardCharsets.UTF_8);
        if (name.startsWith(ignoredPrefix)) {
            return;
        }
        String prefix = prefixOf(name);
        Counts counts = prefixes.size() < MAX_PREFIXES
                ? prefixes.computeIfAbsent(prefix, added -> new Counts())
                : prefixes.getOrDefault(prefix, untracked);
        if (counts.total() == 0) {
            counts.firstKey = name.length() <= MAX_NAME_LENGTH ? name : prefix;
        }
        counts.byKind[kind.ordinal()]++;
    }

    /** Returns the key up to the slash that ends its last counted level, or the key itself if it has no such slash. */
    private static String prefixOf(String key) {
        int end = 0;
        for (int level = 0; level < MAX_LEVELS && key.indexOf('/', end + 1) > 0; level++) {
            end = key.indexOf('/', end + 1);
        }
        String prefix = end == 0 ? key : key.substring(0, end + 1);
        return prefix.length() <= MAX_NAME_LENGTH ? prefix : prefix.substring(0, MAX_NAME_LENGTH - 3) + "...";
    }

    List<PrefixChanges> toRows() {
        List<Map.Entry<String, Counts>> largest = new ArrayList<>(prefixes.entrySet());
        // That new keys vanish is what everyone expects of a restore, so it decides no tie.
        largest.sort(Map.Entry.comparingByValue(Comparator.comparingLong((Counts counts) -> -counts.total())
                .thenComparingLong(counts -> counts.toRow(null).vanish())));
        int shown = largest.size() <= MAX_ROWS + 1 ? largest.size() : MAX_ROWS;
        List<PrefixChanges> rows = new ArrayList<>();
        for (Map.Entry<String, Counts> entry : largest.subList(0, shown)) {
            Counts counts = entry.getValue();
            rows.add(counts.toRow(counts.total() == 1 ? counts.firstKey : entry.getKey()));
        }
        Counts others = new Counts();
        Stream.concat(largest.stream().skip(shown).map(Map.Entry::getValue), Stream.of(untracked))
                .forEach(counts -> Arrays.setAll(others.byKind, kind -> others.byKind[kind] + counts.byKind[kind]));
        if (others.total() > 0) {
            rows.add(others.toRow(null));
        }
        return rows;
    }
}
