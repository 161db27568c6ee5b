package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.TlsFailure;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Explains failed TLS handshakes with members, for health reports, gates and diagnoses alike.
 */
public record TlsAdvice(TlsFailure failure, String cause) {

    /** etcd reloads certificates and keys at each handshake, but its CA files only at startup (etcd issue 11555). */
    public static final String CA_ROTATION_STEPS =
            "A new CA takes three rounds, each on all hosts: add it to the CA files,"
                    + " then etcd-agentctl rolling-restart; install the new certificates; remove the old CA, then"
                    + " etcd-agentctl rolling-restart";

    /**
     * Explains the failure that comes first in {@link TlsFailure}. A restart is thus only advised if the certificates on
     * all hosts fit this node's CA file.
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

    /** Why members accept no new client connection; empty if no handshake failed. */
    public static Optional<TlsAdvice> forClients(ClusterView cluster) {
        return of(cluster.clientTlsFailures(), "client");
    }

    /** Why this node's member could not reconnect to its peers; empty if no handshake failed. */
    public static Optional<TlsAdvice> forPeers(ClusterView cluster) {
        return of(cluster.peerTlsFailures(), "peer");
    }

    private static String cause(TlsFailure failure) {
        return switch (failure) {
            case SERVER_EXPIRED -> "the certificate there has expired, or is not valid yet";
            case SERVER_UNTRUSTED -> "the certificate there is not signed by a CA in this node's CA file";
            case SERVER_INVALID -> "the certificate there is not valid for the URL";
            case CLIENT_REJECTED -> "etcd rejects this node's certificate";
            case STALE_CA -> "the running etcd trusts another CA than the one on disk, which it reads only at startup";
            case NOT_TLS -> "etcd does not use TLS there";
        };
    }

    /** What to do, with the commands. */
    public String remedy(String unit) {
        return switch (failure) {
            case SERVER_EXPIRED ->
                "Check the clocks, and renew the certificate with the same CA; etcd reloads it without a restart";
            case SERVER_UNTRUSTED, CLIENT_REJECTED ->
                "On each host, check the files that etcd-agent --check-config lists: openssl verify -CAfile CA CERT."
                        + " Put back the previous files where they were replaced. " + CA_ROTATION_STEPS;
            case SERVER_INVALID ->
                "Renew it with every name and address of its member; etcd reloads it without a restart";
            case STALE_CA ->
                "With a short outage: on all those hosts at once, systemctl restart " + unit
                        + ". Without one: put back the previous CA, certificates and keys. " + CA_ROTATION_STEPS;
            case NOT_TLS -> "Compare its listen and advertise URLs: etcd-agent --check-config";
        };
    }
}
