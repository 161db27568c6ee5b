package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import java.util.List;
import java.util.Set;

/**
 * Finds the facts that the {@link Preflight} leaves out, because a start must not wait for them: they take a read of a whole
 * file, a call to etcd, or several to systemd.
 */
public interface Examiner {

    /** The facts that {@link #examine} finds. */
    Set<Kind> FACTS = Set.of(
            Kind.WAL_UNUSABLE,
            Kind.WAL_NOT_CHECKED,
            Kind.DATABASE_DAMAGED,
            Kind.LOGIN_NOT_ROOT,
            Kind.LEADER_NOT_MOVABLE,
            Kind.VOLUME_NOT_AT_BOOT);

    /** Runs those checks whose facts concern the procedure. Of the database, it returns only the damage that is known. */
    List<PreflightFinding> examine(Procedure procedure);

    /** Reads every key of the running member's database without involving etcd, so that any damage becomes known. */
    default void scanDatabase() {}
}
