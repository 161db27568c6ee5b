package io.etcdagent.protocol;

import static io.etcdagent.protocol.OperationKind.DEFRAGMENT;
import static io.etcdagent.protocol.OperationKind.GUARD;
import static io.etcdagent.protocol.OperationKind.JOIN;
import static io.etcdagent.protocol.OperationKind.LEAVE;
import static io.etcdagent.protocol.OperationKind.REBOOT_LOCK;
import static io.etcdagent.protocol.OperationKind.REBUILD;
import static io.etcdagent.protocol.OperationKind.RECOVER;
import static io.etcdagent.protocol.OperationKind.REMOVE;
import static io.etcdagent.protocol.OperationKind.RESTART;
import static io.etcdagent.protocol.OperationKind.START;
import static io.etcdagent.protocol.OperationKind.STOP;

import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Identifies a gate. Messages carry the wire name as a string, so that a client can still display a gate that was added
 * in a later version of the agent.
 *
 * <p>A gate that can be overridden has a description and the operations that allow it. The agent validates requests
 * against this list, and {@code --help}, the man page and the OpenAPI document are generated from it.
 */
public enum GateId implements WireEnum {
    // Before a stop
    UNIT_STATE,
    CLUSTER_REACHABLE,
    ALL_MEMBERS_STARTED,
    OTHERS_HEALTHY("All other voters are healthy.", LEAVE),
    QUORUM_AFTER_STOP,
    NO_ALARM(
            "No alarm is active in the cluster.",
            RESTART,
            START,
            DEFRAGMENT,
            RECOVER,
            JOIN,
            REBUILD,
            STOP,
            LEAVE,
            GUARD,
            REBOOT_LOCK),
    NO_LEARNER_JOINING("No other member is joining.", RESTART, STOP, DEFRAGMENT),
    ONE_LEADER,
    CAUGHT_UP("The other voters have applied almost everything that is committed.", RESTART, STOP, DEFRAGMENT, LEAVE),
    NO_OTHER_DISRUPTION,
    LOCK_AVAILABLE,
    SAME_MEMBER("This host has the peer address of the member to remove, unlike a clone of its host.", RECOVER, LEAVE),
    PEER_CONNECTIVITY("The member can make new connections to its peers, and they are stable.", RESTART, STOP, START),
    NO_BOUND_UNITS(
            "No running unit has BindsTo= on etcd. If you override this, start those units again yourself.",
            RESTART,
            STOP,
            RECOVER,
            JOIN,
            REBUILD,
            LEAVE),
    START_AT_BOOT,
    DISK_SPACE("There is room for a copy of the database file.", DEFRAGMENT),
    NO_SNAPSHOT("The member is not sending a snapshot.", DEFRAGMENT),
    PREFLIGHT(
            "etcd is expected to start as configured, to rejoin and to accept writes, and does not turn off a v2 API that has keys. An unsafe start cannot be overridden.",
            RESTART,
            STOP,
            RECOVER,
            JOIN,
            REBUILD),

    // Before a start
    NO_LIVE_OWNER(
            "No other operator's command is still running on the stopped member. Not checked without a quorum.", START),

    // After a start
    UNIT_ACTIVE,
    RESTARTED,
    LOCAL_LINEARIZABLE_READ,
    APPLIED_CAUGHT_UP,
    SAME_MEMBERS,
    DATA_NOT_BEHIND,
    SETTLED(
            "After the start, the member has stayed healthy for the settle time.",
            RESTART,
            START,
            DEFRAGMENT,
            RECOVER,
            JOIN,
            REBUILD),

    // Before a recovery
    MEMBER_IDENTIFIED,
    MEMBER_DEAD,
    ETCD_BINARY,
    DATA_DIRECTORY,

    // Before a join
    NOT_A_MEMBER,
    CAN_ADD_LEARNER,
    UNIQUE_MEMBER,

    // Before a rebuild
    NO_QUORUM,
    DATA_SOURCE,
    INTACT_DATA("The data for the new cluster is not corrupt.", REBUILD),
    SAME_CLUSTER("The backup is of this cluster, judging by the IDs and the peer URLs of its members.", REBUILD),
    AGENT_ADMITTED("The restored users include that of this agent, with its present password.", REBUILD),
    NOT_REBUILT(
            "The rebuild for which a member was stopped has not happened. Override this only if that rebuild's host will never run a new cluster.",
            START,
            REBUILD),

    // Before data is given up
    LOSS_ACCEPTED,

    // Before a member is removed
    HOST_LOST("The host of the member to remove is reachable and proves that its etcd is not running.", REMOVE, JOIN),

    // Before the NOSPACE alarm is cleared
    NOSPACE_ACTIVE,
    ALL_MEMBERS_HEALTHY,
    COMPACTION_HELPS,

    // Before a rollout
    ALL_AGENTS_RUNNING,

    NO_OTHER_ROLLOUT,
    SAME_FILES("No host of the list lacks a file that the command names and another host has.", RESTART),

    // Before an upgrade
    UPGRADE_PATH,
    UPGRADE_CHECKED,
    SETTINGS_SUPPORTED,
    NO_V2_DATA("etcd has no keys of the v2 API. No backup has them, and a new cluster starts without them.", REBUILD),
    STORED_MEMBERS;

    private final String description;

    @SuppressWarnings("ImmutableEnumChecker") // Set.of is immutable.
    private final Set<OperationKind> overridableIn;

    GateId() {
        this("");
    }

    GateId(String description, OperationKind... overridableIn) {
        this.description = description;
        this.overridableIn = Set.of(overridableIn);
    }

    /** Returns the condition under which the gate passes, or an empty string if it can never be overridden. */
    public String description() {
        return description;
    }

    /** Returns the names of the gates that a request of this kind may override. */
    public static List<String> overridableNames(OperationKind kind) {
        OperationKind whole = kind.isPartOfRebuild() ? REBUILD : kind;
        return Stream.of(values())
                .filter(id -> id.overridableIn.contains(kind.beginsRestart() ? RESTART : whole))
                .map(GateId::wireName)
                .toList();
    }

    /** Returns the gate with the given wire name, or empty if this version has no such gate. */
    public static Optional<GateId> find(String wireName) {
        return WireEnum.find(values(), wireName);
    }

    /** Returns the gates with the given wire names, skipping unknown names. */
    public static Set<GateId> findAll(Collection<String> wireNames) {
        return wireNames.stream().flatMap(name -> find(name).stream()).collect(Collectors.toUnmodifiableSet());
    }
}
