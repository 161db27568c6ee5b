package io.etcdagent.daemon.space;

import static io.etcdagent.daemon.operation.gates.GateResult.fail;
import static io.etcdagent.daemon.operation.gates.GateResult.pass;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/**
 * The gates of a defragmentation. Above all, the member's disk must have room for the temporary database file. Without
 * enough space, etcd versions before 3.6 may panic, and the partial file fills the disk (etcd issues 15001 and 18810).
 */
final class DefragmentGates {

    private static final String FREE_SPACE_REMEDY = "Free up disk space or grow the file system.";

    private DefragmentGates() {}

    /** Checks that a member is sending no snapshot. A defragmentation would block all requests until the transfer ends. */
    static GateView checkNoSnapshot(Optional<Boolean> sending, Set<GateId> overrides) {
        GateResult result = pass("The member is not sending a snapshot.");
        if (sending.isEmpty()) {
            result = fail("Cannot read etcd's metrics, which show whether it is sending a snapshot.")
                    .withRetry(RetryOption.override(GateId.NO_SNAPSHOT));
        } else if (sending.get()) {
            result = fail("The member is sending a snapshot.", "Retry when the transfer has ended.");
        }
        return result.toView(GateId.NO_SNAPSHOT, false, overrides);
    }

    /**
     * Checks the local member's disk before a defragmentation. The gate is hard if the free space is known, and soft if the
     * agent cannot measure it.
     */
    public static GateView checkLocalDisk(ClusterView cluster, OptionalLong freeBytes, Set<GateId> overrides) {
        Optional<MemberStatus> status = cluster.localStatus();
        if (status.isEmpty()) {
            return fail("The local member does not report its database size.", NextStep.findCause())
                    .toView(GateId.DISK_SPACE);
        }
        String label = cluster.label(status.get().memberId());
        long requiredBytes = status.get().defragmentSpaceBytes();
        if (freeBytes.isEmpty()) {
            return fail(
                            describeUnknownSpace(label, requiredBytes),
                            NextStep.here("To check the free space", new Shell("df -h")))
                    .withRetry(RetryOption.override(GateId.DISK_SPACE))
                    .toView(GateId.DISK_SPACE, false, overrides);
        }
        return compare(label, requiredBytes, freeBytes.getAsLong()).toView(GateId.DISK_SPACE);
    }

    /**
     * Checks a local or remote member before it is defragmented to clear the NOSPACE alarm. The next steps point to the
     * member's host, where an agent can measure the disk directly.
     *
     * @param etcdctl an etcdctl command for that member
     */
    public static GateView checkDiskForAlarmClearing(
            MemberObservation observation,
            boolean isLocal,
            OptionalLong freeBytes,
            Etcdctl etcdctl,
            Spelling spelling) {
        Member member = observation.member();
        long requiredBytes = observation.status().orElseThrow().defragmentSpaceBytes();
        NextStep clearOnHost = spelling.spell(Steps.CLEAR_ALARM.withPurpose("").on(member.hostName()));
        if (freeBytes.isPresent()) {
            return compare(member.label(), requiredBytes, freeBytes.getAsLong(), clearOnHost)
                    .toView(GateId.DISK_SPACE);
        }
        NextStep defragment = spelling.here(
                (isLocal ? "Check the free space on this host" : "If that host has no agent, check its free space")
                        + ". Then",
                etcdctl.with("--command-timeout", "1h", "defrag"));
        NextStep clear = spelling.spell(Steps.CLEAR_ALARM.withPurpose("After that"));
        String evidence = describeUnknownSpace(member.label(), requiredBytes);
        GateResult result =
                isLocal ? fail(evidence, defragment, clear) : fail(evidence, clearOnHost, defragment, clear);
        return result.toView(GateId.DISK_SPACE);
    }

    private static GateResult compare(String label, long requiredBytes, long freeBytes, NextStep... nextSteps) {
        String evidence = label + " needs " + FileSize.format(requiredBytes)
                + " of free disk space to defragment and has " + FileSize.format(freeBytes);
        return freeBytes >= requiredBytes
                ? pass(evidence + ".")
                : fail(
                        evidence + " (" + FileSize.format(requiredBytes - freeBytes) + " short).",
                        FREE_SPACE_REMEDY,
                        nextSteps);
    }

    private static String describeUnknownSpace(String label, long requiredBytes) {
        return label + " needs " + FileSize.format(requiredBytes)
                + " of free disk space to defragment, but its free space is unknown.";
    }
}
