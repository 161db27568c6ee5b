package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import org.jspecify.annotations.Nullable;

/**
 * The state of a host before a rebuild. Whether the host can restore its source now is a matter of the gates.
 *
 * @param contents null if the source cannot be read
 * @param memberRevision the revision of the member's own data, or 0 if that cannot be read
 * @param latestBackup the name of the latest readable backup on this host, if any
 * @param latestBackupRevision the revision of that backup, or 0
 * @param bumpsRevision whether the restore tool can make watch clients resynchronize by themselves
 * @param stoppedFor if etcd is kept from starting for a rebuild elsewhere, the name of that rebuild's member
 * @param committed whether an unfinished rebuild on this host may be past its point of no return
 * @param backupDigest identifies the requested backup by its content, if this host can read it
 * @param restoredDigest the same for the backup from which this host has created the cluster in which it serves
 */
@Json
public record SourceDetails(
        SourceCondition condition,
        @Nullable SourceContents contents,
        long memberRevision,
        @Nullable String latestBackup,
        long latestBackupRevision,
        boolean bumpsRevision,
        @Nullable String stoppedFor,
        boolean committed,
        @Nullable String backupDigest,
        @Nullable String restoredDigest) {

    /** The condition of the member's data or of the backup. */
    public enum SourceCondition implements WireEnum {
        /** No corruption was found. The data of a running member is checked only once it is stopped. */
        INTACT,
        MISSING,
        CORRUPT,

        /** The agent cannot open the file, which may well be intact. */
        UNREADABLE
    }
}
