package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.health.diagnosis.FaultyCluster.ClusterKind;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * A fault to inject into a real etcd, and the expected outcome.
 *
 * @param destructive whether the cluster is unusable afterward
 */
record FailureScenario(String name, ClusterKind kind, boolean destructive, Fault fault, ExpectedOutcome outcome) {

    /** Injects a fault into the stopped member and starts it. */
    interface Fault {
        void inject(FaultyCluster cluster) throws Exception;
    }

    static FailureScenario of(String name, Fault fault, ExpectedOutcome outcome) {
        return of(name, ClusterKind.PLAIN, fault, outcome);
    }

    static FailureScenario of(String name, ClusterKind kind, Fault fault, ExpectedOutcome outcome) {
        return new FailureScenario(name, kind, false, fault, outcome);
    }

    FailureScenario asDestructive() {
        return new FailureScenario(name, kind, true, fault, outcome);
    }

    /** Returns all scenarios, grouped by the cluster that they can share. */
    static List<FailureScenario> all() {
        return Stream.of(
                        DiskScenarios.all(),
                        MembershipScenarios.all(),
                        SettingScenarios.all(),
                        NetworkScenarios.all(),
                        CertificateScenarios.all())
                .flatMap(List::stream)
                .sorted(Comparator.comparing(FailureScenario::kind).thenComparing(FailureScenario::destructive))
                .toList();
    }
}
