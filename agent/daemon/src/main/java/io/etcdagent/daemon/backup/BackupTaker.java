package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.backup.BackupFiles.Created;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.DataReader.MemberFinder;
import io.etcdagent.daemon.inspect.SnapshotException;
import io.etcdagent.daemon.operation.preflight.Examiner;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.protocol.transfer.TransferProgress;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Takes one backup, if the member's state allows it.
 *
 * @param onDamage receives what is wrong with the local member's database, if its copy has shown that
 */
public record BackupTaker(
        BackupFiles files, MemberFinder memberFinder, Examiner examiner, Consumer<String> onDamage, Time time) {

    /**
     * Returns the backup, whether or not it is verified.
     *
     * @throws SnapshotException if there is none
     */
    Created take(ClusterView view, LostFiles lost, Consumer<TransferProgress> onProgress) throws SnapshotException {
        requireNoBlockingFact();
        ProvenCopy.Choice choice = BackupCandidates.choose(view, lost);
        if (choice.serving().isEmpty()) {
            requireSoundLocalMember(view, choice.fallback().name());
        }
        Created created = files.create(memberFinder, choice, findMembersWithExpiry(view), onProgress);
        if (created.proof().source().equals(choice.fallback())) {
            created.proof().damage().ifPresent(onDamage);
        }
        return created;
    }

    /** After data loss or a divergence, an old backup may be the only copy of the lost writes, so none expires. */
    private static Set<String> findMembersWithExpiry(ClusterView view) {
        boolean sound = view.dataLoss().equals(DataLoss.NONE) && !BackupCandidates.hasNoSoundMajority(view);
        return view.allMembers().stream()
                .filter(member -> sound)
                .map(member -> member.id().hex())
                .collect(Collectors.toSet());
    }

    private static void requireSoundLocalMember(ClusterView view, String name) throws SnapshotException {
        if (view.localId().filter(view.dataLoss().members()::containsKey).isPresent()) {
            throw new SnapshotException(name + " was rolled back and may lack acknowledged writes.");
        }
        if (view.localMember().filter(view::isDiverged).isPresent()) {
            throw new SnapshotException("The data of " + name
                    + " differs from that of the other members. Take the backup on one of their hosts.");
        }
    }

    private void requireNoBlockingFact() throws SnapshotException {
        List<PreflightFinding> blockers =
                new PreflightReport(examiner.examine(Procedure.BACKUP)).blockers(Procedure.BACKUP);
        if (!blockers.isEmpty()) {
            throw new SnapshotException(
                    blockers.get(0).message() + " " + blockers.get(0).remedy() + ".");
        }
    }
}
