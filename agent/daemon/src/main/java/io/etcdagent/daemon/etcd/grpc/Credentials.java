package io.etcdagent.daemon.etcd.grpc;

import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.daemon.host.certificates.CertificateNames;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * The agent's identity when etcd authentication is enabled. etcd uses the logged-in user or, if it requires client
 * certificates, the certificate's common name.
 *
 * @param login the user and password, if configured
 * @param certificate returns the client certificate, if configured
 * @param prefix the key prefix of the agent
 */
public record Credentials(Optional<EtcdLogin> login, Supplier<Optional<Path>> certificate, String prefix) {

    private static final String DEFAULT_USER = "etcd-agent";

    /** The permission that a call requires when authentication is enabled. */
    enum RequiredPermission {
        /** Read and write access to the agent's key prefix. */
        AGENT_KEYS,
        /** Read access to the keys that an API client requested. */
        USER_DATA,
        /**
         * The root role. Defragmentation always requires it. Leadership transfer requires it since etcd 3.4.42 and
         * 3.5.28, and status requires it since 3.4.42 and in 3.5.28 to 3.5.31. Since 3.4.42 and 3.5.28, listing members
         * and alarms requires an authenticated user with any role.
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
     * Returns the remedy for a denied call. It is always the role root, since a login with less would
     * fail at the first backup. Commands are quoted because callers may append punctuation, and one by one because a
     * screen never wraps a command.
     *
     * @param errorText etcd's error message
     */
    String remedy(RequiredPermission permission, String errorText) {
        if (errorText.contains("authentication failed") && login.isPresent()) {
            String user = login.get().user();
            return "The password in " + login.get().passwordFile() + " is wrong for etcd user " + user
                    + ". Correct the file, or change the password with 'etcdctl user passwd " + user + "'";
        }
        if (errorText.contains("user name is empty")) {
            return "Authentication is enabled, but the agent has no etcd user. Set ETCD_AGENT_ETCD_USER=" + DEFAULT_USER
                    + " and ETCD_AGENT_ETCD_PASSWORD_FILE in /etc/default/etcd-agent, and create the user with "
                    + "'etcdctl user add " + DEFAULT_USER + "' and then " + grantRoot(DEFAULT_USER);
        }
        String user = user().orElse("USER");
        String need = switch (permission) {
            case AGENT_KEYS -> " cannot use the keys below " + prefix + "/, and needs the root role.";
            case USER_DATA -> " cannot read these keys, and needs the root role.";
            case ROOT -> " needs the root role.";
        };
        // A login has proven that its user exists, whereas etcd takes any name from a certificate.
        String addUser = login.isPresent() ? "" : "'etcdctl user add " + user + " --no-password' and then ";
        return "The agent's etcd user " + user + need + " To grant it, run " + addUser + grantRoot(user);
    }

    private static String grantRoot(String user) {
        return "'etcdctl user grant-role " + user + " root'";
    }

    /** Returns whether the agent has a login or a certificate. */
    public boolean hasIdentity() {
        return login.isPresent() || certificate.get().isPresent();
    }

    /** Returns the name of the agent's user in etcd, or empty if it has neither a login nor a certificate. */
    public Optional<String> user() {
        return login.map(EtcdLogin::user).or(() -> certificate.get().flatMap(Credentials::commonName));
    }

    private static Optional<String> commonName(Path file) {
        try {
            return CertificateNames.commonName(AgentPem.of(file).certificates().get(0));
        } catch (TlsFilesException e) {
            return Optional.empty();
        }
    }
}
