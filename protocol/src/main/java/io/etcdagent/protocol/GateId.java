package io.etcdagent.protocol;

import java.util.Collection;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Identifies a gate. Messages carry the wire name as a string, so that a client can still display a gate that was added
 * in a later version of the agent.
 */
public enum GateId implements WireEnum {
    // Before a stop
    UNIT_STATE,
    CLUSTER_REACHABLE,
    ALL_MEMBERS_STARTED,
    OTHERS_HEALTHY,
    QUORUM_AFTER_STOP,
    NO_ALARM,
    NO_LEARNER_JOINING,
    ONE_LEADER,
    CAUGHT_UP,
    STABLE_QUORUM,
    NO_OTHER_DISRUPTION,
    LOCK_AVAILABLE,
    SAME_MEMBER,
    PEER_TLS,
    DISK_SPACE,
    NO_SNAPSHOT,
    PREFLIGHT,

    // After a start
    UNIT_ACTIVE,
    RESTARTED,
    LOCAL_LINEARIZABLE_READ,
    APPLIED_CAUGHT_UP,
    SAME_MEMBERS,
    DATA_NOT_BEHIND,
    SETTLED,

    // Before a recovery
    MEMBER_IDENTIFIED,
    MEMBER_DEAD,
    ETCD_BINARY,
    DATA_DIRECTORY,

    // Before a join
    NOT_A_MEMBER,
    CAN_ADD_LEARNER,
    UNIQUE_MEMBER,
    PEER_CONNECTIVITY,

    // Before a rebuild
    NO_QUORUM,
    DATA_SOURCE,
    INTACT_DATA,

    // Before data is given up
    LOSS_ACCEPTED,

    // Before a member is removed or updated
    HOST_LOST,
    REMAINING_QUORUM,
    PEER_URL,
    PEER_LISTENER,

    // Before the NOSPACE alarm is cleared
    NOSPACE_ACTIVE,
    NO_OTHER_ALARM,
    ALL_MEMBERS_HEALTHY,
    LOCK_FREE,

    // Before a rollout
    ALL_AGENTS_RUNNING,
    HOOK_RUNNABLE,
    CLUSTER_KEY,
    NO_OTHER_ROLLOUT,

    // Before an upgrade
    UPGRADE_PATH,
    ALL_HOSTS_CHECKED,
    SETTINGS_SUPPORTED,
    NO_V2_DATA,
    STORED_MEMBERS;

    /** Returns the gate with the given wire name, or empty if this version has no such gate. */
    public static Optional<GateId> find(String wireName) {
        return Stream.of(values()).filter(id -> id.wireName().equals(wireName)).findFirst();
    }

    /** Returns the gates with the given wire names, skipping unknown names. */
    public static Set<GateId> findAll(Collection<String> wireNames) {
        return wireNames.stream().flatMap(name -> find(name).stream()).collect(Collectors.toUnmodifiableSet());
    }
}
