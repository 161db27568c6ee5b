package io.etcdagent.daemon.etcd;

import io.etcdagent.daemon.time.Deadline;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Reads and writes the cluster's keys through any member that answers. Each call decides anew in which order it tries
 * the members; those that will not be stopped come first.
 *
 * <p>A call that may or may not have had an effect is repeated at the next member. That is safe, because every
 * transaction made here has a condition, so that a second attempt changes nothing more. But it also means that a
 * condition can fail because an earlier attempt succeeded. Callers find out by reading.
 */
public class EtcdFailover {

    /** One call, at one member. */
    public interface Call<T> {
        T apply(EtcdConnection member, Duration timeout) throws EtcdException;
    }

    /** Throws if a member must not be asked, or if it is not known whether it may. */
    private interface MemberCheck {
        void verify(EtcdConnection member, Duration timeout) throws EtcdException;
    }

    /** Refusals that are about the cluster, so that every member would give them (api/v3rpc/rpctypes/error.go). */
    private static final List<String> CLUSTER_WIDE_ERRORS = List.of(
            "member ID already exist",
            "Peer URLs already exists",
            "too many learner members in cluster",
            "can only promote a learner member");

    private final Supplier<List<EtcdConnection>> orderedMembers;
    private final Duration perMemberTimeout;
    private final LongSupplier nanoClock;
    private final MemberCheck memberCheck;

    /** Asks every member in the order, whatever cluster it belongs to. */
    public EtcdFailover(
            Supplier<List<EtcdConnection>> orderedMembers, Duration perMemberTimeout, LongSupplier nanoClock) {
        this(orderedMembers, perMemberTimeout, nanoClock, (member, timeout) -> {});
    }

    /**
     * Asks members of one cluster only. No other cluster is written to, even if its etcd now serves an address at which
     * one of our members was seen a moment ago.
     *
     * @param orderedMembers the members to ask, first choice first
     * @param perMemberTimeout how long one member may take before the next is asked
     * @param cluster the cluster; nobody is asked while it is not known
     */
    public EtcdFailover(
            Supplier<List<EtcdConnection>> orderedMembers,
            Duration perMemberTimeout,
            LongSupplier nanoClock,
            Supplier<Optional<ClusterId>> cluster) {
        this(
                orderedMembers,
                perMemberTimeout,
                nanoClock,
                (member, timeout) -> requireSameCluster(cluster.get(), member, timeout));
    }

    private EtcdFailover(
            Supplier<List<EtcdConnection>> orderedMembers,
            Duration perMemberTimeout,
            LongSupplier nanoClock,
            MemberCheck memberCheck) {
        this.orderedMembers = orderedMembers;
        this.perMemberTimeout = perMemberTimeout;
        this.nanoClock = nanoClock;
        this.memberCheck = memberCheck;
    }

    /** Asks the same members as another instance. */
    protected EtcdFailover(EtcdFailover source) {
        this(source.orderedMembers, source.perMemberTimeout, source.nanoClock, source.memberCheck);
    }

    /** The members in the order in which they would be asked now. */
    public final List<EtcdConnection> members() {
        return orderedMembers.get();
    }

    /**
     * Asks one member after another until one gives an answer for the cluster, or the time is up.
     *
     * @param totalTimeout for all attempts together
     */
    public final <T> T call(Duration totalTimeout, Call<T> call) throws EtcdException {
        Deadline deadline = Deadline.after(totalTimeout, nanoClock);
        Optional<EtcdException> lastError = Optional.empty();
        for (EtcdConnection member : orderedMembers.get()) {
            if (deadline.isExpired()) {
                break;
            }
            try {
                memberCheck.verify(member, deadline.remainingAtMost(perMemberTimeout));
                return call.apply(member, deadline.remainingAtMost(perMemberTimeout));
            } catch (EtcdException e) {
                if (isClusterWide(e)) {
                    throw e;
                }
                lastError = Optional.of(e);
            }
        }
        throw lastError.orElseGet(
                () -> new EtcdException(EtcdException.Kind.UNREACHABLE, "no member of the cluster is known"));
    }

    /**
     * Whether every other member would give the same answer. That is not so if this member is overloaded, damaged or
     * cut off.
     */
    private static boolean isClusterWide(EtcdException error) {
        return switch (error.kind()) {
            case PERMISSION_DENIED, NOT_FOUND, COMPACTED, NO_SPACE -> true;
            case UNREACHABLE, TIMEOUT -> false;
            case REFUSED -> CLUSTER_WIDE_ERRORS.stream().anyMatch(error.getMessage()::contains);
        };
    }

    /**
     * Throws unless the member belongs to that cluster. This is cheap, because the connection usually knows its
     * cluster.
     */
    private static void requireSameCluster(Optional<ClusterId> cluster, EtcdConnection member, Duration timeout)
            throws EtcdException {
        if (cluster.isEmpty()) {
            throw skipped(member, "this agent does not know yet which cluster it belongs to");
        }
        Optional<ClusterId> cachedId = member.cachedClusterId();
        ClusterId actualId =
                cachedId.isPresent() ? cachedId.get() : member.status(timeout).clusterId();
        if (!actualId.equals(cluster.get())) {
            throw skipped(
                    member,
                    "it belongs to cluster " + actualId.hex() + ", and this agent to cluster "
                            + cluster.get().hex());
        }
    }

    private static EtcdException skipped(EtcdConnection member, String reason) {
        return new EtcdException(EtcdException.Kind.REFUSED, member.endpoint() + " is not asked: " + reason);
    }

    public Optional<KeyValue> get(String key, Duration totalTimeout) throws EtcdException {
        return call(totalTimeout, (member, timeout) -> member.get(key, timeout));
    }

    public List<KeyValue> list(String prefix, Duration totalTimeout) throws EtcdException {
        return call(totalTimeout, (member, timeout) -> member.list(prefix, timeout));
    }

    public final Transaction.Outcome commit(Transaction transaction, Duration totalTimeout) throws EtcdException {
        return call(totalTimeout, (member, timeout) -> member.commit(transaction, timeout));
    }
}
