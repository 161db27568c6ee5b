package io.etcdagent.daemon.cluster.history;

import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Compares the members' revisions over consecutive health checks. Performs no I/O, and is not thread-safe.
 *
 * <p>A Raft entry raises the revision by one or not at all. A member that has applied {@code n} entries more than
 * another must therefore be ahead by 0 to {@code n} revisions, however far it lags or leads. A single violation means
 * little, because etcd reads the two numbers of a status one after the other.
 */
final class RevisionHistory {

    /** How many samples must agree, without one that contradicts them. */
    private static final int MIN_SAMPLES = 3;

    record Pair(MemberId first, MemberId second) {}

    /**
     * Equal samples of a pair.
     *
     * @param sign of the first member's excess of revisions; 0 if they had the same index and revision
     */
    private record Streak(int sign, int length) {}

    private final Map<Pair, Streak> streaks = new HashMap<>();
    private List<MemberStatus> previous = List.of();

    /** Records the statuses of members that follow the same leader, in the order of the member list. */
    void add(List<MemberStatus> statuses) {
        Map<Pair, Streak> updated = new HashMap<>();
        for (int i = 0; i < statuses.size(); i++) {
            MemberStatus first = statuses.get(i);
            for (MemberStatus second : statuses.subList(i + 1, statuses.size())) {
                Pair pair = new Pair(first.memberId(), second.memberId());
                updated.put(pair, extend(streaks.getOrDefault(pair, new Streak(0, 0)), first, second));
            }
        }
        streaks.clear();
        streaks.putAll(updated);
        previous = statuses;
    }

    private Streak extend(Streak streak, MemberStatus first, MemberStatus second) {
        long entries = first.raftAppliedIndex() - second.raftAppliedIndex();
        long revisions = first.revision() - second.revision();
        int sign = revisions > Math.max(0, entries) ? 1 : revisions < Math.min(0, entries) ? -1 : 0;
        if (sign == 0 && entries != 0) {
            // A difference may hide in the entries between them.
            return streak;
        }
        int weight = isAtRest(first, previous) && isAtRest(second, previous) ? MIN_SAMPLES : 1;
        return new Streak(sign, Math.min(MIN_SAMPLES, weight + (sign == streak.sign() ? streak.length() : 0)));
    }

    /** Returns whether the member has applied nothing since an earlier status, which makes its two numbers exact. */
    private static boolean isAtRest(MemberStatus status, List<MemberStatus> earlier) {
        return earlier.stream()
                .anyMatch(before -> before.memberId().equals(status.memberId())
                        && before.raftAppliedIndex() == status.raftAppliedIndex()
                        && before.revision() == status.revision());
    }

    /** Returns for each pair with enough samples whether its revisions differ. */
    Map<Pair, Boolean> differences() {
        Map<Pair, Boolean> differences = new HashMap<>();
        streaks.forEach((pair, streak) -> {
            if (streak.length() >= MIN_SAMPLES) {
                differences.put(pair, streak.sign() != 0);
            }
        });
        return differences;
    }

    void clear() {
        streaks.clear();
    }
}
