package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/backups}.
 *
 * @param verify true to verify the existing backups, false to create a new one
 * @param beforeUpgradeTo the version of etcd that the caller is about to install, for the list of backups
 */
@Json
public record BackupRequest(boolean verify, @Nullable String beforeUpgradeTo) {

    public static final BackupRequest CREATE = new BackupRequest(false, null);
    public static final BackupRequest VERIFY = new BackupRequest(true, null);
}
