package io.etcdagent.daemon.operation.rollout;

import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.decision.gates.RequestRefusedException;
import io.etcdagent.daemon.decision.preflight.UpgradeCheck;
import io.etcdagent.daemon.decision.steps.Steps;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.systemd.HookType;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.operation.member.ClusterObserver;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.StartRollout;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.UpgradeBackup;
import io.etcdagent.protocol.RolloutView.UpgradeView;
import io.etcdagent.protocol.Step;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The steps that an upgrade adds to a rolling restart: taking a backup and running checks before a member restarts,
 * verifying its version afterward, and waiting for the cluster version to be upgraded at the end. The methods that take
 * a rollout return its next state, which the caller writes. Only {@link #withRollbackSteps} is thread-safe.
 */
public final class UpgradeSteps {

    /** How long to wait for the new cluster version, which etcd's leader determines every few seconds. */
    private static final Duration CLUSTER_VERSION_TIMEOUT = Duration.ofMinutes(2);

    private static final Duration BACKUP_TIMEOUT = Duration.ofHours(1);
    private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(5);
    private static final Step START_IF_DOWN = Steps.START.withPurpose("If etcd is still down afterward");

    /** A deadline that is reset whenever an upgrade is started or resumed. */
    private record Wait(Rollout.@Nullable Authorization authorization, Deadline deadline) {}

    private final LocalEtcd localEtcd;
    private final ClusterObserver observer;
    private final UpgradeCheck upgradeCheck;
    private final Backups backups;
    private final Time time;

    private @Nullable Wait backupWait;
    private @Nullable String backupTaskId;
    private @Nullable Wait clusterVersionWait;

    public UpgradeSteps(
            LocalEtcd localEtcd, ClusterObserver observer, UpgradeCheck upgradeCheck, Backups backups, Time time) {
        this.localEtcd = localEtcd;
        this.observer = observer;
        this.upgradeCheck = upgradeCheck;
        this.backups = backups;
        this.time = time;
    }

    static Notice alreadyUpgraded(EtcdVersion target) {
        return Notice.of("Already running etcd " + target + ".");
    }

    /** Returns the version of the local member, or empty if it is unreachable. */
    Optional<EtcdVersion> runningVersion() {
        try {
            return EtcdVersion.parse(
                    localEtcd.connection().status(STATUS_TIMEOUT).version());
        } catch (EtcdException e) {
            return Optional.empty();
        }
    }

    /** Starts or polls the backup, then reruns the upgrade checks. Returns empty if the member may be stopped now. */
    Optional<Rollout> prepare(Rollout rollout, RolloutMemberView localMember, EtcdVersion target) {
        if (rollout.backup().map(UpgradeBackup::file).isEmpty()) {
            return Optional.of(advanceBackup(rollout, localMember));
        }
        ClusterView cluster = observer.observeCluster();
        Rollout verified = failRevertedMembers(rollout, target, cluster, time.timestamp());
        if (!verified.equals(rollout)) {
            return Optional.of(verified);
        }
        List<GateView> gates = new ArrayList<>(upgradeCheck.check(target, cluster));
        gates.add(UpgradePath.check(target, cluster));
        List<String> findings = Gate.failed(gates).stream()
                .map(gate -> gate.evidence() + " " + gate.remedy())
                .toList();
        return findings.isEmpty()
                ? Optional.empty()
                : Optional.of(fail(
                        rollout,
                        localMember,
                        Notice.of(Rollout.label(localMember) + " was not stopped, because it is not ready for etcd "
                                        + target + ".")
                                .withDetails(findings)));
    }

    /**
     * Starts or polls the backup. The backup runs on its own thread, because it can take longer than the watchdog
     * allows.
     */
    private Rollout advanceBackup(Rollout rollout, RolloutMemberView localMember) {
        Wait wait = backupWait;
        BackupTask task = backups.view().task();
        // A later backup request from an operator replaces the task, and the new task's result cannot be used for this
        // backup.
        if (wait == null
                || !isCurrent(wait, rollout)
                || task == null
                || !task.id().equals(backupTaskId)) {
            try {
                task = Objects.requireNonNull(
                        backups.submit(new BackupRequest(false)).task());
            } catch (RequestRefusedException e) {
                return fail(rollout, localMember, e.notice().asCauseOf("Cannot create a backup."));
            }
            wait = new Wait(rollout.authorization(), time.after(BACKUP_TIMEOUT));
            backupWait = wait;
            backupTaskId = task.id();
        }
        if (task.state() == OperationState.RUNNING && !wait.deadline().isExpired()) {
            return rollout.withBackup(new UpgradeBackup(localMember.name(), null))
                    .withMember(Rollout.withState(
                            localMember,
                            RolloutMemberState.PENDING,
                            Notice.of("Creating a backup."),
                            time.timestamp()));
        }
        Optional<Path> file = task.state() == OperationState.SUCCEEDED ? backups.lastRequestedFile() : Optional.empty();
        if (file.isPresent()) {
            return rollout.withBackup(
                    new UpgradeBackup(localMember.name(), file.get().toString()));
        }
        String cause = task.state() == OperationState.RUNNING
                ? "It did not finish within " + Durations.format(BACKUP_TIMEOUT) + "."
                : task.message();
        return fail(
                rollout,
                localMember,
                Notice.of(Rollout.label(localMember) + " was not stopped, because its backup failed.")
                        .withDetail(cause));
    }

    private static boolean isCurrent(Wait wait, Rollout rollout) {
        return Objects.equals(wait.authorization(), rollout.authorization());
    }

    private Rollout fail(Rollout rollout, RolloutMemberView member, Notice notice) {
        return rollout.withMember(Rollout.withState(member, RolloutMemberState.FAILED, notice, time.timestamp()));
    }

    /** Marks the local member as failed if it is not running the target version after its restart. */
    RolloutMemberView verify(RolloutMemberView localMember, EtcdVersion target) {
        Optional<EtcdVersion> version = runningVersion();
        if (version.equals(Optional.of(target))) {
            return localMember;
        }
        String label = Rollout.label(localMember);
        Notice notice = version.isPresent()
                ? Notice.of(label + " runs etcd " + version.get() + " after its restart, not " + target + ".")
                        .withNext(RolloutNextSteps.HOOK_OUTPUT)
                : Notice.of("Cannot determine which version " + label + " runs after its restart.")
                        .withNext(NextStep.findCause());
        return Rollout.withState(localMember, RolloutMemberState.FAILED, notice, time.timestamp());
    }

    /**
     * Marks completed members as failed if they are running a different version, either because that version was
     * reinstalled or because the recorded progress was forged.
     */
    static Rollout failRevertedMembers(Rollout rollout, EtcdVersion target, ClusterView cluster, String now) {
        Rollout result = rollout;
        for (Map.Entry<Member, EtcdVersion> entry :
                UpgradePath.versions(cluster).entrySet()) {
            RolloutMemberView member = rollout.member(entry.getKey().id()).orElse(null);
            if (member != null && member.state().isDone() && !entry.getValue().equals(target)) {
                Notice notice = Notice.of(
                        Rollout.label(member) + " now runs etcd " + entry.getValue() + ", not " + target + ".");
                result = result.withMember(Rollout.withState(member, RolloutMemberState.FAILED, notice, now));
            }
        }
        return result;
    }

    /**
     * Completes an upgrade whose members are all done, once they are running the target version and the cluster version
     * has been upgraded.
     */
    Rollout finish(Rollout rollout, EtcdVersion target) {
        ClusterView cluster = observer.observeCluster();
        Rollout verified = failRevertedMembers(rollout, target, cluster, time.timestamp());
        if (!verified.equals(rollout)) {
            return verified;
        }
        List<Member> members = cluster.members().map(MemberList::members).orElse(List.of());
        Map<Member, EtcdVersion> versions = UpgradePath.versions(cluster);
        List<Member> unconfirmed = members.stream()
                .filter(member -> !target.equals(versions.get(member)))
                .toList();
        Optional<EtcdVersion> clusterVersion = upgradeCheck.clusterVersion();
        if (!members.isEmpty() && unconfirmed.isEmpty() && clusterVersion.equals(Optional.of(target.withoutPatch()))) {
            Notice notice = Notice.of(rollout.successSummary())
                    .withDetail("All members run etcd " + target + ", and the cluster version is "
                            + target.minorVersion() + ".");
            return rollout.end(RolloutState.SUCCEEDED, notice, time.timestamp());
        }
        if (!unconfirmed.isEmpty()
                && unconfirmed.stream()
                        .allMatch(member ->
                                member.learner() && rollout.member(member.id()).isEmpty())) {
            Notice notice = Notice.of(rollout.successSummary())
                    .withDetail("All voters run etcd " + target + ". Install it on " + Member.labels(unconfirmed)
                            + " too: etcd raises the cluster version only when the learners run it.");
            return rollout.end(RolloutState.SUCCEEDED, notice, time.timestamp());
        }
        if (clusterVersionWait == null || !isCurrent(clusterVersionWait, rollout)) {
            clusterVersionWait = new Wait(rollout.authorization(), time.after(CLUSTER_VERSION_TIMEOUT));
        }
        if (!clusterVersionWait.deadline().isExpired()) {
            return rollout;
        }
        String cause = unconfirmed.isEmpty()
                ? "the cluster version is "
                        + clusterVersion.map(EtcdVersion::minorVersion).orElse("unknown") + ", not "
                        + target.minorVersion() + "."
                : "cannot confirm that etcd " + target + " is running on " + Member.labels(unconfirmed) + ".";
        return rollout.end(RolloutState.FAILED, Notice.of(rollout.title() + " failed: " + cause), time.timestamp());
    }

    /**
     * Adds rollback instructions to a paused upgrade, unless the cluster version has already been upgraded.
     *
     * @param view an authenticated upgrade, because the steps run its hook as root
     */
    RolloutView withRollbackSteps(RolloutView view, UpgradeView upgrade) {
        EtcdVersion previous = EtcdVersion.parse(upgrade.previousVersion()).orElseThrow();
        Notice notice = view.notice();
        if (notice == null
                || upgrade.previousVersion().equals(upgrade.targetVersion())
                || !upgradeCheck.clusterVersion().equals(Optional.of(previous.withoutPatch()))) {
            return view;
        }
        String hook = Objects.requireNonNull(view.hook());
        Shell reinstall = new Shell(HookType.RESTART.directory().resolve(hook) + " " + previous);
        List<RolloutMemberView> failed = view.membersInState(RolloutMemberState.FAILED);
        List<Step> steps = new ArrayList<>();
        for (RolloutMemberView member : failed) {
            steps.add(Step.here("To reinstall " + previous + " if etcd is down (requires root)", reinstall)
                    .on(member.name()));
            steps.add(START_IF_DOWN.on(member.name()));
        }
        // Resuming resets a failed member to pending, even if it is still down. A member whose step is running is down
        // intentionally.
        if (failed.isEmpty() && view.membersInState(RolloutMemberState.RUNNING).isEmpty()) {
            steps.add(Step.at(
                    Place.OPERATOR_CHOOSES,
                    "To reinstall " + previous + " for a member that is down (requires root)",
                    reinstall));
            steps.add(START_IF_DOWN.on(Place.OPERATOR_CHOOSES));
        }
        steps.add(Step.here(
                "To roll back all members to " + previous,
                Call.of(Call.Kind.ABORT_ROLLOUT),
                StartRollout.upgrade(previous.toString(), hook, false)));
        return view.toBuilder()
                .notice(notice.withNext(steps.stream()
                        .map(Step::optional)
                        .map(localEtcd.spelling()::spell)
                        .toList()))
                .build();
    }
}
