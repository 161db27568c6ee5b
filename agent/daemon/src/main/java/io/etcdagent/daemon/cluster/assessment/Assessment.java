package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Step;
import java.util.List;
import java.util.Optional;

/**
 * The state of this host and its cluster. A value may be unknown, but never contradicts the evidence.
 *
 * @param findings the cluster that this agent knows, and what is wrong with it
 * @param target the cluster that this host should be in: the successor once it has been observed, or else {@code
 *     cluster}. The membership, the data and the unique writes are relative to it
 * @param member this host's entry in the member list of {@code target}
 * @param dataLocked whether another process provably has the data open for writing; false unless examined
 * @param start whether etcd may be started with the data that it has
 * @param starting whether a running etcd may only need more time to become ready
 * @param examined whether etcd's data and log were read
 * @param remedy the manual fix for the most severe fault that has one
 * @param disruption the disruption record of {@code target}
 * @param refusingPeers the serving voters of {@code target} whose peer URLs refuse new connections; empty unless examined
 * @param peerUrlTaken whether the listed peer URL of this host's member accepts connections at an address that this host
 *     lacks, as on a clone or behind NAT; false unless examined
 * @param cause the diagnosis, as a sentence
 * @param failure the diagnosis, if it is one of the catalog or the preflight rather than a finding of {@code cluster}
 * @param logLine the line of etcd's log that shows the cause. It may contain secrets, so it belongs in no message
 * @param settingsInError the settings that etcd's error or the preflight is about, unless the data is the cause
 * @param osError the error of the operating system that etcd or systemd states
 */
public record Assessment(
        Host host,
        Findings findings,
        ClusterView target,
        Optional<Member> member,
        Membership membership,
        Data data,
        boolean dataLocked,
        FirstStart firstStart,
        UniqueWrites uniqueWrites,
        StartVerdict start,
        ProcessState process,
        boolean starting,
        Intent intent,
        boolean examined,
        Optional<Remedy> remedy,
        Optional<Disruption> disruption,
        List<Member> refusingPeers,
        boolean peerUrlTaken,
        String cause,
        Optional<DiagnosisId> failure,
        Optional<String> logLine,
        List<ConfigItem> settingsInError,
        Optional<OsError> osError) {

    /**
     * What is needed to spell commands for this host.
     *
     * @param config etcd's settings, if they are readable
     * @param rebuildSource the local source that loses least; looked for only without a quorum, or after a loss of writes
     * @param peerSettings those of etcd's next start, if the preflight could read them
     * @param pod likewise, if etcd runs as a static pod
     */
    public record Host(
            NodeIdentity node,
            Optional<LocalMember> config,
            Optional<RebuildSource> rebuildSource,
            Optional<PeerSettings> peerSettings,
            Optional<NextStart.Pod> pod) {}

    public enum Membership {
        LISTED,
        /** An entry with this host's peer URL was added, but has never started. */
        UNSTARTED,
        /** A quorum, or a member with newer data, confirms that this host's member is no longer listed. */
        REMOVED,
        /** This host has left the cluster or never joined it, so nobody is waiting for it. */
        NONE,
        /** etcd's settings and the member list contradict each other. */
        AMBIGUOUS,
        UNKNOWN
    }

    public enum Data {
        USABLE,
        /** etcd's behavior or its log suggests a problem, which neither the disk nor the cluster confirms. */
        SUSPECT,
        ABSENT,
        DAMAGED,
        ROLLED_BACK,
        OTHER_MEMBER,
        OTHER_CLUSTER,
        /** The start inhibitor is in place. */
        START_BLOCKED,
        UNKNOWN
    }

    public enum ProcessState {
        /** The member serves in {@code cluster}. */
        SERVING,
        RUNNING,
        /** systemd waits to restart etcd. During an attempt of the same loop, the state is {@link #RUNNING}. */
        CRASH_LOOP,
        DOWN,
        UNKNOWN
    }

    /** What the agent is doing with the unit, which determines the requests that it accepts. */
    public enum Intent {
        NONE,
        /** An operation or its cleanup is running. No request is accepted. */
        OPERATING,
        /** Crash recovery starts etcd by itself. Only a replacement of the member is accepted. */
        KEEP_RUNNING,
        /** The member is under maintenance until an operator starts it. */
        KEEP_STOPPED,
        /** Likewise, but the client that has stopped the member lives, and is going to start it. */
        AWAIT_OWNER;

        public boolean keepsStopped() {
            return this == KEEP_STOPPED || this == AWAIT_OWNER;
        }

        /** Returns the intent while no operation runs. */
        public static Intent of(MemberState state) {
            return switch (state) {
                case IDLE -> NONE;
                case PREPARING,
                        DEFRAGMENTING,
                        RESTARTING,
                        STARTING,
                        STOPPING,
                        STOP_FAILED,
                        PREPARING_CHANGE,
                        CHANGING_MEMBERS -> KEEP_RUNNING;
                case HELD_DOWN,
                        STOPPED,
                        STOPPED_FOR_COMMAND,
                        STOPPED_FOR_REBOOT,
                        STOPPED_FOR_REBUILD,
                        GUARDED_RESTART,
                        REBOOTING -> KEEP_STOPPED;
            };
        }

        /** Returns whether the agent accepts a request of this kind. */
        public boolean admits(OperationKind kind) {
            return switch (this) {
                case NONE -> true;
                case OPERATING -> false;
                case KEEP_RUNNING -> kind.needsNoMember();
                case KEEP_STOPPED, AWAIT_OWNER ->
                    kind.needsNoMember() || kind == OperationKind.START || kind == OperationKind.GUARD;
            };
        }
    }

    /** The manual fix for a fault of the host, such as a wrong setting or a full disk. */
    public record Remedy(List<Step> steps, Urgency urgency) {

        public enum Urgency {
            /** Nothing else helps before the fix, and the next assessment shows whether it has worked. */
            BLOCKING,
            /** Only another attempt shows whether the fix has worked, because the evidence is etcd's last exit. */
            BEFORE_RETRY,
            /** etcd works despite the fault. */
            MINOR
        }
    }

    public ClusterView cluster() {
        return findings.view();
    }

    /** Returns what is wrong with the target cluster. Of a successor, this agent has only its own measurements. */
    public Findings targetFindings() {
        return target.equals(cluster()) ? findings : Findings.of(target);
    }

    /** Returns whether this host provably cannot be a member with the data that it has. */
    public boolean needsNewData() {
        return (data != Data.USABLE && data != Data.SUSPECT && data != Data.UNKNOWN)
                || membership == Membership.REMOVED
                || membership == Membership.UNSTARTED;
    }

    /**
     * Returns whether a disruption record is this host's. Host names need not be unique, so they count only for a
     * record whose member is not listed for another host.
     */
    public boolean isOwn(Disruption record) {
        return otherMembers().stream().noneMatch(record::isFor)
                && (member.filter(record::isFor).isPresent()
                        || record.host().equals(host.node().host()));
    }

    /** Returns the members of the target cluster on other hosts. */
    public List<Member> otherMembers() {
        return target.allMembers().stream()
                .filter(other -> !other.equals(member.orElse(null)))
                .toList();
    }

    /**
     * Returns the difference between this host's listed peer URLs and those of the running etcd, or else of its next
     * start, unless they may be aliases.
     */
    public Optional<PeerUrlChange> peerUrlChange() {
        return member.flatMap(entry -> host.config().flatMap(config -> PeerUrlChange.find(entry, config.settings())))
                .filter(change -> !change.isPossibleAlias());
    }
}
