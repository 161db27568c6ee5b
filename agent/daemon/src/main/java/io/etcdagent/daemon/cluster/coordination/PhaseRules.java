package io.etcdagent.daemon.cluster.coordination;

import static io.etcdagent.protocol.Phase.ADD;
import static io.etcdagent.protocol.Phase.BOOTSTRAP;
import static io.etcdagent.protocol.Phase.CATCH_UP;
import static io.etcdagent.protocol.Phase.CLEANUP;
import static io.etcdagent.protocol.Phase.COMPACT;
import static io.etcdagent.protocol.Phase.COMPARE;
import static io.etcdagent.protocol.Phase.DEFRAGMENT;
import static io.etcdagent.protocol.Phase.MOVE_ASIDE;
import static io.etcdagent.protocol.Phase.PROMOTE;
import static io.etcdagent.protocol.Phase.REMOVE;
import static io.etcdagent.protocol.Phase.RESCUE_TIMER;
import static io.etcdagent.protocol.Phase.START;
import static io.etcdagent.protocol.Phase.STOP;
import static io.etcdagent.protocol.Phase.VERIFY;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.util.Collections;
import java.util.EnumSet;
import java.util.Set;

/**
 * Determines what an operation may have done to etcd, given the last phase in its checkpoint or disruption record. A
 * phase is recorded before it starts, so it may or may not have taken effect.
 *
 * <p>The sets are explicit so that crash recovery does not depend on the declaration order of {@link Phase}.
 */
public final class PhaseRules {

    private static final Set<Phase> START_REACHED = EnumSet.of(START, CATCH_UP, PROMOTE, VERIFY, COMPARE, CLEANUP);
    private static final Set<Phase> MEMBERSHIP_CHANGE_COMMITTED =
            union(START_REACHED, REMOVE, ADD, BOOTSTRAP, MOVE_ASIDE);
    private static final Set<Phase> STOP_REACHED = union(MEMBERSHIP_CHANGE_COMMITTED, STOP, Phase.STOPPED);
    private static final Set<Phase> TIMER_REACHED = union(STOP_REACHED, RESCUE_TIMER);
    private static final Set<Phase> MAINTENANCE_REACHED = union(TIMER_REACHED, COMPACT, DEFRAGMENT);

    private static final Set<Phase> RECORD_REACHED = union(MAINTENANCE_REACHED, Phase.RECORD);

    private PhaseRules() {}

    private static Set<Phase> union(Set<Phase> phases, Phase... additionalPhases) {
        Set<Phase> union = EnumSet.copyOf(phases);
        Collections.addAll(union, additionalPhases);
        return union;
    }

    /** Returns whether an operation that leaves etcd running may have begun its work. */
    static boolean hasReachedWork(Phase phase) {
        return MAINTENANCE_REACHED.contains(phase);
    }

    public static boolean hasReachedStop(Phase phase) {
        return STOP_REACHED.contains(phase);
    }

    /**
     * Returns whether a membership change is past its point of no return. That point is usually {@link Phase#REMOVE}.
     * For a rebuild, which removes no member, it is {@link Phase#MOVE_ASIDE}.
     */
    static boolean hasReachedChange(Phase phase) {
        return MEMBERSHIP_CHANGE_COMMITTED.contains(phase);
    }

    public static boolean mayHaveWrittenRecord(Phase phase) {
        return RECORD_REACHED.contains(phase);
    }

    public static boolean mayHaveArmedTimer(Phase phase) {
        return TIMER_REACHED.contains(phase);
    }

    /** Returns whether the operation may have stopped, compacted or defragmented etcd. */
    public static boolean mayHaveAffectedEtcd(OperationKind kind, Phase phase) {
        return (kind.leavesEtcdRunning() ? MAINTENANCE_REACHED : STOP_REACHED).contains(phase);
    }

    /** Returns whether the phase comes after {@link Phase#STOP}. */
    public static boolean isAfterStop(Phase phase) {
        return phase != STOP && STOP_REACHED.contains(phase);
    }

    /** Returns whether the operation is starting etcd or has started it. */
    public static boolean hasReachedStart(OperationKind kind, Phase phase) {
        return !kind.leavesEtcdRunning() && kind != OperationKind.LEAVE && START_REACHED.contains(phase);
    }
}
