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
    private static final Duration LEASE_TTL = Duration.ofSeconds(30);
    private static final Duration RENEW_INTERVAL = Duration.ofSeconds(10);

    /** The pause between rounds while this agent does not know its member yet, usually right after its start. */
    private static final Duration STARTUP_POLL_INTERVAL = Duration.ofMillis(500);

    /**
     * The pause between rounds otherwise, and so the time until a replaced member is noticed. A new rollout waits
     * longer than this for missing agents.
     */
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(3);

    private final SharedState etcd;
    private final Keys keys;
    private final Duration callTimeout;
    private final Supplier<Optional<AgentView>> localEntry;
    private final Time time;
    private final Loop loop;

    // Written by the loop's thread and, after that has ended, by the thread that calls close().
    private volatile Optional<LeaseId> lease = Optional.empty();
    private Optional<String> registeredMemberId = Optional.empty();
    private Deadline nextRenewal;
    private String lastFailure = "";

    /**
     * Makes no call to etcd before {@link #start}.
     *
     * @param localEntry this agent's entry; empty while it does not know its member
     */
    public AgentRegistry(
            SharedState etcd, Keys keys, Duration callTimeout, Supplier<Optional<AgentView>> localEntry, Time time) {
        this.etcd = etcd;
        this.keys = keys;
        this.callTimeout = callTimeout;
        this.localEntry = localEntry;
        this.time = time;
        this.nextRenewal = time.after(Duration.ZERO);
        this.loop = new Loop("registry", this::keepRegistered, time);
    }

    public void start() {
        loop.start();
    }

    /** The agents that are alive or died less than half a minute ago. Skips entries of other versions. */
    public List<AgentView> agents() throws CoordinationException {
        List<KeyValue> entries = CoordinationException.call(
                "the agents' registry cannot be read", () -> etcd.list(keys.agents(), callTimeout));
        List<AgentView> agents = new ArrayList<>();
        for (KeyValue entry : entries) {
            try {
                agents.add(VersionedJson.read(entry.value(), AgentView.class, entry.key()));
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
    public Duration timeSinceProgress() {
        return loop.timeSinceProgress();
    }

    private Duration keepRegistered() {
        Optional<AgentView> entry = localEntry.get();
        if (entry.isEmpty()) {
            return STARTUP_POLL_INTERVAL;
        }
        if (registeredMemberId
                .filter(member -> !member.equals(entry.get().memberId()))
                .isPresent()) {
            unregister();
        }
        if (lease.isEmpty() || nextRenewal.isExpired()) {
            register(entry.get());
        }
        return POLL_INTERVAL;
    }

    private void register(AgentView entry) {
        try {
            if (lease.isEmpty() || !renewLease(lease.get())) {
                lease = Optional.of(etcd.call(callTimeout, (member, timeout) -> member.grantLease(LEASE_TTL, timeout)));
            }
            LeaseId leaseId = lease.get();
            String key = keys.agent(MemberId.parse(entry.memberId()));
            // Somebody may have deleted the entry. It is written only when necessary, because an etcd without space
            // refuses writes.
            if (etcd.get(key, callTimeout)
                    .filter(existing -> existing.lease() == leaseId.value())
                    .isEmpty()) {
                etcd.commit(Transaction.begin().put(key, VersionedJson.write(entry), leaseId), callTimeout);
            }
            registeredMemberId = Optional.of(entry.memberId());
            nextRenewal = time.after(RENEW_INTERVAL);
            lastFailure = "";
        } catch (EtcdException e) {
            if (!e.getMessage().equals(lastFailure)) {
                lastFailure = e.getMessage();
                log.info("not registered in etcd at the moment: {}", lastFailure);
            }
        }
    }

    private boolean renewLease(LeaseId leaseId) throws EtcdException {
        try {
            etcd.call(callTimeout, (member, timeout) -> member.keepAlive(leaseId, timeout));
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
        unregister();
    }

    private void unregister() {
        if (lease.isEmpty()) {
            return;
        }
        LeaseId leaseId = lease.get();
        lease = Optional.empty();
        registeredMemberId = Optional.empty();
        try {
            etcd.call(callTimeout, (member, timeout) -> {
                member.revokeLease(leaseId, timeout);
                return leaseId;
            });
        } catch (EtcdException e) {
            log.info("this agent's entry expires with its lease, within {} s", LEASE_TTL.toSeconds());
        }
    }
}
