package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.diagnosis.FaultyCluster.ClusterKind;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * One way to make a real etcd fail.
 *
 * @param name its name
 * @param kind the kind of cluster that it needs
 * @param destructive whether the cluster is unusable afterwards
 * @param fault breaks the member, which is down with good data, and starts it
 * @param outcome the expected result
 */
record FailureScenario(String name, ClusterKind kind, boolean destructive, Fault fault, ExpectedOutcome outcome) {

    /** How the member is broken. */
    interface Fault {
        void inject(FaultyCluster cluster) throws Exception;
    }

    /** On a cluster without special settings. */
    static FailureScenario of(String name, Fault fault, ExpectedOutcome outcome) {
        return of(name, ClusterKind.PLAIN, fault, outcome);
    }

    static FailureScenario of(String name, ClusterKind kind, Fault fault, ExpectedOutcome outcome) {
        return new FailureScenario(name, kind, false, fault, outcome);
    }

    /** The cluster is not used again. */
    FailureScenario asDestructive() {
        return new FailureScenario(name, kind, true, fault, outcome);
    }

    /** All provocations. Those that can share a cluster follow one another. */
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
