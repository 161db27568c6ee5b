package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.KnownDamage;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.operation.preflight.FactTable.Effect;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Examines the member on this host.
 *
 * @param wal runs the {@link WalCheck}
 * @param scan reads the database, and adds what it finds to the known damage
 */
public record MemberExaminer(
        Supplier<Optional<PreflightFinding>> wal,
        KnownDamage damage,
        Runnable scan,
        LoginCheck login,
        BootVolumeCheck volumes,
        Supplier<ClusterView> cluster)
        implements Examiner {

    @Override
    public List<PreflightFinding> examine(Procedure procedure) {
        List<PreflightFinding> findings = new ArrayList<>();
        if (concerns(procedure, Kind.WAL_UNUSABLE)) {
            wal.get().ifPresent(findings::add);
        }
        if (concerns(procedure, Kind.DATABASE_DAMAGED)) {
            findDamage(damage, cluster.get()).ifPresent(findings::add);
        }
        // A join asks the cluster that it joins, which is not this agent's yet.
        if (procedure != Procedure.JOIN && concerns(procedure, Kind.LOGIN_NOT_ROOT, Kind.LEADER_NOT_MOVABLE)) {
            findings.addAll(login.check(cluster.get()));
        }
        if (concerns(procedure, Kind.VOLUME_NOT_AT_BOOT)) {
            findings.addAll(volumes.check());
        }
        return findings;
    }

    @Override
    public void scanDatabase() {
        scan.run();
    }

    /** Returns the known damage as a finding. What to do about it is up to the planner. */
    public static Optional<PreflightFinding> findDamage(KnownDamage damage, ClusterView cluster) {
        String name = cluster.localMember().map(Member::label).orElse("this member");
        return damage.find()
                .map(problem -> new PreflightFinding(
                        Kind.DATABASE_DAMAGED,
                        "The database of " + name + " is damaged: " + problem + ". etcd would crash at its next start.",
                        List.of()));
    }

    private static boolean concerns(Procedure procedure, Kind... facts) {
        return Stream.of(facts).anyMatch(fact -> FactTable.effectOf(fact, procedure) != Effect.NONE);
    }
}
