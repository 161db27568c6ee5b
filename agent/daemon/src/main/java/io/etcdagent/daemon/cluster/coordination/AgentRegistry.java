package io.etcdagent.daemon.cluster.coordination;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.DedupLogger;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.AgentView;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The registry of live agents. Each agent maintains its own entry in etcd under a lease. */
public final class AgentRegistry implements AutoCloseable {

    /** The format of an agent's entry. It is lenient, because the registry must show the agents of all versions. */
    public static final ValueFormat<AgentView> FORMAT =
            ValueFormat.lenient(StoredFormat.REGISTRATION, AgentView.class, (agent, name) -> {
                require("memberId", FieldRules.isHexId(name) && agent.memberId().equals(name));
                require("memberName", FieldRules.isLine(agent.memberName()));
                require("host", FieldRules.isLine(agent.host()));
                require("agentVersion", FieldRules.isLine(agent.agentVersion()));
                require("since", FieldRules.isLine(agent.since()));

                Map<String, String> settings = agent.settings();
                require(
                        "settings",
                        settings.size() <= 32
                                && settings.keySet().stream().allMatch(FieldRules::isId)
                                && settings.values().stream()
                                        .allMatch(value -> value != null && FieldRules.isId(value)));
                List<String> warnings = Objects.requireNonNullElse(agent.warnings(), List.of());
                require(
                        "warnings",
                        warnings.size() <= 64 && warnings.stream().allMatch(id -> id != null && FieldRules.isId(id)));
            });

    private static final Logger log = LoggerFactory.getLogger(AgentRegistry.class);
    private static final Duration LEASE_TTL = Duration.ofSeconds(30);
    private static final Duration RENEW_INTERVAL = Duration.ofSeconds(10);

    /** The poll interval while the local member is unknown, which is usually only at startup. */
    private static final Duration STARTUP_POLL_INTERVAL = Duration.ofMillis(500);

    /**
     * How often to check whether the local member was replaced. Must be shorter than the rollout
     * planner's timeout for agent registration.
     */
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(3);

    private final SharedState etcd;
    private final Keys keys;
    private final Duration callTimeout;
    private final Supplier<Optional<AgentView>> localEntry;
    private final Time time;
    private final Loop loop;
    private final DedupLogger errorLog = new DedupLogger(log);

    // Written by the loop thread and, once that thread has stopped, by the thread that calls close().
    private volatile @Nullable LeaseId lease;
    private @Nullable AgentView registeredEntry;
    private Deadline nextRenewal;

    private volatile Deadline leaseWantedUntil;

    /**
     * Creates a registry.
     *
     * @param localEntry supplies this agent's entry, or empty while the local member is unknown
     */
    public AgentRegistry(
            SharedState etcd, Keys keys, Duration callTimeout, Supplier<Optional<AgentView>> localEntry, Time time) {
        this.etcd = etcd;
        this.keys = keys;
        this.callTimeout = callTimeout;
        this.localEntry = localEntry;
        this.time = time;
        this.nextRenewal = time.after(Duration.ZERO);
        this.leaseWantedUntil = nextRenewal;
        this.loop = new Loop("registry", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    /** Writes this agent's entry now if it has changed. */
    public void flush(Duration timeout) throws InterruptedException {
        loop.runAndWait(timeout);
    }

    /** Returns the agents whose lease has not expired. Entries in an unsupported format are skipped. */
    public List<AgentView> agents() throws CoordinationException {
        List<KeyValue> entries = CoordinationException.wrap(
                "Cannot read the agent registry", () -> etcd.list(keys.agents(), callTimeout));
        return entries.stream().map(FORMAT::tryRead).flatMap(Optional::stream).toList();
    }

    /** Returns the lease of this agent's entry, if registered. Other keys can use it to expire with the agent. */
    public Optional<LeaseId> lease() {
        return Optional.ofNullable(lease);
    }

    /** Like {@link #lease}, but has the agent hold a lease for a while even if its member is not listed. */
    public Optional<LeaseId> requestLease() {
        leaseWantedUntil = time.after(LEASE_TTL);
        return lease();
    }

    /** Returns the time since the last poll started. */
    public Duration timeSinceProgress() {
        return loop.timeSinceProgress();
    }

    private Duration poll() {
        Optional<AgentView> entry = localEntry.get();
        if (entry.isEmpty()) {
            holdLeaseIfWanted();
            return STARTUP_POLL_INTERVAL;
        }
        if (registeredEntry != null
                && !registeredEntry.memberId().equals(entry.get().memberId())) {
            unregister();
        }
        if (lease == null || nextRenewal.isExpired() || !entry.get().equals(registeredEntry)) {
            register(entry.get());
        }
        return POLL_INTERVAL;
    }

    private void holdLeaseIfWanted() {
        if (leaseWantedUntil.isExpired()) {
            return;
        }
        if (registeredEntry != null) {
            unregister();
        }
        if (lease == null || nextRenewal.isExpired()) {
            try {
                renewOrGrantLease();
                nextRenewal = time.after(RENEW_INTERVAL);
            } catch (EtcdException e) {
                errorLog.info("Cannot get a lease from etcd: {}", e.getMessage());
            }
        }
    }

    private LeaseId renewOrGrantLease() throws EtcdException {
        LeaseId leaseId = lease;
        if (leaseId == null || !renewLease(leaseId)) {
            leaseId = etcd.call(callTimeout, (member, timeout) -> member.grantLease(LEASE_TTL, timeout));
            lease = leaseId;
        }
        return leaseId;
    }

    private void register(AgentView entry) {
        try {
            LeaseId leaseId = renewOrGrantLease();
            String key = keys.agent(MemberId.parse(entry.memberId()));
            // The entry may have been deleted. Write it only if necessary, because etcd rejects puts during a NOSPACE
            // alarm.
            Optional<KeyValue> existing = etcd.get(key, callTimeout);
            String value = VersionedJson.write(StoredFormat.REGISTRATION, entry);
            if (existing.isEmpty()
                    || existing.get().lease() != leaseId.value()
                    || !existing.get().value().equals(value)) {
                etcd.commit(Transaction.begin().put(key, value, leaseId), callTimeout);
            }
            registeredEntry = entry;
            nextRenewal = time.after(RENEW_INTERVAL);
            errorLog.reset();
        } catch (EtcdException e) {
            errorLog.info("Cannot register the agent in etcd: {}", e.getMessage());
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

    /** Stops the loop and removes the entry, so that the other agents do not have to wait for the lease to expire. */
    @Override
    public void close() {
        loop.close();
        unregister();
    }

    private void unregister() {
        LeaseId leaseId = lease;
        if (leaseId == null) {
            return;
        }
        lease = null;
        registeredEntry = null;
        try {
            etcd.call(callTimeout, (member, timeout) -> {
                member.revokeLease(leaseId, timeout);
                return leaseId;
            });
        } catch (EtcdException e) {
            log.info("Cannot unregister the agent. Its entry will expire within {} s", LEASE_TTL.toSeconds());
        }
    }
}
