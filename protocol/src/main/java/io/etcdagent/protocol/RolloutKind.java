package io.etcdagent.protocol;

/** What a rollout does to each member. */
public enum RolloutKind implements WireEnum {
    /** See {@link OperationKind#RESTART}. */
    RESTART("Rolling restart", "restart", RequestKind.ROLLING_RESTART),

    /** See {@link OperationKind#DEFRAGMENT}. */
    DEFRAGMENT("Rolling defragmentation", "defragment", RequestKind.ROLLING_DEFRAGMENT),

    /** A restart with a caller's command, on the member's host or on the caller's machine. */
    COMMAND("Rolling restart", "restart", RequestKind.ROLLING_RESTART),

    /** A reboot, with or without a command before it. */
    REBOOT("Rolling reboot", "reboot", RequestKind.ROLLING_REBOOT),

    /** A restart whose command installs another version of etcd. */
    UPGRADE("Upgrade", "upgrad", RequestKind.ROLLING_UPGRADE);

    private final String displayName;
    private final String verbStem;
    private final RequestKind request;

    RolloutKind(String displayName, String verbStem, RequestKind request) {
        this.displayName = displayName;
        this.verbStem = verbStem;
        this.request = request;
    }

    /** Returns the capitalized name for use in messages. */
    public String displayName() {
        return displayName;
    }

    /** Returns the status label for a member that is in progress, such as "restarting". */
    public String presentParticiple() {
        return verbStem + "ing";
    }

    /** Returns the status label for a member whose operation succeeded, such as "restarted". */
    public String pastParticiple() {
        return verbStem + "ed";
    }

    /** Returns what the history calls such a rollout. */
    public RequestKind request() {
        return request;
    }

    /** Returns whether a client does the work. The agents then only keep the record, and never act on it. */
    public boolean needsClient() {
        return this != RESTART && this != DEFRAGMENT;
    }

    /** Returns the operation whose gates apply to each member. */
    public OperationKind operation() {
        return this == DEFRAGMENT ? OperationKind.DEFRAGMENT : OperationKind.RESTART;
    }
}
