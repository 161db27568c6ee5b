package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.TlsFailure;
import io.etcdagent.protocol.ShellWords;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/** The cause and remedy of failed TLS handshakes with members, shared by health reports, gates and diagnoses. */
public record TlsAdvice(TlsFailure failure, String cause) {

    /** etcd reloads certificates and keys on every handshake, but CA files only at startup (etcd issue 11555). */
    public static final String CA_ROTATION_STEPS =
            "To rotate a CA, complete each step on all hosts: (1) add the new CA to the CA files and run"
                    + " etcd-agentctl rolling-restart, (2) install the new certificates, (3) remove the old CA and run"
                    + " etcd-agentctl rolling-restart";

    /**
     * Returns advice for the failure that is declared first in {@link TlsFailure}. That order ensures that a restart is
     * advised only if the certificates on all hosts match this node's CA file.
     *
     * @param port {@code client} or {@code peer}
     */
    private static Optional<TlsAdvice> of(Map<Member, TlsFailure> failures, String port) {
        return failures.values().stream().min(Comparator.naturalOrder()).map(failure -> {
            String members = failures.entrySet().stream()
                    .filter(entry -> entry.getValue() == failure)
                    .map(entry -> entry.getKey().name())
                    .sorted()
                    .collect(Collectors.joining(", "));
            String cause = "New " + port + " connections to " + members + " fail: " + cause(failure) + ".";
            return new TlsAdvice(failure, cause);
        });
    }

    /** Returns advice on failed client handshakes, if any. */
    public static Optional<TlsAdvice> forClients(ClusterView cluster) {
        return of(cluster.clientTlsFailures(), "client");
    }

    /** Returns advice on failed peer handshakes, if any. */
    public static Optional<TlsAdvice> forPeers(ClusterView cluster) {
        return of(cluster.peerTlsFailures(), "peer");
    }

    private static String cause(TlsFailure failure) {
        return switch (failure) {
            case SERVER_EXPIRED -> "the server certificate has expired or is not yet valid";
            case SERVER_UNTRUSTED -> "the server certificate is not signed by a CA in this node's CA file";
            case SERVER_INVALID -> "the server certificate is not valid for the URL";
            case CLIENT_REJECTED -> "etcd rejects this node's certificate";
            case STALE_CA -> "the CA file has changed, but etcd loads it only at startup";
            case NOT_TLS -> "the endpoint does not use TLS";
        };
    }

    /** Returns the remedy, including the commands to run. */
    public String remedy(String unit) {
        return switch (failure) {
            case SERVER_EXPIRED ->
                "Check the clocks, then renew the certificate with the same CA. etcd reloads it without a restart";
            case SERVER_UNTRUSTED, CLIENT_REJECTED ->
                "On each host, verify the files listed by etcd-agent --check-config: openssl verify -CAfile CA CERT."
                        + " Restore any files that were replaced. " + CA_ROTATION_STEPS;
            case SERVER_INVALID ->
                "Reissue the certificate with all names and addresses of the member. etcd reloads it without a restart";
            case STALE_CA ->
                "If a short outage is acceptable, run 'systemctl restart " + ShellWords.quote(unit)
                        + "' on all affected hosts at the same time. Otherwise, restore the previous CA, certificates and keys. "
                        + CA_ROTATION_STEPS;
            case NOT_TLS -> "Compare the listen and advertise URLs: etcd-agent --check-config";
        };
    }
}
