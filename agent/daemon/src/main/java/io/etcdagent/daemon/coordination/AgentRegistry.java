package io.etcdagent.daemon.coordination;

import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.AgentsView.AgentView;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Lists the members whose agent is alive. Each agent keeps its own entry in etcd under a lease. */
public final class AgentRegistry implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(AgentRegistry.class);
    private static final Duration TIME_TO_LIVE = Duration.ofSeconds(30);
    private static final Duration RENEW = Duration.ofSeconds(10);

    /** The pause between rounds while this agent does not know its member yet, usually right after its start. */
    private static final Duration LOOK_FOR_MEMBER = Duration.ofMillis(500);

    /**
     * The pause between rounds otherwise, and so the time until a replaced member is noticed. A new rollout waits
     * longer than this for missing agents.
     */
    private static final Duration LOOK_AT_MEMBER = Duration.ofSeconds(3);

    private final SharedState etcd;
    private final Keys keys;
    private final Duration callTime;
    private final Supplier<Optional<AgentView>> self;
    private final Time time;
    private final Loop loop;

    // Written by the loop's thread and, after that has ended, by the thread that calls close().
    private volatile Optional<LeaseId> lease = Optional.empty();
    private Optional<String> registered = Optional.empty();
    private Deadline renew;
    private String lastFailure = "";

    /**
     * Makes no call to etcd before {@link #start}.
     *
     * @param self this agent's entry; empty while it does not know its member
     */
    public AgentRegistry(
            SharedState etcd, Keys keys, Duration callTime, Supplier<Optional<AgentView>> self, Time time) {
        this.etcd = etcd;
        this.keys = keys;
        this.callTime = callTime;
        this.self = self;
        this.time = time;
        this.renew = time.after(Duration.ZERO);
        this.loop = new Loop("registry", this::keepRegistered, time);
    }

    public void start() {
        loop.start();
    }

    /** The agents that are alive or died less than half a minute ago. Skips entries of other versions. */
    public List<AgentView> agents() throws CoordinationException {
        List<KeyValue> found = CoordinationException.ask(
                "the agents' registry cannot be read", () -> etcd.list(keys.agents(), callTime));
        List<AgentView> agents = new ArrayList<>();
        for (KeyValue key : found) {
            try {
                agents.add(VersionedJson.read(key.value(), AgentView.class, key.key()));
            } catch (CoordinationException e) {
                log.debug("{}", e.getMessage());
            }
        }
        return agents;
    }

    /**
     * The lease of this agent's entry, for other keys that must disappear with the agent; empty while there is none.
     */
    public Optional<LeaseId> lease() {
        return lease;
    }

    /** How long ago the last round began. */
    public Duration silence() {
        return loop.silence();
    }

    private Duration keepRegistered() {
        Optional<AgentView> entry = self.get();
        if (entry.isEmpty()) {
            return LOOK_FOR_MEMBER;
        }
        if (registered.filter(member -> !member.equals(entry.get().memberId())).isPresent()) {
            leave();
        }
        if (lease.isEmpty() || renew.passed()) {
            register(entry.get());
        }
        return LOOK_AT_MEMBER;
    }

    private void register(AgentView entry) {
        try {
            if (lease.isEmpty() || !prolonged(lease.get())) {
                lease = Optional.of(
                        etcd.ask(callTime, (member, deadline) -> member.grantLease(TIME_TO_LIVE, deadline)));
            }
            LeaseId held = lease.get();
            String key = keys.agent(MemberId.parse(entry.memberId()));
            // Somebody may have deleted the entry. It is written only when necessary, because an etcd without space
            // refuses writes.
            if (etcd.get(key, callTime)
                    .filter(found -> found.lease() == held.value())
                    .isEmpty()) {
                etcd.commit(Transaction.begin().put(key, VersionedJson.write(entry), held), callTime);
            }
            registered = Optional.of(entry.memberId());
            renew = time.after(RENEW);
            lastFailure = "";
        } catch (EtcdException e) {
            if (!e.getMessage().equals(lastFailure)) {
                lastFailure = e.getMessage();
                log.info("not registered in etcd at the moment: {}", lastFailure);
            }
        }
    }

    private boolean prolonged(LeaseId held) throws EtcdException {
        try {
            etcd.ask(callTime, (member, deadline) -> member.keepAlive(held, deadline));
            return true;
        } catch (EtcdException e) {
            if (e.kind() == EtcdException.Kind.NOT_FOUND) {
                return false;
            }
            throw e;
        }
    }

    /** Stops the loop and removes the entry, so that the other agents know at once that this one is gone. */
    @Override
    public void close() {
        loop.close();
        leave();
    }

    private void leave() {
        if (lease.isEmpty()) {
            return;
        }
        LeaseId held = lease.get();
        lease = Optional.empty();
        registered = Optional.empty();
        try {
            etcd.ask(callTime, (member, deadline) -> {
                member.revokeLease(held, deadline);
                return held;
            });
        } catch (EtcdException e) {
            log.info("this agent's entry expires with its lease, within {} s", TIME_TO_LIVE.toSeconds());
        }
    }
}
