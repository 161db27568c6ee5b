package io.etcdagent.daemon.space;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides what the members' quotas mean for a NOSPACE alarm. All members have the same keys, but each has a quota of its
 * own, and one that is full stops the writes on all of them. Performs no I/O.
 *
 * @param local the local member's quota, for the case that the view lacks it
 */
public record MemberQuotas(ClusterView cluster, Quota local) {

    public static MemberQuotas of(ClusterView cluster) {
        return new MemberQuotas(cluster, Quota.UNKNOWN);
    }

    /** Returns the member's own quota, which may be unknown. */
    public Quota measured(Member member) {
        return cluster.quotas().getOrDefault(member.id(), cluster.isLocal(member) ? local : Quota.UNKNOWN);
    }

    /** Returns the quota that the data has to fit. */
    public Quota smallest() {
        return known().min(Quota.BY_ROOM).orElse(local);
    }

    /**
     * Returns the member's own quota, or else the smallest. That guess never discards anything that a known quota would
     * not, and the test write on the member checks it.
     */
    Quota expected(Member member) {
        return measured(member).orElse(smallest());
    }

    private Stream<Quota> known() {
        return cluster.allMembers().stream().map(this::measured).filter(Quota::isKnown);
    }

    /**
     * Returns the members that are full because of their setting, and not because the database has grown: another member's
     * quota has room for it, or it is far larger than their own quota would have let it become.
     */
    public List<Member> tooSmall() {
        return cluster.allMembers().stream()
                .filter(this::isTooSmall)
                .sorted(Comparator.comparing(Member::hostName))
                .toList();
    }

    private boolean isTooSmall(Member member) {
        Quota quota = measured(member);
        return cluster.status(member.id())
                .filter(status -> isFull(quota, status.dbSize()))
                .filter(status -> quota.isFarExceededBy(status.maxBytesInUse())
                        || known().anyMatch(other -> !isFull(other, status.dbSize())))
                .isPresent();
    }

    private static boolean isFull(Quota quota, long size) {
        return quota.lacksRoomAt(size) || quota.mayBeReachedBy(size);
    }

    /** Returns the setting for the members that are {@link #tooSmall}: that of the others, if it has room. */
    long sufficientBytes() {
        long size = cluster.maxDbSize();
        return known().max(Quota.BY_ROOM)
                .filter(largest -> !isFull(largest, size))
                .map(Quota::bytes)
                .orElse(2 * size);
    }

    /** Returns whether every file has room as it is, as after a quota was raised. */
    public boolean haveRoom() {
        return smallest().isKnown()
                && cluster.allMembers().stream()
                        .allMatch(member -> cluster.status(member.id())
                                .filter(status -> !isFull(expected(member), status.dbSize()))
                                .isPresent());
    }

    /** Returns the members that have raised NOSPACE. */
    List<Member> alarmed() {
        return cluster.alarms().stream()
                .filter(Alarm::isNoSpace)
                .flatMap(alarm -> cluster.find(alarm.member()).stream())
                .toList();
    }

    /** Returns a sentence about the alarm, unless it only means that the database has grown to its quota. */
    public Optional<String> explainAlarm() {
        if (!tooSmall().isEmpty()) {
            return Optional.of("Writes are refused (alarm NOSPACE), because " + describeTooSmall() + ".");
        }
        if (!haveRoom() || !alarmed().stream().map(this::measured).allMatch(Quota::isKnown)) {
            return Optional.empty();
        }
        String usage = smallest().limit().isPresent()
                ? "uses only " + Math.round(smallest().percentOf(cluster.maxDbSize())) + "% of its quota"
                : "has no quota";
        return Optional.of("Writes are refused by an old NOSPACE alarm: the database " + usage + ".");
    }

    /** Returns a clause that names the members that are {@link #tooSmall}, of which there must be one. */
    String describeTooSmall() {
        Map<Quota, List<String>> hosts = new TreeMap<>(Quota.BY_ROOM);
        cluster.allMembers().stream()
                .filter(member -> measured(member).isKnown())
                .sorted(Comparator.comparing(Member::hostName))
                .forEach(member -> hosts.computeIfAbsent(measured(member), quota -> new ArrayList<>())
                        .add(nameOf(member)));
        String values = hosts.size() == 1
                ? smallest().describe()
                : hosts.entrySet().stream()
                        .map(entry -> entry.getKey().describe() + " on " + Place.joinWords(entry.getValue()))
                        .collect(Collectors.joining(", but "));
        return "quota-backend-bytes on "
                + Place.joinWords(tooSmall().stream().map(MemberQuotas::nameOf).toList())
                + " is too small for the database of " + FileSize.format(cluster.maxDbSize()) + ": it is " + values;
    }

    static String nameOf(Member member) {
        return NextStep.sanitizeName(member.hostName());
    }
}
