package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.Outcome.ends;
import static io.etcdagent.daemon.diagnosis.Outcome.runs;

import io.etcdagent.daemon.diagnosis.BreakableCluster.Kind;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.nio.file.Path;
import java.util.List;

/** Certificates that one side rejects. */
final class CertificateProvocations {

    private CertificateProvocations() {}

    static List<Provocation> all() {
        return List.of(
                Provocation.of(
                        "certificates-expired",
                        Kind.TLS,
                        CertificateProvocations::letExpire,
                        // The peers reject it. Which alert they send depends on the version of Go that etcd was built
                        // with.
                        runs("remote error: tls: (bad|expired) certificate").meansElsewhere("certificate-expired")),
                Provocation.of(
                        "wrong-authority",
                        Kind.TLS,
                        CertificateProvocations::trustAnother,
                        runs("certificate signed by unknown authority").means("certificate-authority")),
                Provocation.of(
                        "certificate-missing",
                        Kind.TLS,
                        CertificateProvocations::loseCertificate,
                        ends(1, "no such file or directory").means("tls-files")));
    }

    private static void letExpire(BreakableCluster cluster) {
        BrokenMember member = cluster.broken();
        IssuedCertificate expired = cluster.cluster()
                .certificates()
                .issueExpired(
                        "expired",
                        List.of("IP:" + member.member().peerUrl().getHost(), "IP:127.0.0.1", "DNS:localhost"));
        for (String whose : List.of("", "peer-")) {
            member.set(whose + "cert-file", expired.certificate().toString());
            member.set(whose + "key-file", expired.key().toString());
        }
        member.start();
    }

    private static void trustAnother(BreakableCluster cluster) {
        Path foreign = TestCertificates.create(cluster.broken().state().resolve("foreign"))
                .ca();
        cluster.broken().set("trusted-ca-file", foreign.toString());
        cluster.broken().set("peer-trusted-ca-file", foreign.toString());
        cluster.broken().start();
    }

    private static void loseCertificate(BreakableCluster cluster) {
        cluster.broken()
                .set(
                        "peer-cert-file",
                        cluster.broken().state().resolve("nowhere.pem").toString());
        cluster.broken().start();
    }
}
