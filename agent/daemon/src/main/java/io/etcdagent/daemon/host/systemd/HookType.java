package io.etcdagent.daemon.host.systemd;

import java.nio.file.Path;

/** The kinds of hooks. Each has its own directory and its own systemd template unit. */
public enum HookType {
    /** Runs during a restart, while etcd is stopped. */
    RESTART("hooks.d", "etcd-agent-hook"),
    /** Runs after a backup, to copy it elsewhere. */
    BACKUP("backup.d", "etcd-agent-backup");

    private final String directoryName;
    private final String unitPrefix;

    HookType(String directoryName, String unitPrefix) {
        this.directoryName = directoryName;
        this.unitPrefix = unitPrefix;
    }

    /** Returns the directory of the executables, which must match {@code ExecStart=} in the template unit. */
    public Path directory() {
        return Path.of("/etc/etcd-agent", directoryName);
    }

    String templateName() {
        return unitPrefix + "@.service";
    }

    String unitName(String instance) {
        return unitPrefix + "@" + instance + ".service";
    }
}
