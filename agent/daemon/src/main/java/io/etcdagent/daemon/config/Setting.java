package io.etcdagent.daemon.config;

import io.etcdagent.daemon.health.resources.Check;
import org.jspecify.annotations.Nullable;

/** The agent's settings. Each is read from the environment variable {@code ETCD_AGENT_<name>}. */
public enum Setting {
    SOCKET("/run/etcd-agent/agent.sock", "Path of the control socket."),
    STATE_DIR("/var/lib/etcd-agent", "Directory for the agent's state, such as operation checkpoints."),
    PREFIX("/etcd-agent", "Key prefix in etcd for the restart lock, the disruption record and rollouts."),
    ENDPOINT("", "Client URL of the local etcd member."),
    CACERT("", "CA bundle for verifying etcd's certificate (PEM)."),
    CERT("", "Client certificate for connecting to etcd (PEM)."),
    KEY("", "Private key of the client certificate (PEM)."),
    ETCD_USER("", "User name for etcd authentication. If unset, etcd uses the client certificate's CN."),
    ETCD_PASSWORD_FILE("", "File whose first line is the password of that user. Must not be world-readable."),
    UNIT(
            "etcd.service",
            "The systemd unit that runs etcd. With 'none', which is detected for kubeadm, the agent never stops or starts etcd."),
    ETCD_COMMAND(
            "",
            "If etcd runs in a container: the path of a copy of its binary on this host, followed by the flags that the"
                    + " container gets."),
    HEALTH_INTERVAL("5", "Interval between health checks, in seconds."),
    VERIFY_TIMEOUT("300", "Time limit for a restarted member to become healthy and catch up, in seconds."),
    BACKUP_INTERVAL("", "Backup interval, such as 6h, or off if you have your own. Only one host creates each backup."),
    BACKUP_DIR("", "Directory for the backups taken on this host."),
    BACKUP_RETENTION(
            "4,2d",
            "Backup retention, as COUNT,AGE. The latest COUNT backups and all backups newer than AGE are kept."
                    + " The others are deleted after each successful backup."),
    LISTEN("", "Address for remote API access over mutual TLS, such as 10.0.0.1:2390 or [::]:2390."),
    LISTEN_CERT("", "Server certificate chain of the TLS listener (PEM). Reloaded when it changes."),
    LISTEN_KEY("", "Private key of the server certificate (PEM)."),
    LISTEN_CACERT("", "CA bundle for verifying client certificates (PEM)."),
    REMOTE_OBSERVE(
            "",
            "Clients with read-only access to the agent's state. The value is a comma-separated"
                    + " list of cn:NAME, dns:NAME, uri:URI, ip:ADDRESS or email:ADDRESS, without"
                    + " wildcards."),
    REMOTE_INSPECT("", "Clients that may also read etcd's data and log. Same format as ETCD_AGENT_REMOTE_OBSERVE."),
    REMOTE_OPERATE("", "Clients with full access. Same format as ETCD_AGENT_REMOTE_OBSERVE."),
    METRICS_LISTEN(
            "",
            "Address that serves /metrics, /livez and /readyz without TLS to anyone who reaches it, such as 0.0.0.0:2391."),
    WARN_DISK_FREE(Check.DISK_FREE, "Minimum free space on the file system of etcd's data directory."),
    WARN_QUOTA_USAGE(Check.QUOTA_USAGE, "Maximum size of the database file, relative to its quota."),
    WARN_FRAGMENTATION(Check.FRAGMENTATION, "Maximum percentage of free pages in a database file larger than 100 MiB."),
    WARN_CERTIFICATE_EXPIRY(
            Check.CERTIFICATE_EXPIRY,
            "Minimum remaining validity of the certificates that etcd and the agent use or trust. A CA warns up to 90 days ahead."),
    WARN_OPEN_FILES(Check.OPEN_FILES, "Maximum number of files that etcd has open, relative to its limit."),
    LOG_LEVEL("info", "Log level: error, warn, info or debug.");

    static final String VARIABLE_PREFIX = "ETCD_AGENT_";

    private final String defaultValue;
    private final String help;
    private final @Nullable Check check;

    Setting(String defaultValue, String help) {
        this.defaultValue = defaultValue;
        this.help = help;
        this.check = null;
    }

    /** Creates the setting for the warning threshold of a health check. */
    Setting(Check check, String help) {
        this.defaultValue = check.defaultThreshold();
        this.help = help + " " + check.rationale() + " Use 'off' to disable the warning.";
        this.check = check;
    }

    boolean isThresholdOf(Check other) {
        return check == other;
    }

    public String variable() {
        return VARIABLE_PREFIX + name();
    }

    /** Returns the value used if the setting is neither set nor discovered, or an empty string if there is none. */
    String defaultValue() {
        return defaultValue;
    }

    /** Returns whether {@code --help} and the man page list this setting. The others exist for tests. */
    public boolean isDocumented() {
        return this != SOCKET && this != STATE_DIR && this != HEALTH_INTERVAL;
    }

    public String help() {
        return help;
    }

    /** Returns the line of {@code --help} that describes the default. */
    public String defaultDescription() {
        return switch (this) {
            case ENDPOINT, CACERT, CERT, KEY -> "Default: discovered from etcd's configuration";
            case BACKUP_INTERVAL -> "Default: no scheduled backups, and a warning";
            case BACKUP_DIR -> "Default: " + STATE_DIR.defaultValue + "/backups";
            case LISTEN, METRICS_LISTEN -> "Default: disabled";
            default -> "Default: " + (defaultValue.isEmpty() ? "none" : defaultValue);
        };
    }
}
