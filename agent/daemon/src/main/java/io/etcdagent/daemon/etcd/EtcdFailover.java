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
        T at(EtcdConnection member, Duration deadline) throws EtcdException;
    }

    /** Throws if a member must not be asked, or if it is not known whether it may. */
    private interface Check {
        void allow(EtcdConnection member, Duration deadline) throws EtcdException;
    }

    /** Refusals that are about the cluster, so that every member would give them (api/v3rpc/rpctypes/error.go). */
    private static final List<String> CLUSTER_SAYS = List.of(
            "member ID already exist",
            "Peer URLs already exists",
            "too many learner members in cluster",
            "can only promote a learner member");

    private final Supplier<List<EtcdConnection>> order;
    private final Duration perMember;
    private final LongSupplier nanoClock;
    private final Check check;

    /** Asks every member in the order, whatever cluster it belongs to. */
    public EtcdFailover(Supplier<List<EtcdConnection>> order, Duration perMember, LongSupplier nanoClock) {
        this(order, perMember, nanoClock, (member, deadline) -> {});
    }

    /**
     * Asks members of one cluster only. No other cluster is written to, even if its etcd now serves an address at which
     * one of our members was seen a moment ago.
     *
     * @param order the members to ask, first choice first
     * @param perMember how long one member may take before the next is asked
     * @param cluster the cluster; nobody is asked while it is not known
     */
    public EtcdFailover(
            Supplier<List<EtcdConnection>> order,
            Duration perMember,
            LongSupplier nanoClock,
            Supplier<Optional<ClusterId>> cluster) {
        this(order, perMember, nanoClock, (member, deadline) -> requireMemberOf(cluster.get(), member, deadline));
    }

    private EtcdFailover(
            Supplier<List<EtcdConnection>> order, Duration perMember, LongSupplier nanoClock, Check check) {
        this.order = order;
        this.perMember = perMember;
        this.nanoClock = nanoClock;
        this.check = check;
    }

    /** Asks the same members as another instance. */
    protected EtcdFailover(EtcdFailover same) {
        this(same.order, same.perMember, same.nanoClock, same.check);
    }

    /** The members in the order in which they would be asked now. */
    public final List<EtcdConnection> members() {
        return order.get();
    }

    /**
     * Asks one member after another until one gives an answer for the cluster, or the time is up.
     *
     * @param total for all attempts together
     */
    public final <T> T ask(Duration total, Call<T> call) throws EtcdException {
        Deadline deadline = Deadline.after(total, nanoClock);
        Optional<EtcdException> last = Optional.empty();
        for (EtcdConnection member : order.get()) {
            if (deadline.isExpired()) {
                break;
            }
            try {
                check.allow(member, deadline.remainingAtMost(perMember));
                return call.at(member, deadline.remainingAtMost(perMember));
            } catch (EtcdException e) {
                if (isAnswerOfTheCluster(e)) {
                    throw e;
                }
                last = Optional.of(e);
            }
        }
        throw last.orElseGet(
                () -> new EtcdException(EtcdException.Kind.UNREACHABLE, "no member of the cluster is known"));
    }

    /**
     * Whether every other member would give the same answer. That is not so if this member is overloaded, damaged or
     * cut off.
     */
    private static boolean isAnswerOfTheCluster(EtcdException failure) {
        return switch (failure.kind()) {
            case PERMISSION_DENIED, NOT_FOUND, COMPACTED, NO_SPACE -> true;
            case UNREACHABLE, TIMEOUT -> false;
            case REFUSED -> CLUSTER_SAYS.stream().anyMatch(failure.getMessage()::contains);
        };
    }

    /**
     * Throws unless the member belongs to that cluster. This is cheap, because the connection usually knows its
     * cluster.
     */
    private static void requireMemberOf(Optional<ClusterId> cluster, EtcdConnection member, Duration deadline)
            throws EtcdException {
        if (cluster.isEmpty()) {
            throw notAsked(member, "this agent does not know yet which cluster it belongs to");
        }
        Optional<ClusterId> heard = member.knownClusterId();
        ClusterId found =
                heard.isPresent() ? heard.get() : member.status(deadline).clusterId();
        if (!found.equals(cluster.get())) {
            throw notAsked(
                    member,
                    "it belongs to cluster " + found.hex() + ", and this agent to cluster "
                            + cluster.get().hex());
        }
    }

    private static EtcdException notAsked(EtcdConnection member, String why) {
        return new EtcdException(EtcdException.Kind.REFUSED, member.endpoint() + " is not asked: " + why);
    }

    public Optional<KeyValue> get(String key, Duration total) throws EtcdException {
        return ask(total, (member, deadline) -> member.get(key, deadline));
    }

    public List<KeyValue> list(String prefix, Duration total) throws EtcdException {
        return ask(total, (member, deadline) -> member.list(prefix, deadline));
    }

    public final Transaction.Outcome commit(Transaction transaction, Duration total) throws EtcdException {
        return ask(total, (member, deadline) -> member.commit(transaction, deadline));
    }
}
