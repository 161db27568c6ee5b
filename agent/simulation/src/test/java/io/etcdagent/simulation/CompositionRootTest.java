package io.etcdagent.simulation;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.core.importer.ImportOption.Predefined.DO_NOT_INCLUDE_TESTS;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.etcdagent.daemon.Agent;
import io.etcdagent.daemon.OperationCatalog;
import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.coordination.AgentRegistry;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.monitor.HealthMonitor;
import io.etcdagent.daemon.cluster.probe.ClusterProbe;
import io.etcdagent.daemon.health.HealthMonitors;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.simulation.host.SimulatedAgent;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests that the daemon and the simulation share one wiring, so that the simulation runs what is shipped. */
@Tag("ci")
class CompositionRootTest {

    @Test
    void coreComponents_areConstructedOnlyByCompositionRoot() {
        Set<Class<?>> components = Set.of(
                ClusterProbe.class,
                HealthMonitor.class,
                RestartLock.class,
                DisruptionRecord.class,
                SharedState.class,
                AgentRegistry.class,
                OperationCatalog.class,
                Operations.class,
                Rollouts.class);
        JavaClasses classes = new ClassFileImporter()
                .withImportOption(location -> location.contains("/agent/simulation/")
                        || (DO_NOT_INCLUDE_TESTS.includes(location) && !location.contains("-tests.jar")))
                .importPackages("io.etcdagent");
        assertTrue(classes.contain(Agent.class) && classes.contain(SimulatedAgent.class));

        noClasses()
                .that()
                .doNotBelongToAnyOf(
                        Agent.class,
                        ClusterServices.class,
                        ClusterAccess.class,
                        OperationServices.class,
                        HealthMonitors.class)
                .and()
                .doNotBelongToAnyOf(components.toArray(Class<?>[]::new))
                .and()
                // This class tests the lock in isolation, without an agent.
                .haveNameNotMatching(".*\\.RestartLockSimulationTest.*")
                .should()
                .callConstructorWhere(describe(
                        "the target is a core component",
                        call -> components.stream().anyMatch(call.getTargetOwner()::isEquivalentTo)))
                .check(classes);
    }
}
