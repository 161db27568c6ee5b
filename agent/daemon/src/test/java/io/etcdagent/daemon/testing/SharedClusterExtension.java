package io.etcdagent.daemon.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.InProcessAgent;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.OutageObserver;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store;
import org.junit.jupiter.api.extension.ExtensionContext.StoreScope;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/**
 * One healthy cluster for all test classes of this process that ask for it. A parameter of type {@link TestAgents} is
 * three agents with one member each; a parameter of type {@link LocalCluster} is three members without agents. After
 * each test, every member must serve again, and there may be no lock and no record. Otherwise that test fails. After
 * any failed test, the next one gets a new cluster.
 *
 * <p>If a method has a parameter of type {@link OutageObserver}, it watches the agents' members during that test. No
 * two of them may have been down on purpose at once.
 *
 * <p>Agents run in this process; see {@link AgentsSetup.EmbeddedAgent} for what that means. Their operations can be
 * held at {@link FaultPoints}. Each test must use its own keys.
 */
public final class SharedClusterExtension implements ParameterResolver, AfterEachCallback {

    private static final Namespace NAMESPACE = Namespace.create(SharedClusterExtension.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** Prevents elections if a member gets no processor time for seconds. */
    private static final Map<String, String> SLOW_ELECTIONS =
            Map.of("ETCD_HEARTBEAT_INTERVAL", "200", "ETCD_ELECTION_TIMEOUT", "5000");

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return List.of(TestAgents.class, LocalCluster.class, OutageObserver.class)
                .contains(parameter.getParameter().getType());
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        if (type == TestAgents.class) {
            return agents(context);
        }
        if (type == LocalCluster.class) {
            // No test needs both, and agents keep checking their members.
            close(context, TestAgents.class, sessionStore(context).get(TestAgents.class, TestAgents.class));
            return sessionStore(context)
                    .computeIfAbsent(
                            LocalCluster.class, key -> LocalCluster.withLongElectionTimeout(3), LocalCluster.class);
        }
        return testStore(context)
                .computeIfAbsent(
                        OutageObserver.class,
                        key -> OutageObserver.ofAgents(agents(context).all()),
                        OutageObserver.class);
    }

    private static TestAgents agents(ExtensionContext context) {
        return sessionStore(context)
                .computeIfAbsent(
                        TestAgents.class,
                        key -> TestAgents.start(
                                AgentsSetup.of(3).withEtcd(SLOW_ELECTIONS).withEmbedded(InProcessAgent::start)),
                        TestAgents.class);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        TestAgents agents = sessionStore(context).get(TestAgents.class, TestAgents.class);
        LocalCluster cluster = sessionStore(context).get(LocalCluster.class, LocalCluster.class);
        boolean clean = false;
        try {
            if (agents != null) {
                agents.all().forEach(agent -> FaultPoints.of(agent).disarm());
            }
            if (context.getExecutionException().isEmpty()) {
                assertHealthy(agents, testStore(context).get(OutageObserver.class, OutageObserver.class));
                assertHealthy(cluster);
                clean = true;
            }
        } finally {
            if (!clean) {
                close(context, TestAgents.class, agents);
                close(context, LocalCluster.class, cluster);
            }
        }
    }

    private static void assertHealthy(@Nullable TestAgents agents, @Nullable OutageObserver observer) {
        if (agents != null) {
            agents.awaitIdle();
            agents.all().forEach(agent -> assertTrue(agent.etcd().isPresent(), agent.name()));
        }
        if (observer != null) {
            assertEquals(List.of(), observer.overlappingPlannedOutages());
        }
    }

    private static void assertHealthy(@Nullable LocalCluster cluster) {
        if (cluster != null) {
            assertTrue(cluster.members().stream().allMatch(EtcdProcess::isRunning), "a member is down");
            cluster.awaitHealthy(TIMEOUT);
        }
    }

    /** The next test that asks for this kind gets a new one. */
    private static void close(ExtensionContext context, Class<?> type, @Nullable AutoCloseable resource) {
        if (resource != null) {
            sessionStore(context).remove(type);
            try {
                resource.close();
            } catch (Exception e) {
                throw new IllegalStateException(e);
            }
        }
    }

    /**
     * Not the store of the root: if test classes run in several processes, surefire gives each class its own root.
     * JUnit closes everything in this store at the end of the process.
     */
    private static Store sessionStore(ExtensionContext context) {
        return context.getStore(StoreScope.LAUNCHER_SESSION, NAMESPACE);
    }

    private static Store testStore(ExtensionContext context) {
        return context.getStore(NAMESPACE);
    }
}
