package io.etcdagent.protocol;

import static io.etcdagent.protocol.OperationField.ACCEPT_LOSS;
import static io.etcdagent.protocol.OperationField.ALLOW_OUTAGE;
import static io.etcdagent.protocol.OperationField.BACKUP;
import static io.etcdagent.protocol.OperationField.CLUSTER;
import static io.etcdagent.protocol.OperationField.CONTENTS;
import static io.etcdagent.protocol.OperationField.ENDPOINT;
import static io.etcdagent.protocol.OperationField.FAILURE;
import static io.etcdagent.protocol.OperationField.IF_REQUIRED;
import static io.etcdagent.protocol.OperationField.KEEP_REVISIONS;
import static io.etcdagent.protocol.OperationField.MEMBER;
import static io.etcdagent.protocol.OperationField.PREPARED;
import static io.etcdagent.protocol.OperationField.PROGRAM;
import static io.etcdagent.protocol.OperationField.START_ETCD;
import static io.etcdagent.protocol.OperationField.TARGET_VERSION;
import static io.etcdagent.protocol.OperationKind.Trait.AWAITS_START;
import static io.etcdagent.protocol.OperationKind.Trait.BEGINS_RESTART;
import static io.etcdagent.protocol.OperationKind.Trait.CREATES_MEMBER;
import static io.etcdagent.protocol.OperationKind.Trait.ENDS_WITH_BOOT;
import static io.etcdagent.protocol.OperationKind.Trait.LEAVES_ETCD_RUNNING;
import static io.etcdagent.protocol.OperationKind.Trait.PART_OF_REBUILD;
import static io.etcdagent.protocol.OperationKind.Trait.STOPS_ETCD;

import java.util.Set;

/**
 * The operations that an agent can run on its local member. Each declares its name in messages, its traits, the fields
 * that a request must have, and those that it may have.
 */
@SuppressWarnings("ImmutableEnumChecker") // Set.of is immutable.
public enum OperationKind implements WireEnum {

    /** Stops etcd, starts it and waits until it has caught up. */
    RESTART("Restart", Set.of(STOPS_ETCD, BEGINS_RESTART), Set.of(), Set.of(IF_REQUIRED, ALLOW_OUTAGE)),

    /** Stops etcd and keeps it down, retaining the disruption record until the next start. */
    STOP("Stop", Set.of(STOPS_ETCD, AWAITS_START), Set.of(), Set.of(ALLOW_OUTAGE)),

    /** Like {@link #STOP}, while the caller runs a command. A boot ends it too, because that ends the command. */
    STOP_FOR_COMMAND(
            "Restart",
            Set.of(STOPS_ETCD, AWAITS_START, ENDS_WITH_BOOT, BEGINS_RESTART),
            Set.of(),
            Set.of(PROGRAM, ALLOW_OUTAGE)),

    /**
     * Like {@link #STOP_FOR_COMMAND}, for a command that installs another version of etcd. Has further gates, is skipped if
     * that version runs already, and makes the start fail unless it runs afterward.
     */
    STOP_FOR_UPGRADE(
            "Upgrade",
            Set.of(STOPS_ETCD, AWAITS_START, ENDS_WITH_BOOT, BEGINS_RESTART),
            Set.of(TARGET_VERSION),
            Set.of()),
    /**
     * Stops etcd so that the caller can reboot the host, and retains the record until the member is healthy after the
     * boot. Can follow a {@link #STOP_FOR_COMMAND} with the same request ID.
     */
    STOP_FOR_REBOOT(
            "Reboot",
            Set.of(STOPS_ETCD, AWAITS_START, ENDS_WITH_BOOT, BEGINS_RESTART),
            Set.of(),
            Set.of(IF_REQUIRED, ALLOW_OUTAGE)),

    /** Starts etcd after a stop and waits until it has caught up. */
    START("Start", Set.of(), Set.of(), Set.of(FAILURE, ALLOW_OUTAGE)),

    /** Like {@link #GUARD}, for a reboot. Retains the record until the reboot or the next start. Cannot be requested. */
    REBOOT_LOCK("Reboot lock", Set.of(AWAITS_START, ENDS_WITH_BOOT), Set.of(), Set.of()),

    /** Allows a systemd job to restart etcd, retaining the disruption record until the member is healthy or dead. */
    GUARD("Guarded stop", Set.of(AWAITS_START), Set.of(), Set.of()),

    /** Rewrites the database file without its free pages. etcd keeps running but does not respond. */
    DEFRAGMENT("Defragmentation", Set.of(LEAVES_ETCD_RUNNING), Set.of(), Set.of(IF_REQUIRED, ALLOW_OUTAGE)),

    /** Replaces the failed local member with a new one that replicates its data from the other members. */
    RECOVER("Recovery", Set.of(STOPS_ETCD, CREATES_MEMBER), Set.of(), Set.of(ACCEPT_LOSS)),

    /** Creates a new single-member cluster from the local data after a permanent loss of quorum. */
    REBUILD("Rebuild", Set.of(STOPS_ETCD, CREATES_MEMBER, PART_OF_REBUILD), Set.of(), Set.of(ACCEPT_LOSS, PREPARED)),

    /** Creates a new single-member cluster from a backup. */
    RESTORE(
            "Restore",
            Set.of(STOPS_ETCD, CREATES_MEMBER, PART_OF_REBUILD),
            Set.of(BACKUP),
            Set.of(ACCEPT_LOSS, PREPARED)),

    /** Checks whether this host could join a cluster that is yet to be created. Always a dry run. */
    CHECK_JOIN("Check", Set.of(LEAVES_ETCD_RUNNING, PART_OF_REBUILD), Set.of(CONTENTS), Set.of()),

    /**
     * Does the part of a rebuild or a restore that is possible while etcd runs: checks the gates, and stages and tests
     * a backup.
     */
    PREPARE_REBUILD("Preparation", Set.of(CREATES_MEMBER, PART_OF_REBUILD), Set.of(), Set.of(BACKUP, ACCEPT_LOSS)),

    /** Stops etcd and keeps it from starting, for a rebuild or a restore on another host. May cost the quorum. */
    STOP_FOR_REBUILD(
            "Stop", Set.of(STOPS_ETCD, AWAITS_START, PART_OF_REBUILD), Set.of(ACCEPT_LOSS), Set.of(BACKUP, MEMBER)),

    /** Undoes a {@link #PREPARE_REBUILD} or a {@link #STOP_FOR_REBUILD}. Refused if this host has been rebuilt. */
    RELEASE("Return to the old data", Set.of(STOPS_ETCD, PART_OF_REBUILD), Set.of(), Set.of(CLUSTER, START_ETCD)),

    /** Clears the NOSPACE alarm by compacting, defragmenting each member in turn and disarming the alarm. */
    CLEAR_ALARM("NOSPACE cleanup", Set.of(LEAVES_ETCD_RUNNING), Set.of(), Set.of(KEEP_REVISIONS)),

    /** Adds this host to an existing cluster as a new member. */
    JOIN("Join", Set.of(STOPS_ETCD, CREATES_MEMBER), Set.of(ENDPOINT), Set.of(CLUSTER, MEMBER, ACCEPT_LOSS)),

    /** Removes the local member from the cluster, stops etcd and moves its data aside. */
    LEAVE("Leave operation", Set.of(STOPS_ETCD), Set.of(), Set.of()),

    /** Removes another member, which must be dead, from the cluster. The local etcd keeps running. */
    REMOVE("Removal", Set.of(LEAVES_ETCD_RUNNING), Set.of(MEMBER), Set.of());

    /** What several kinds have in common. */
    public enum Trait {
        /** The agent itself may stop etcd, rather than permit another program's job. */
        STOPS_ETCD,
        /** It can do its work while etcd runs. A defragmentation may choose to stop etcd all the same. */
        LEAVES_ETCD_RUNNING,
        /** The operation stays in effect until etcd is explicitly started. */
        AWAITS_START,
        /** A boot of the host takes the place of that start. */
        ENDS_WITH_BOOT,
        /** It is a restart, or the stop with which a caller begins one. These have the same gates. */
        BEGINS_RESTART,
        /** It creates a new local member, or stages the data of one. The old member may be down and its ID unknown. */
        CREATES_MEMBER,
        /** It serves a rebuild or a restore, and so needs no quorum, no lock and no known member. */
        PART_OF_REBUILD
    }

    private final String displayName;
    private final Set<Trait> traits;
    private final Set<OperationField> requiredFields;
    private final Set<OperationField> optionalFields;

    OperationKind(
            String displayName,
            Set<Trait> traits,
            Set<OperationField> requiredFields,
            Set<OperationField> optionalFields) {
        this.displayName = displayName;
        this.traits = traits;
        this.requiredFields = requiredFields;
        this.optionalFields = optionalFields;
    }

    /** Returns the capitalized name for use in messages. */
    public String displayName() {
        return displayName;
    }

    public boolean requires(OperationField field) {
        return requiredFields.contains(field);
    }

    public boolean allows(OperationField field) {
        return requires(field) || optionalFields.contains(field);
    }

    /** See {@link Trait#STOPS_ETCD}. */
    public boolean stopsEtcd() {
        return traits.contains(STOPS_ETCD);
    }

    /** See {@link Trait#LEAVES_ETCD_RUNNING}. */
    public boolean leavesEtcdRunning() {
        return traits.contains(LEAVES_ETCD_RUNNING);
    }

    /** See {@link Trait#AWAITS_START}. */
    public boolean needsExplicitStart() {
        return traits.contains(AWAITS_START);
    }

    /** See {@link Trait#ENDS_WITH_BOOT}. */
    public boolean endsWithBoot() {
        return traits.contains(ENDS_WITH_BOOT);
    }

    /** See {@link Trait#BEGINS_RESTART}. */
    public boolean beginsRestart() {
        return traits.contains(BEGINS_RESTART);
    }

    /** See {@link Trait#CREATES_MEMBER}. */
    public boolean createsNewMember() {
        return traits.contains(CREATES_MEMBER);
    }

    /** See {@link Trait#PART_OF_REBUILD}. */
    public boolean isPartOfRebuild() {
        return traits.contains(PART_OF_REBUILD);
    }

    /** Returns whether the operation only permits a job of systemd, which stops etcd. */
    public boolean isGuard() {
        return !stopsEtcd() && needsExplicitStart();
    }

    /** Returns whether the operation changes the local member's entry in the member list. The member may be down. */
    public boolean changesLocalMember() {
        return createsNewMember() || this == LEAVE;
    }

    /** Returns whether the operation can run on a host whose member is down, unknown or gone. */
    public boolean needsNoMember() {
        return changesLocalMember() || isPartOfRebuild();
    }

    /** Returns whether the operation changes the member list, in which case it is resumed after an interruption. */
    public boolean changesMembership() {
        return changesLocalMember() || this == REMOVE;
    }

    /** Returns the message stating that the operation had no effect. */
    public String noChangeMessage() {
        return beginsRestart() || needsExplicitStart() ? "Nothing was stopped." : "Nothing was changed.";
    }
}
