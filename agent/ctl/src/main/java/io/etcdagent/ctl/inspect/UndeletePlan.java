package io.etcdagent.ctl.inspect;

import com.google.protobuf.ByteString;
import io.avaje.jsonb.Json;
import io.etcdagent.ctl.inspect.DeletedKeys.MissingKey;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.UndeleteResult;
import io.etcdagent.protocol.text.Color;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * What {@code undelete} is going to create, and the output of its {@code -o json}.
 *
 * @param bytes the size of the names and values
 * @param leased how many keys are left out because they had a lease
 * @param own how many are left out because they are the agents' own
 * @param compacted how many are left out because their values are compacted
 * @param createdLater how many are left out because they were created after the revision
 * @param deletedEarlier the keys that are left out because they were already deleted at the revision, if any
 * @param rewritten how many exist, but were written after the value that would have been taken
 * @param firstRewritten the base64-encoded first of those
 * @param result null unless the agent was asked to create the keys
 */
@Json
public record UndeletePlan(
        long keys,
        long bytes,
        List<Deletion> deletions,
        long leased,
        long own,
        long compacted,
        long createdLater,
        @Nullable EarlierDeletions deletedEarlier,
        long rewritten,
        @Nullable String firstRewritten,
        @Nullable UndeleteResult result) {

    /** With more revisions than this, only those with a fifth of the keys keep a row of their own. */
    private static final int MAX_ROWS = 10;

    private static final String ROW_FORMAT = "%23s  %7s  %s";

    /**
     * The keys that were deleted in a range of revisions. Both are 0 for the keys of a file that lacks their deletion.
     *
     * @param firstKey base64-encoded
     */
    @Json
    public record Deletion(long fromRevision, long toRevision, long keys, String firstKey) {}

    @Json
    public record EarlierDeletions(long fromRevision, long toRevision, long keys) {}

    /** Returns the plan for the keys that a search has found, without those for which {@code isOwn} holds. */
    static UndeletePlan of(DeletedKeys search, Predicate<ByteString> isOwn) {
        List<MissingKey> keys =
                search.found().stream().filter(key -> !isOwn.test(key.name())).toList();
        long leased = search.leased().stream().filter(isOwn.negate()).count();
        List<ByteString> rewritten =
                search.rewritten().stream().filter(isOwn.negate()).toList();
        LongSummaryStatistics earlier = search.earlierDeletions();
        return new UndeletePlan(
                keys.size(),
                keys.stream().mapToLong(MissingKey::bytes).sum(),
                group(keys),
                leased,
                search.found().size() - keys.size() + search.leased().size() - leased,
                search.compacted(),
                search.createdLater(),
                earlier.getCount() == 0
                        ? null
                        : new EarlierDeletions(earlier.getMin(), earlier.getMax(), earlier.getCount()),
                rewritten.size(),
                rewritten.isEmpty() ? null : encodeFirst(rewritten),
                null);
    }

    private static List<Deletion> group(List<MissingKey> keys) {
        Map<Long, List<ByteString>> byRevision = keys.stream()
                .collect(Collectors.groupingBy(
                        MissingKey::deletedAt,
                        TreeMap::new,
                        Collectors.mapping(MissingKey::name, Collectors.toList())));
        List<Deletion> rows = new ArrayList<>();
        boolean isLastRowOpen = false;
        for (Map.Entry<Long, List<ByteString>> entry : byRevision.entrySet()) {
            long revision = entry.getKey();
            int count = entry.getValue().size();
            boolean standsAlone = byRevision.size() <= MAX_ROWS || revision == 0 || count >= keys.size() / 5.0;
            if (isLastRowOpen && !standsAlone) {
                Deletion last = rows.remove(rows.size() - 1);
                rows.add(new Deletion(last.fromRevision(), revision, last.keys() + count, last.firstKey()));
            } else {
                rows.add(new Deletion(revision, revision, count, encodeFirst(entry.getValue())));
            }
            isLastRowOpen = !standsAlone;
        }
        return rows;
    }

    UndeletePlan withResult(UndeleteResult newResult) {
        return new UndeletePlan(
                keys,
                bytes,
                deletions,
                leased,
                own,
                compacted,
                createdLater,
                deletedEarlier,
                rewritten,
                firstRewritten,
                newResult);
    }

    static String countKeys(long count) {
        return count + (count == 1 ? " key" : " keys");
    }

    String summarize() {
        return countKeys(keys) + " (" + FileSize.format(bytes) + ") can be brought back:";
    }

    List<String> formatTable() {
        List<String> lines = new ArrayList<>();
        lines.add(Color.BOLD.apply(ROW_FORMAT.formatted("DELETED AT REVISION", "KEYS", "FIRST KEY")));
        for (Deletion row : deletions) {
            String revisions = formatRange(row.fromRevision(), row.toRevision());
            lines.add(ROW_FORMAT.formatted(
                    row.toRevision() == 0 ? "later than the file" : revisions,
                    row.keys(),
                    KeyPrinter.formatKey(row.firstKey())));
        }
        return lines;
    }

    List<String> describeOmissions() {
        List<String> lines = new ArrayList<>();
        if (leased > 0) {
            lines.add("Left out: " + countKeys(leased) + " with a lease, which would never expire again.");
        }
        if (own > 0) {
            lines.add("Left out: " + countKeys(own) + " of etcd-agent itself.");
        }
        if (compacted > 0) {
            lines.add("Left out: " + countKeys(compacted) + " whose value a compaction has discarded.");
        }
        if (createdLater > 0) {
            lines.add(
                    "Left out: " + countKeys(createdLater) + " created after that revision. A later --rev takes them.");
        }
        if (deletedEarlier != null) {
            lines.add("Left out: " + countKeys(deletedEarlier.keys()) + " deleted earlier, at revision "
                    + formatRange(deletedEarlier.fromRevision(), deletedEarlier.toRevision()) + ".");
        }
        if (firstRewritten != null) {
            lines.add("Not reset: " + countKeys(rewritten) + " written since then, such as "
                    + KeyPrinter.formatKey(firstRewritten));
        }
        return lines;
    }

    private static String formatRange(long from, long to) {
        return from == to ? Long.toString(from) : from + " to " + to;
    }

    private static String encodeFirst(List<ByteString> names) {
        return Base64.getEncoder()
                .encodeToString(Collections.min(names, ByteString.unsignedLexicographicalComparator())
                        .toByteArray());
    }
}
