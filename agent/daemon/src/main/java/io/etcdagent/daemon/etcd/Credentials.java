package io.etcdagent.daemon.etcd;

import io.etcdagent.daemon.tls.AgentPem;
import io.etcdagent.daemon.tls.CertificateNames;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Who the agent is to an etcd with authentication. A client that logs in with a password is that user. Any other client
 * is the user named by the common name of its certificate, if etcd requires certificates.
 *
 * @param login the user to log in as, if one is configured
 * @param certificate the client certificate that the agent presents, if there is one
 * @param prefix the prefix of the agent's own keys
 */
public record Credentials(Optional<EtcdLogin> login, Optional<Path> certificate, String prefix) {

    private static final String DEFAULT_USER = "etcd-agent";

    /** The permission that a call needs if etcd has authentication. */
    enum RequiredPermission {
        /** For the agent's own keys. */
        AGENT_KEYS,
        /** For the keys that somebody asked to see. */
        USER_DATA,
        /**
         * etcd's root role. Defragmenting needs it in all versions, moving leadership since 3.4.42 and 3.5.28, and the
         * status since 3.4.42 and in 3.5.28 to 3.5.31. Since those versions the member list and alarms need a user,
         * with any role; before, they needed none (etcdserver/api/v3rpc/maintenance.go, member.go).
         */
        ROOT;

        static RequiredPermission forService(String grpcService) {
            return grpcService.endsWith("Maintenance")
                            || grpcService.endsWith("Cluster")
                            || grpcService.endsWith("Auth")
                    ? ROOT
                    : AGENT_KEYS;
        }
    }

    /**
     * What to do about a refusal, as a sentence of its own.
     *
     * @param errorText etcd's error message
     */
    String remedy(RequiredPermission permission, String errorText) {
        if (errorText.contains("authentication failed") && login.isPresent()) {
            String user = login.get().user();
            return "The password in " + login.get().passwordFile() + " is wrong for etcd's user " + user
                    + ": correct it, or set it with: etcdctl user passwd " + user;
        }
        if (errorText.contains("user name is empty")) {
            return "Authentication is on in this cluster, but the agent has no user. Create one: "
                    + grantCommands(DEFAULT_USER, "") + "; then set ETCD_AGENT_ETCD_USER=" + DEFAULT_USER
                    + " and ETCD_AGENT_ETCD_PASSWORD_FILE in /etc/default/etcd-agent";
        }
        String user = user();
        return switch (permission) {
            case AGENT_KEYS -> "Grant it: " + grantCommands(user, login.isPresent() ? "" : " --no-password");
            case USER_DATA ->
                "The agent reads as etcd's user " + user
                        + ", who needs permission to read these keys: etcdctl role grant-permission ROLE --prefix=true"
                        + " read PREFIX, with a role that " + user
                        + " has; see: etcdctl user get " + user;
            case ROOT -> "This version of etcd requires the root role: etcdctl user grant-role " + user + " root";
        };
    }

    private String grantCommands(String user, String option) {
        return "etcdctl role add etcd-agent; etcdctl role grant-permission etcd-agent --prefix=true readwrite " + prefix
                + "/; etcdctl user add " + user + option + "; etcdctl user grant-role " + user + " etcd-agent";
    }

    private String user() {
        return login.map(EtcdLogin::user)
                .or(() -> certificate.flatMap(Credentials::commonName))
                .orElse("USER");
    }

    private static Optional<String> commonName(Path file) {
        try {
            return CertificateNames.commonName(AgentPem.of(file).certificates().get(0));
        } catch (TlsFilesException e) {
            return Optional.empty();
        }
    }
}
