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
 * Provides healthy clusters that are shared by all test classes in this JVM. A {@link TestAgents} parameter resolves to
 * three members with agents, and a {@link LocalCluster} parameter to three members without agents. A test fails if it
 * ends with a member down, the lock held or a disruption record present. The cluster is replaced after a failed test.
 *
 * <p>An {@link OutageObserver} parameter monitors the agents' members during the test, and fails the test if two
 * members are stopped at the same time.
 *
 * <p>The agents run in this JVM (see {@link AgentsSetup.EmbeddedAgent}) and have {@link FaultPoints}. Each test must
 * use its own keys.
 */
public final class SharedClusterExtension implements ParameterResolver, AfterEachCallback {

    private static final Namespace NAMESPACE = Namespace.create(SharedClusterExtension.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** Prevents spurious elections when a member is starved of CPU for a few seconds. */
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
            // No test needs both clusters, and idle agents keep using CPU for health checks.
            close(context, TestAgents.class, sessionStore(context).get(TestAgents.class, TestAgents.class));
            return sessionStore(context)
                    .computeIfAbsent(
                            LocalCluster.class, key -> LocalCluster.withLongElectionTimeout(3), LocalCluster.class);
        }
        return testStore(context)
                .computeIfAbsent(
                        OutageObserver.class,
                        key -> OutageObserver.forAgents(agents(context).all()),
                        OutageObserver.class);
    }

    private static TestAgents agents(ExtensionContext context) {
        return sessionStore(context)
                .computeIfAbsent(
                        TestAgents.class,
                        key -> TestAgents.start(AgentsSetup.of(3)
                                .withEtcdSettings(SLOW_ELECTIONS)
                                .withEmbedded(InProcessAgent::start)),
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

    /** Closes a shared cluster, so that the next test gets a new one. */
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
     * Returns the session store, which JUnit closes when the JVM exits. The root store would not be shared, because
     * with multiple forks Surefire creates a root context for each class.
     */
    private static Store sessionStore(ExtensionContext context) {
        return context.getStore(StoreScope.LAUNCHER_SESSION, NAMESPACE);
    }

    private static Store testStore(ExtensionContext context) {
        return context.getStore(NAMESPACE);
    }
}
