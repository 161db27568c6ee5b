package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.exits;
import static io.etcdagent.daemon.health.diagnosis.ExpectedOutcome.keepsRunning;

import io.etcdagent.daemon.health.diagnosis.FaultyCluster.ClusterKind;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.nio.file.Path;
import java.util.List;

/** Scenarios with rejected or missing certificates. */
final class CertificateScenarios {

    private CertificateScenarios() {}

    static List<FailureScenario> all() {
        return List.of(
                FailureScenario.of(
                        "certificates-expired",
                        ClusterKind.TLS,
                        CertificateScenarios::useExpiredCertificate,
                        // The TLS alert from the peers depends on the Go version that etcd was built with.
                        keepsRunning("remote error: tls: (bad|expired) certificate")
                                .diagnosedWithoutLogAs(DiagnosisId.CERTIFICATE_EXPIRED)),
                FailureScenario.of(
                        "wrong-authority",
                        ClusterKind.TLS,
                        CertificateScenarios::trustWrongCa,
                        keepsRunning("certificate signed by unknown authority")
                                .diagnosedWithoutLogAs(DiagnosisId.CERTIFICATE_AUTHORITY)),
                FailureScenario.of(
                        "certificate-missing",
                        ClusterKind.TLS,
                        CertificateScenarios::useMissingCertificate,
                        exits(1, "no such file or directory").diagnosedAs(DiagnosisId.TLS_FILES)));
    }

    private static void useExpiredCertificate(FaultyCluster cluster) {
        FaultyMember member = cluster.faultyMember();
        IssuedCertificate expired = cluster.cluster()
                .certificates()
                .issueExpired(
                        "expired",
                        List.of("IP:" + member.member().peerUrl().getHost(), "IP:127.0.0.1", "DNS:localhost"));
        for (String prefix : List.of("", "peer-")) {
            member.set(prefix + "cert-file", expired.certificate().toString());
            member.set(prefix + "key-file", expired.key().toString());
        }
        member.start();
    }

    private static void trustWrongCa(FaultyCluster cluster) {
        Path wrongCa = TestCertificates.create(
                        cluster.faultyMember().stateDirectory().resolve("wrong-ca"))
                .ca();
        cluster.faultyMember().set("trusted-ca-file", wrongCa.toString());
        cluster.faultyMember().set("peer-trusted-ca-file", wrongCa.toString());
        cluster.faultyMember().start();
    }

    private static void useMissingCertificate(FaultyCluster cluster) {
        cluster.faultyMember()
                .set(
                        "peer-cert-file",
                        cluster.faultyMember()
                                .stateDirectory()
                                .resolve("missing.pem")
                                .toString());
        cluster.faultyMember().start();
    }
}
