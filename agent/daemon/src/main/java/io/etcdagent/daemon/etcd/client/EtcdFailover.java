package io.etcdagent.daemon.etcd.client;

import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.time.Deadline;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Tries a call on each member in order until it succeeds. The order is recomputed for each call, preferring members
 * that are not about to be stopped.
 *
 * <p>A call with an unknown outcome is retried on the next member. This is safe because every transaction is
 * conditional and therefore idempotent. As a consequence, a condition may fail because an earlier attempt succeeded;
 * callers must read the key to detect this case.
 */
public class EtcdFailover {

    /** A single attempt against one member. */
    public interface Call<T> {
        T apply(EtcdConnection member, Duration timeout) throws EtcdException;
    }

    /** Error messages that every member would return. These errors do not trigger a failover. */
    private static final List<String> CLUSTER_WIDE_ERRORS = List.of(
            "member ID already exist",
            "Peer URLs already exists",
            "too many learner members in cluster",
            "can only promote a learner member");

    private final Supplier<List<EtcdConnection>> orderedMembers;
    private final Duration perMemberTimeout;
    private final LongSupplier nanoClock;
    private final @Nullable Supplier<Optional<ClusterId>> cluster;

    /** Creates an instance that does not check the cluster ID of the members. */
    public EtcdFailover(
            Supplier<List<EtcdConnection>> orderedMembers, Duration perMemberTimeout, LongSupplier nanoClock) {
        this(orderedMembers, perMemberTimeout, nanoClock, null);
    }

    /**
     * Creates an instance that only uses members of the given cluster, so it never writes to another cluster that has
     * taken over a member's address.
     *
     * @param orderedMembers the members in order of preference
     * @param perMemberTimeout the timeout of each attempt
     * @param cluster the expected cluster ID; all calls fail while it is empty. If null, no ID is checked.
     */
    public EtcdFailover(
            Supplier<List<EtcdConnection>> orderedMembers,
            Duration perMemberTimeout,
            LongSupplier nanoClock,
            @Nullable Supplier<Optional<ClusterId>> cluster) {
        this.orderedMembers = orderedMembers;
        this.perMemberTimeout = perMemberTimeout;
        this.nanoClock = nanoClock;
        this.cluster = cluster;
    }

    /** Creates an instance with the same configuration as {@code source}. */
    protected EtcdFailover(EtcdFailover source) {
        this(source.orderedMembers, source.perMemberTimeout, source.nanoClock, source.cluster);
    }

    /** Returns the members in their current order of preference. */
    public final List<EtcdConnection> members() {
        return orderedMembers.get();
    }

    /**
     * Tries each member until one succeeds, one returns a cluster-wide error, or the timeout expires.
     *
     * @param totalTimeout the limit for all attempts together
     */
    public final <T> T call(Duration totalTimeout, Call<T> call) throws EtcdException {
        Deadline deadline = Deadline.after(totalTimeout, nanoClock);
        Optional<EtcdException> lastError = Optional.empty();
        for (EtcdConnection member : orderedMembers.get()) {
            if (deadline.isExpired()) {
                break;
            }
            try {
                if (cluster != null) {
                    requireSameCluster(cluster.get(), member, deadline.remainingAtMost(perMemberTimeout));
                }
                return call.apply(member, deadline.remainingAtMost(perMemberTimeout));
            } catch (EtcdException e) {
                if (isClusterWide(e)) {
                    throw e;
                }
                lastError = Optional.of(e);
            }
        }
        throw lastError.orElseGet(() -> new EtcdException(EtcdException.Kind.UNREACHABLE, "no etcd members available"));
    }

    /**
     * Returns whether every member would return the same error. This is not the case if a member is overloaded, corrupt
     * or partitioned.
     */
    private static boolean isClusterWide(EtcdException error) {
        return switch (error.kind()) {
            case PERMISSION_DENIED, NOT_FOUND, COMPACTED, NO_SPACE, TOO_LARGE -> true;
            case UNREACHABLE, TIMEOUT, NO_LEADER, DAMAGED -> false;
            case REFUSED -> CLUSTER_WIDE_ERRORS.stream().anyMatch(error.getMessage()::contains);
        };
    }

    /**
     * Throws unless the member belongs to the cluster. Usually makes no call, because the connection caches the cluster
     * ID.
     */
    private static void requireSameCluster(Optional<ClusterId> cluster, EtcdConnection member, Duration timeout)
            throws EtcdException {
        if (cluster.isEmpty()) {
            throw skipException(member, "the local cluster ID has not been determined yet");
        }
        Optional<ClusterId> cachedId = member.cachedClusterId();
        ClusterId actualId =
                cachedId.isPresent() ? cachedId.get() : member.status(timeout).clusterId();
        if (!actualId.equals(cluster.get())) {
            throw skipException(
                    member, "cluster ID mismatch: expected " + cluster.get().hex() + ", found " + actualId.hex());
        }
    }

    private static EtcdException skipException(EtcdConnection member, String reason) {
        return new EtcdException(EtcdException.Kind.REFUSED, reason + " (" + member.endpoint() + ")");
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
