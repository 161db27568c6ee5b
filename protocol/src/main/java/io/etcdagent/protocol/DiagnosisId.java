package io.etcdagent.protocol;

/**
 * Identifies a diagnosis. Wire names are stable across versions. Messages carry them as strings, so that a client can
 * still display a diagnosis that was added in a later version of the agent.
 */
public enum DiagnosisId implements WireEnum {
    // The unit
    STOPPED_FOR_MAINTENANCE,
    UNIT_MASKED,
    UNIT_UNUSABLE,
    WIPED,
    UNIT_SETUP_FAILED,
    KILLED,
    START_TIMED_OUT,
    START_LIMIT,
    STOPPED,
    CHANGED_SINCE_EXIT,

    // Data and disk
    CLONED_HOST,
    STRAY_MEMBER,
    DATA_DIR_NOT_SET,
    DATA_DIR_MISSING,
    ROLLED_BACK,
    WAL_INCONSISTENT,
    WAL_CORRUPT,
    WAL_MISSING,
    DATABASE_BEHIND_SNAPSHOT,
    DATA_UNREADABLE,
    DISK_FULL,
    DISK_FAILING,
    DATABASE_LOCKED,
    DATABASE_CORRUPT,
    CORRUPT_AT_START,
    SUSPECTED_CORRUPT,

    // Binary, settings and addresses
    PORT_IN_USE,
    ADDRESS_NOT_AVAILABLE,
    CERTIFICATE_AND_KEY_SWAPPED,
    NO_CERTIFICATE_FOR_HTTPS,
    WAL_DIR_IS_MOUNT_POINT,
    TLS_FILES,
    NAME_NOT_IN_INITIAL_CLUSTER,
    PEER_URL_NOT_IN_INITIAL_CLUSTER,
    HOST_NOT_FOUND,
    V2_LEFTOVERS,
    VERSION_TOO_OLD,

    // Membership
    REMOVAL_APPLIED_TWICE,
    REMOVED,
    INITIAL_CLUSTER_MISMATCH,
    PEER_URL_MISMATCH,
    BOOTSTRAP_PEERS_UNREACHABLE,
    TWO_CLUSTERS,
    LOST_WRITES,
    CA_NOT_RELOADED,
    CLUSTER_ID_MISMATCH,
    MEMBER_ID_MISMATCH,
    MEMBER_NOT_STARTED,

    // TLS
    CERTIFICATE_EXPIRED,
    CERTIFICATE_AUTHORITY,
    CERTIFICATE_NAMES,
    TLS_REJECTED,

    // Cluster state and performance
    MEMBER_STALLED,
    NO_QUORUM,
    QUORUM_UNKNOWN,
    CORRUPT,
    NO_SPACE,
    MEMBER_ABSENT,
    MEMBER_FLAPPING,
    CLOCK_DRIFT,
    PEER_UNREACHABLE,
    SLOW_DISK,
    DISK_HUNG,
    PROCESS_FROZEN,
    CRASHED,
    CPU_STARVED,
    OVERLOADED,
    SLOW_NETWORK,
    FREQUENT_ELECTIONS,
    MEMORY_LIMIT,
    OPEN_FILES,
    DISK_FREE,
    CERTIFICATE_EXPIRY,

    // Exits without a more specific diagnosis
    SETTINGS_REJECTED,
    CRASHED_LOADING_DATA,
    UNKNOWN_ERROR,

    // Reported by the preflight
    PREFLIGHT,
    START_BLOCKED,
    VOLUME_NOT_MOUNTED
}
