package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Asks etcd whether the agent's login may do what the procedures need. Each question is a call that etcd authorizes like the
 * real one, and that then has no effect, not even an entry in the Raft log.
 *
 * @param hasIdentity whether the agent has a login or a client certificate. Without one, either authentication is off, or
 *     the agent is shut out altogether, which the health check reports
 */
public record LoginCheck(EtcdConnections connections, BooleanSupplier hasIdentity) {

    private static final Logger log = LoggerFactory.getLogger(LoginCheck.class);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    /** Returns what a serving voter denies. One that does not answer proves nothing, and other gates refuse it. */
    public List<PreflightFinding> check(ClusterView cluster) {
        List<PreflightFinding> findings = new ArrayList<>();
        List<URI> endpoints = hasIdentity.getAsBoolean() ? cluster.servingEndpoints() : List.of();
        for (URI endpoint : endpoints) {
            try {
                findMissingRole(connections.get(endpoint)).ifPresent(findings::add);
                if (!findings.isEmpty() && endpoints.size() > 1) {
                    checkLeader(cluster).ifPresent(findings::add);
                }
                break;
            } catch (EtcdException e) {
                log.debug("Cannot check the agent's role: {}", e.getMessage());
            }
        }
        return findings;
    }

    /**
     * Asks for the hash of a future revision, which etcd refuses without reading a page.
     *
     * @throws EtcdException if the member has not answered
     */
    public static Optional<PreflightFinding> findMissingRole(EtcdConnection member) throws EtcdException {
        try {
            member.hashKv(Long.MAX_VALUE, TIMEOUT);
            return Optional.empty();
        } catch (EtcdException e) {
            return switch (e.kind()) {
                case REFUSED -> Optional.empty();
                case PERMISSION_DENIED ->
                    Optional.of(denied(
                            Kind.LOGIN_NOT_ROOT,
                            "The agent's login lacks etcd's root role, which it needs to back up, defragment, add or remove a member.",
                            e));
                default -> throw e;
            };
        }
    }

    /** Has a local leader transfer the leadership to itself. Only newer versions of etcd require the role for that. */
    private Optional<PreflightFinding> checkLeader(ClusterView cluster) {
        MemberStatus leader = cluster.localStatus()
                .filter(status -> status.leader().equals(status.memberId()))
                .orElse(null);
        if (leader == null) {
            return Optional.empty();
        }
        try {
            URI endpoint = cluster.observation(leader.memberId())
                    .flatMap(observation -> observation.endpoint())
                    .orElseThrow();
            connections.get(endpoint).moveLeader(leader.memberId(), TIMEOUT);
            return Optional.empty();
        } catch (EtcdException e) {
            return e.kind() == EtcdException.Kind.PERMISSION_DENIED
                    ? Optional.of(denied(
                            Kind.LEADER_NOT_MOVABLE,
                            "This member leads, and the agent's login may not transfer the leadership.",
                            e))
                    : Optional.empty();
        }
    }

    private static PreflightFinding denied(Kind kind, String message, EtcdException denial) {
        return new PreflightFinding(kind, message, denial.remedy().orElse("Grant the role root to the agent's user"));
    }
}
