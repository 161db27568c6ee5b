package io.etcdagent.daemon.config;

import io.etcdagent.daemon.checks.Check;

/**
 * All settings. Each one is set by the environment variable {@code ETCD_AGENT_} plus its name here, such as
 * {@code ETCD_AGENT_SOCKET}.
 */
public enum Setting {
    SOCKET("/run/etcd-agent/agent.sock", "the control socket, for etcd-agentctl and curl"),
    STATE_DIR("/var/lib/etcd-agent", "the agent's state directory: journal, members last seen"),
    PREFIX("/etcd-agent", "key prefix in etcd for the lock, the disruption record and the rollouts of the agents"),
    ENDPOINT("", "client URL of the etcd member on this node"),
    CACERT("", "CA certificates to verify etcd's certificate with (PEM)"),
    CERT("", "the agent's client certificate (PEM)"),
    KEY("", "the key of that certificate (PEM)"),
    ETCD_USER("", "the agent's user in etcd, if authentication is on; else its certificate's common name is used"),
    ETCD_PASSWORD_FILE("", "file with that user's password in the first line; only owner and group may read it"),
    UNIT("etcd.service", "the systemd unit that runs etcd"),
    HEALTH_INTERVAL("5", "seconds between two checks of unit, member and cluster"),
    VERIFY_TIMEOUT("300", "seconds that a restarted member has to catch up before the restart counts as failed"),
    HOOK_TIMEOUT("600", "seconds that a step between stop and start may take before it is killed and etcd started"),
    BACKUP_INTERVAL(
            "",
            "how often the cluster makes a backup, such as 6h, by one of the agents that have this setting; only when"
                    + " asked unless set"),
    BACKUP_DIR("", "directory for this node's backups; backups in the state directory if unset"),
    BACKUP_RETENTION(
            "4,2d",
            "which backups this node keeps: so many of the newest, and all that are younger than this; older ones are"
                    + " deleted after the next good backup"),
    LISTEN(
            "",
            "address and port, such as 10.0.0.1:2390 or [::]:2390, to serve the API on over mutual TLS for controllers"
                    + " on other machines; not served unless set"),
    LISTEN_CERT("", "the listener's certificate with its intermediate certificates (PEM); reloaded when it changes"),
    LISTEN_KEY("", "the key of that certificate (PEM)"),
    LISTEN_CACERT("", "CA certificates to verify client certificates with (PEM)"),
    REMOTE_OBSERVE(
            "",
            "client certificates that may read health, status, gates, lock and diagnosis (which quotes etcd's log):"
                    + " names separated by commas, each"
                    + " cn:NAME, dns:NAME, uri:URI, ip:ADDRESS or email:ADDRESS, without wildcards"),
    REMOTE_INSPECT("", "client certificates that may also read the data in etcd, in the same form"),
    REMOTE_OPERATE("", "client certificates that may do everything, in the same form"),
    METRICS_LISTEN(
            "",
            "loopback address and port, such as 127.0.0.1:2391, to serve /metrics on, and nothing else, without TLS"
                    + " for every user of this host; not served unless set"),
    WARN_DISK_FREE(Check.DISK_FREE),
    WARN_QUOTA_USE(Check.QUOTA_USE),
    WARN_FRAGMENTATION(Check.FRAGMENTATION),
    WARN_FSYNC_LATENCY(Check.FSYNC_LATENCY),
    WARN_COMMIT_LATENCY(Check.COMMIT_LATENCY),
    WARN_LEADER_CHANGES(Check.LEADER_CHANGES),
    WARN_RAFT_LAG(Check.RAFT_LAG),
    WARN_CERTIFICATE_EXPIRY(Check.CERTIFICATE_EXPIRY),
    WARN_OPEN_FILES(Check.OPEN_FILES),
    LOG_LEVEL("info", "error, warn, info or debug");

    static final String VARIABLE_PREFIX = "ETCD_AGENT_";

    private final String defaultValue;
    private final String help;

    Setting(String defaultValue, String help) {
        this.defaultValue = defaultValue;
        this.help = help;
    }

    /** The threshold of a health check. */
    Setting(Check check) {
        this(check.defaultThreshold(), check.help() + "; off for never. " + check.rationale());
    }

    /** The environment variable. */
    public String variable() {
        return VARIABLE_PREFIX + name();
    }

    /**
     * The value if the variable is not set and nothing was found out about etcd that could replace it; empty for none.
     */
    String defaultValue() {
        return defaultValue;
    }

    public String help() {
        return help;
    }

    /** Says what applies if the variable is not set, for operators. */
    public String defaultDescription() {
        return switch (this) {
            case ENDPOINT, CACERT, CERT, KEY -> "taken from etcd's own configuration unless set";
            default -> defaultValue.isEmpty() ? "unset by default" : "default: " + defaultValue;
        };
    }
}
