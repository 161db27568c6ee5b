package io.etcdagent.daemon.fault;

import io.etcdagent.daemon.FaultInjectingAgent;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.AgentProgram;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * A three-member cluster whose agents support fault injection and connect through links that tests can cut. Cluster
 * state is always read from etcd directly, never through an agent.
 */
final class FaultCluster implements AutoCloseable {

    static final Duration TIMEOUT = Duration.ofMinutes(1);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(3);

    private final TestConnections connections = TestConnections.plain();
    private final TestAgents agents;
    private final EtcdFailover etcd;

    FaultCluster() {
        // Use a long health interval to save CPU. Operations request their own health checks anyway.
        AgentProgram program =
                new AgentProgram(FaultInjectingAgent.class.getName(), Map.of("ETCD_AGENT_HEALTH_INTERVAL", "5"));
        agents = TestAgents.start(AgentsSetup.of(3).withLinks().withProgram(program));
        etcd = new EtcdFailover(
                () -> agents.all().stream().map(this::member).toList(), ATTEMPT_TIMEOUT, System::nanoTime);
    }

    TestAgents agents() {
        return agents;
    }

    List<TestAgent> all() {
        return agents.all();
    }

    List<URI> endpoints() {
        return all().stream().map(TestAgent::endpoint).toList();
    }

    private EtcdConnection member(TestAgent agent) {
        return connections.get(agent.endpoint());
    }

    void moveLeader(TestAgent from, TestAgent to) throws EtcdException {
        member(from).moveLeader(member(to).status(CALL_TIMEOUT).memberId(), CALL_TIMEOUT);
    }

    boolean hasDisruptionRecord() throws EtcdException {
        return etcd.get("/etcd-agent/disruption", CALL_TIMEOUT).isPresent();
    }

    /** Returns the keys of the lock holder and all waiters. */
    private List<KeyValue> lockQueue() throws EtcdException {
        return etcd.list("/etcd-agent/lock/restart/", CALL_TIMEOUT);
    }

    /** Returns whether an agent holds or waits for the restart lock. */
    boolean isInLockQueue(TestAgent agent) throws EtcdException {
        return lockQueue().stream().anyMatch(lockKey -> isOwnedBy(agent, lockKey));
    }

    private static boolean isOwnedBy(TestAgent agent, KeyValue lockKey) {
        return lockKey.value().contains('"' + agent.name() + '"');
    }

    /** Revokes an agent's lock lease, which is equivalent to its expiry. */
    void revokeLock(TestAgent agent) {
        Await.until(agent.name() + " loses the restart lock", TIMEOUT, () -> {
            for (KeyValue lockKey : lockQueue()) {
                if (isOwnedBy(agent, lockKey)) {
                    String lease = lockKey.key().substring(lockKey.key().lastIndexOf('/') + 1);
                    etcd.call(CALL_TIMEOUT, (member, timeout) -> {
                        member.revokeLease(new LeaseId(Long.parseUnsignedLong(lease, 16)), timeout);
                        return lease;
                    });
                }
            }
            return !isInLockQueue(agent);
        });
    }

    /**
     * Waits until all members serve linearizable reads, the disruption record is removed, the lock queue is empty, and
     * all agents are ready.
     */
    void awaitIdle() {
        for (TestAgent agent : all()) {
            Await.until(agent.name() + " serves linearizable reads", TIMEOUT, () -> {
                member(agent).linearizableRead(ATTEMPT_TIMEOUT);
                return true;
            });
        }
        Await.until("the disruption record is removed", TIMEOUT, () -> !hasDisruptionRecord());
        Await.until("the lock queue is empty", TIMEOUT, this::lockQueue, List::isEmpty);
        for (TestAgent agent : all()) {
            agent.awaitReady();
        }
    }

    @Override
    public void close() {
        agents.close();
        connections.close();
    }
}
