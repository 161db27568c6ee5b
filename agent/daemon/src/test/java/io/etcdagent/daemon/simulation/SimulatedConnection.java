package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.etcd.KeyPage;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.simulation.KeyStore.Refused;
import io.etcdagent.daemon.simulation.SimulatedEtcd.Node;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.UsersView;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/** What a process on one host sees of one member. Calls take time, and can get lost in both directions. */
final class SimulatedConnection implements EtcdConnection {

    private static final Duration FASTEST = Duration.ofNanos(200_000);

    /** Slower than most networks, so that an agent sends fewer requests while it waits for something. */
    private static final Duration SLOWEST = Duration.ofMillis(50);

    private static final Duration LOOK_AGAIN = Duration.ofMillis(100);

    /** What the member does, at a single moment, when it has received a request. */
    private interface Deed<T> {
        T make() throws Refused;
    }

    private final Node member;
    private final String host;
    private final SimulatedEtcd etcd;
    private final Scheduler scheduler;
    private final SimulatedTime process;

    /** The run of the member in which it last reported its cluster; -1 before. */
    private int heardIn = -1;

    SimulatedConnection(Node member, String host, SimulatedEtcd etcd, Scheduler scheduler, SimulatedTime process) {
        this.member = member;
        this.host = host;
        this.etcd = etcd;
        this.scheduler = scheduler;
        this.process = process;
    }

    // How a call goes.

    /**
     * One call under way. Once a request is sent, it arrives and is carried out, whatever happens to the process that
     * sent it: that may be frozen meanwhile, or gone.
     */
    private final class Request<T> {
        private final Object what;
        private final long end;
        private final BooleanSupplier ready;
        private final Deed<T> deed;
        private final boolean lost = etcd.losesCall();
        private Optional<T> answer = Optional.empty();
        private Optional<EtcdException> failure = Optional.empty();

        private Request(Object what, long end, BooleanSupplier ready, Deed<T> deed) {
            this.what = what;
            this.end = end;
            this.ready = ready;
            this.deed = deed;
        }

        private boolean isAnswered() {
            return answer.isPresent() || failure.isPresent();
        }

        private void send() {
            if (!lost || scheduler.random().nextBoolean()) {
                scheduler.after(way(), this::arrive);
            }
        }

        private void arrive() {
            if (etcd.linked(host, member.host())) {
                if (member.listens()) {
                    handle(member.run());
                } else {
                    failure = Optional.of(unreachable("connection refused; nothing listens there"));
                }
            }
        }

        /** Carries out the request as soon as the member can. */
        private void handle(int run) {
            if (member.run() != run) {
                failure = Optional.of(unreachable("it closed the connection: it stopped"));
            } else if (ready.getAsBoolean()) {
                Optional<T> done = Optional.empty();
                Optional<EtcdException> refusal = Optional.empty();
                try {
                    done = Optional.of(deed.make());
                } catch (Refused e) {
                    refusal = Optional.of(refused(e));
                }
                scheduler.note(
                        member.host(),
                        "answers:",
                        what,
                        refusal.<Object>map(EtcdException::getMessage).orElse(done));
                reply(run, done, refusal);
            } else if (scheduler.nanos() < end) {
                scheduler.after(LOOK_AGAIN, () -> handle(run));
            }
        }

        private void reply(int run, Optional<T> done, Optional<EtcdException> refusal) {
            scheduler.after(way(), () -> {
                if (member.run() != run) {
                    failure = Optional.of(unreachable("it closed the connection: it stopped"));
                } else if (!lost && etcd.linked(host, member.host())) {
                    answer = done;
                    failure = refusal;
                }
            });
        }

        private EtcdException unreachable(String why) {
            return new EtcdException(Kind.UNREACHABLE, endpoint() + ": \"" + what + "\" failed: " + why);
        }

        private EtcdException refused(Refused why) {
            String message = endpoint() + ": \"" + what + "\" was refused: " + why.getMessage();
            return new EtcdException(why.kind(), message, why);
        }
    }

    private Duration way() {
        return scheduler.between(FASTEST, SLOWEST);
    }

    /**
     * Makes a call.
     *
     * @param what describes the call; must not change later
     * @param ready whether the member can carry it out now; until then the client has to wait
     */
    private <T> T call(Object what, Duration deadline, BooleanSupplier ready, Deed<T> deed) throws EtcdException {
        // A process that has crashed sends nothing more, whatever its finally blocks try.
        scheduler.current();
        Request<T> request = new Request<>(what, scheduler.later(deadline), ready, deed);
        request.send();
        scheduler.waitUntil(request::isAnswered, deadline, "asks", member.host(), what);
        if (Thread.currentThread().isInterrupted()) {
            // As in gRPC: the call is cancelled, and the interrupt flag stays set.
            throw request.unreachable("interrupted");
        }
        // After it was frozen, a process finds both an answer and a deadline that has passed. It may see either first.
        boolean late = scheduler.nanos() >= request.end && scheduler.random().nextBoolean();
        if (!request.isAnswered() || late) {
            throw new EtcdException(
                    Kind.TIMEOUT, endpoint() + ": no answer to \"" + what + "\" within " + deadline.toMillis() + " ms");
        }
        if (request.failure.isPresent()) {
            throw request.failure.get();
        }
        return request.answer.orElseThrow();
    }

    private <T> T throughQuorum(Object what, Duration deadline, Deed<T> deed) throws EtcdException {
        return call(what, deadline, member::hasQuorum, deed);
    }

    // The calls.

    @Override
    public URI endpoint() {
        return member.endpoint();
    }

    @Override
    public MemberList members(Duration deadline) throws EtcdException {
        return call("list members", deadline, member::answers, etcd::members);
    }

    @Override
    public MemberStatus status(Duration deadline) throws EtcdException {
        return call("status", deadline, member::answers, () -> {
            heardIn = member.run();
            return etcd.status(member);
        });
    }

    @Override
    public Optional<ClusterId> cachedClusterId() {
        return heardIn == member.run() ? Optional.of(SimulatedEtcd.CLUSTER) : Optional.empty();
    }

    @Override
    public void linearizableRead(Duration deadline) throws EtcdException {
        revision(deadline);
    }

    @Override
    public List<Alarm> alarms(Duration deadline) throws EtcdException {
        return throughQuorum("list alarms", deadline, etcd::alarms);
    }

    @Override
    public void moveLeader(MemberId to, Duration deadline) throws EtcdException {
        throughQuorum("move leadership to " + to, deadline, () -> {
            etcd.moveLeader(member, to);
            return "done";
        });
    }

    @Override
    public long revision(Duration deadline) throws EtcdException {
        long read = throughQuorum(
                "ask for the revision", deadline, () -> etcd.keys().revision());
        etcd.noteRead(host, member, read);
        return read;
    }

    @Override
    public Optional<KeyValue> get(String key, Duration deadline) throws EtcdException {
        return throughQuorum("get " + key, deadline, () -> etcd.keys().get(key));
    }

    @Override
    public List<KeyValue> list(String prefix, Duration deadline) throws EtcdException {
        return throughQuorum(
                "list keys under " + prefix, deadline, () -> etcd.keys().list(prefix));
    }

    @Override
    public Transaction.Outcome commit(Transaction transaction, Duration deadline) throws EtcdException {
        return throughQuorum(transaction, deadline, () -> etcd.commit(transaction));
    }

    @Override
    public LeaseId grantLease(Duration timeToLive, Duration deadline) throws EtcdException {
        return throughQuorum("grant a lease", deadline, () -> new LeaseId(etcd.grant(timeToLive)));
    }

    @Override
    public Duration keepAlive(LeaseId lease, Duration deadline) throws EtcdException {
        return call("renew lease " + lease, deadline, member::hearsLeader, () -> etcd.keepAlive(lease.value()));
    }

    @Override
    public void revokeLease(LeaseId lease, Duration deadline) throws EtcdException {
        throughQuorum("revoke lease " + lease, deadline, () -> {
            etcd.expire(lease.value());
            return "done";
        });
    }

    @Override
    public Watch watch(String prefix, WatchListener listener) {
        SimulatedWatch watch = new SimulatedWatch(member, host, prefix, listener, etcd, scheduler);
        process.start("watch " + prefix, watch);
        return watch;
    }

    // Calls that restarts, rollouts and backups do not use.

    private static UnsupportedOperationException notSimulated() {
        return new UnsupportedOperationException("the simulated etcd does not know this call; see SimulatedConnection");
    }

    @Override
    public void disarm(Alarm alarm, Duration deadline) {
        throw notSimulated();
    }

    @Override
    public Member addMember(List<URI> peerUrls, boolean learner, Duration deadline) {
        throw notSimulated();
    }

    @Override
    public MemberList removeMember(MemberId id, Duration deadline) {
        throw notSimulated();
    }

    @Override
    public MemberList promoteMember(MemberId learner, Duration deadline) {
        throw notSimulated();
    }

    @Override
    public void defragment(Duration deadline) {
        throw notSimulated();
    }

    @Override
    public KvHash hashKv(long revision, Duration deadline) {
        throw notSimulated();
    }

    @Override
    public void compact(long revision, Duration deadline) {
        throw notSimulated();
    }

    @Override
    public void snapshot(SnapshotReceiver to, Duration deadline, Duration progress) {
        throw notSimulated();
    }

    @Override
    public Optional<KeyPage> page(PageRequest request, int mostBytes, Duration deadline, Consumer<Runnable> canceller) {
        throw notSimulated();
    }

    @Override
    public WatchStream changes(byte[] prefix, long fromRevision, Duration deadline) {
        throw notSimulated();
    }

    @Override
    public List<LeaseId> leases(Duration deadline) {
        throw notSimulated();
    }

    @Override
    public LeaseInfo lease(LeaseId lease, Duration deadline) {
        throw notSimulated();
    }

    @Override
    public UsersView users(Duration deadline) {
        throw notSimulated();
    }

    @Override
    public RolesView roles(Duration deadline) {
        throw notSimulated();
    }
}
