package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.view.ClusterSentences;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HostIdentity;
import io.etcdagent.daemon.cluster.view.LastOperation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.StartFailure;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.ShellWords;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The input of a diagnosis, and the conditions that depend on the unit and the cluster. Performs no I/O.
 *
 * @param localConfig etcd's settings; empty if they are unavailable
 * @param disk the member's data; empty if its location is unknown
 * @param change a file change after etcd exited, which invalidates the log as evidence
 * @param missedStart why the unit has not run since the host booted; empty if it has
 * @param lastOperation the latest operation of this agent
 * @param skippedChecks the checks that could not be performed, each with the reason
 */
record Evidence(
        NodeIdentity node,
        HealthObservation observation,
        Optional<LocalMember> localConfig,
        Optional<DiskEvidence> disk,
        EtcdLog log,
        Optional<FileChange> change,
        Optional<OsError> missedStart,
        Optional<LastOperation> lastOperation,
        Context context,
        Present present,
        List<String> skippedChecks) {

    private static final Pattern ID_MISMATCH =
            Pattern.compile("streaming request ignored \\(ID mismatch|ignored streaming request; ID mism");

    /** How long a member may take to catch up after its start before it is considered stalled. */
    private static final Duration CATCH_UP_TIMEOUT = Duration.ofMinutes(1);

    /** The same, after a start that has timed out. */
    private static final Duration RETRY_TIMEOUT = Duration.ofSeconds(10);

    /** A three-valued predicate on the evidence. */
    @FunctionalInterface
    interface Condition {
        ConditionResult evaluate(Evidence evidence);
    }

    /** The result of a condition, with a sentence that describes the observation. */
    record ConditionResult(Status status, String message) {
        enum Status {
            MET,
            UNMET,
            UNKNOWN
        }

        static ConditionResult of(boolean met, String message) {
            return new ConditionResult(met ? Status.MET : Status.UNMET, message);
        }

        static ConditionResult met(String message) {
            return of(true, message);
        }

        static ConditionResult unmet(String message) {
            return of(false, message);
        }

        static ConditionResult unknown(String message) {
            return new ConditionResult(Status.UNKNOWN, message);
        }

        /** Returns MET if there is a message. Otherwise returns UNKNOWN, because a lack of evidence is inconclusive. */
        static ConditionResult metIfPresent(Optional<String> message) {
            return message.map(ConditionResult::met).orElseGet(() -> unknown("No evidence was found."));
        }

        boolean isMet() {
            return status == Status.MET;
        }

        boolean isUnmet() {
            return status == Status.UNMET;
        }
    }

    static Condition not(Condition condition) {
        return evidence -> {
            ConditionResult result = condition.evaluate(evidence);
            return result.status() == ConditionResult.Status.UNKNOWN
                    ? result
                    : ConditionResult.of(result.isUnmet(), result.message());
        };
    }

    /** Returns the part of etcd's log that is still valid as evidence. */
    InvocationLog invocationLog() {
        return change.isPresent() ? new InvocationLog(List.of()) : log.relevantInvocation();
    }

    ClusterView cluster() {
        return observation.cluster();
    }

    Findings findings() {
        return context.findings();
    }

    HostIdentity identity() {
        Optional<ConfiguredMember> configured =
                localConfig.map(config -> ConfiguredMember.of(config, Optional.empty()));
        Optional<MemberId> initial = FirstStartEvidence.findOwnEntry(this).map(Member::id);
        if (initial.isPresent()) {
            return new HostIdentity(HostIdentity.Basis.SETTINGS, initial, Optional.empty(), configured);
        }
        return HostIdentity.find(cluster(), configured, disk.flatMap(diskEvidence -> diskEvidence.walOwner(cluster())));
    }

    Optional<MemberId> localId() {
        return identity().id();
    }

    private Optional<Member> findMemberAtLocalPeerUrl() {
        return cluster().allMembers().stream().filter(this::hasLocalPeerUrl).findFirst();
    }

    boolean hasLocalPeerUrl(Member member) {
        List<URI> localUrls = localConfig.map(LocalMember::peerUrls).orElse(List.of());
        return member.peerUrls().stream().anyMatch(localUrls::contains);
    }

    boolean isLocal(MemberId id) {
        return id.equals(localId().orElse(null));
    }

    Optional<Member> localMember() {
        return localId().flatMap(cluster()::find);
    }

    /** Returns the local member's name and ID, or whichever of them is available. */
    String localLabel() {
        return localMember()
                .map(cluster()::name)
                .or(() -> localConfig.map(config -> config.settings().name().value()))
                .orElse("the local member");
    }

    /** Replaces the placeholders in a catalog text with the values for this node. Paths are shell-quoted. */
    String expand(String template) {
        return template.replace("{member}", localLabel())
                .replace("{original}", identity().original().map(Member::label).orElse("another member"))
                .replace("{unit}", node.unitName())
                .replace("{difference}", describeInitialClusterDifference())
                .replace(
                        "{unitError}",
                        log.startFailure().detail().map(": "::concat).orElse(OsError.toSuffix(unitError())))
                .replace("{error}", OsError.toSuffix(ExitEvidence.osError(this)))
                .replace(
                        "{owner}",
                        disk.flatMap(DiskEvidence::wrongOwner).map(". "::concat).orElse(""))
                .replace("{data}", ShellWords.quote(dataDirectory()));
    }

    /** Returns the peer URLs in initial-cluster, including those of this member. */
    List<URI> initialClusterUrls() {
        return localConfig.map(LocalMember::initialPeerUrls).orElse(List.of());
    }

    /** Returns how initial-cluster differs from the member list, as clauses. Empty unless both are known. */
    private String describeInitialClusterDifference() {
        List<URI> configured = initialClusterUrls();
        List<URI> listed = cluster().allMembers().stream()
                .flatMap(member -> member.peerUrls().stream())
                .toList();
        return configured.isEmpty() || listed.isEmpty()
                ? ""
                : describeSurplus("the setting", configured, listed) + describeSurplus("the list", listed, configured);
    }

    private static String describeSurplus(String owner, List<URI> urls, List<URI> others) {
        String surplus = urls.stream()
                .filter(url -> !others.contains(url))
                .map(url -> Redaction.redactValue(url.toString()))
                .collect(Collectors.joining(", "));
        return surplus.isEmpty() ? "" : "; only " + owner + " has " + surplus;
    }

    /** Returns etcd's data directory, or a placeholder if it is unknown. */
    Path dataDirectory() {
        return disk.map(DiskEvidence::directory).orElse(Path.of("DATA_DIR"));
    }

    Path databaseFile() {
        return MemberFiles.databaseFile(dataDirectory());
    }

    Etcdctl etcdctl(String... arguments) {
        return EtcdctlCommand.of(cluster(), localConfig).with(arguments);
    }

    /** Met if etcd's TLS files or settings are unusable. The agent connects with those, unless it has its own. */
    ConditionResult tlsFilesUnusable() {
        return ConditionResult.metIfPresent(context.preflight().findings().stream()
                .filter(finding -> finding.kind() == PreflightFinding.Kind.INVALID_CERTIFICATE
                        || finding.kind() == PreflightFinding.Kind.SETTINGS_REJECTED)
                .map(PreflightFinding::message)
                .findFirst());
    }

    ConditionResult clonedHost() {
        return ConditionResult.metIfPresent(identity()
                .original()
                .map(original -> original.label() + " is listed at " + original.peerUrls()
                        + ", which is not an address of this host."));
    }

    /** Met if the member is not serving. The default precondition, so a healthy member's log lines are ignored. */
    ConditionResult notServing() {
        if (isUnitInactive()) {
            return ConditionResult.met(describeUnit());
        }
        Optional<Member> local = localMember();
        if (local.isEmpty()) {
            return observation.unit().isEmpty()
                    ? ConditionResult.unknown("Cannot check the unit or the member.")
                    : ConditionResult.met(localLabel() + " has not responded as a member of this cluster.");
        }
        return cluster()
                .unhealthyReason(local.get())
                .map(reason -> ConditionResult.met(reason + "."))
                .orElseGet(() -> ConditionResult.unmet(localLabel() + " serves linearizable reads."));
    }

    /** Met if {@code describer} returns a sentence for at least one member. */
    private ConditionResult anyMember(Function<Member, Optional<String>> describer, String noMatchMessage) {
        String descriptions = cluster().allMembers().stream()
                .flatMap(member -> describer.apply(member).stream())
                .collect(Collectors.joining(". "));
        if (cluster().members().isEmpty()) {
            return ConditionResult.unknown("No member list is available.");
        }
        return descriptions.isEmpty() ? ConditionResult.unmet(noMatchMessage) : ConditionResult.met(descriptions + ".");
    }

    /** Met if a member that may be running has not responded with the expected IDs, as an ID mismatch requires. */
    ConditionResult anyMemberUnidentified() {
        ConditionResult result = anyMember(
                member -> cluster().liveness(member) == Liveness.DEAD
                                || cluster().statusByMember().containsKey(member)
                        ? Optional.empty()
                        : cluster().unhealthyReason(member),
                "All running members have the expected IDs.");
        boolean localUnidentified =
                localMember().isEmpty() || ExitEvidence.exitLine(this).isPresent();
        return localUnidentified && !result.isMet() ? notServing() : result;
    }

    /**
     * Met if no voter is serving. Used as an exclusion, because without a quorum etcd continuously logs secondary
     * errors and its alarms are unreadable.
     */
    ConditionResult noServingVoter() {
        return ConditionResult.of(
                cluster().members().isPresent() && cluster().servingVoters().isEmpty(), "No voter is serving.");
    }

    /** Met if this host was added as a new member, and has none of its former member's data. */
    ConditionResult awaitsFirstStart() {
        return ConditionResult.of(
                findMemberAtLocalPeerUrl().filter(member -> !member.isStarted()).isPresent()
                        && DiskEvidence.dataPresent(this).isUnmet(),
                "This host was added, and has no data yet.");
    }

    ConditionResult unstartedMember() {
        return anyMember(
                member -> member.isStarted()
                        ? Optional.empty()
                        : Optional.of("Member " + member.id().hex() + " at " + member.peerUrls()
                                + " was added but never started"),
                "All listed members have started.");
    }

    /** Met if the local member is listed. Unknown unless a quorum confirms the list: a stale one hides removals. */
    ConditionResult inMemberList() {
        Optional<MemberId> id = localId();
        if (id.isEmpty() || cluster().members().isEmpty()) {
            return ConditionResult.unknown("The member ID or the member list is unavailable.");
        }
        if (cluster().isListUnconfirmed()) {
            return ConditionResult.unknown("The member list is not confirmed by a quorum.");
        }
        String successor = findMemberAtLocalPeerUrl()
                .map(member -> " " + member.label() + " is listed with the local peer URL.")
                .orElse("");
        return localMember().isPresent()
                ? ConditionResult.met(localLabel() + " is in the current member list.")
                : ConditionResult.unmet("Member " + id.get().hex() + " is not in the current member list." + successor);
    }

    /**
     * Met if the member has run before and therefore must have data. Does not require a quorum. Unmet while an
     * unstarted member has the local peer URL.
     */
    ConditionResult previouslyJoined() {
        if (localId().isEmpty()) {
            return ConditionResult.unknown("This agent has never observed the member.");
        }
        boolean joining =
                findMemberAtLocalPeerUrl().map(member -> !member.isStarted()).orElse(false);
        return joining
                ? ConditionResult.unmet("This node was added to the cluster but has not joined yet.")
                : ConditionResult.met(localLabel() + " previously joined this cluster.");
    }

    /**
     * Returns whether etcd is loading its data, or has just been started. An automatic restart does not count, because
     * systemd's start timeout keeps restarting an etcd that waits for a quorum.
     */
    boolean isStarting() {
        return invocationLog().stage() == InvocationLog.Stage.LOADING_DATA
                || observation
                        .unit()
                        .filter(unit -> !observation.isInRestartLoop())
                        .flatMap(UnitState::since)
                        .filter(since -> since.plus(CATCH_UP_TIMEOUT).isAfter(observation.observedAt()))
                        .isPresent();
    }

    /**
     * Met if etcd has been running for longer than {@link #CATCH_UP_TIMEOUT}, and either has not become ready or fails
     * to serve although it follows a leader. A ready member that does not respond may just be rejecting this agent's
     * requests.
     */
    ConditionResult stalled() {
        UnitState unit = observation.unit().orElse(null);
        Member member = localMember().orElse(null);
        if (unit == null
                || member == null
                || unit.mainPid() == 0
                || unit.since().isEmpty()) {
            return ConditionResult.unknown("The member is not known to be running.");
        }
        Duration allowed = lastResult(unit) == ServiceResult.TIMEOUT ? RETRY_TIMEOUT : CATCH_UP_TIMEOUT;
        boolean overdue = unit.since().get().plus(allowed).isBefore(observation.observedAt());
        boolean behind = cluster()
                .status(member.id())
                .map(status -> !status.leader().isNone())
                .orElseGet(() -> unit.activeState() == ActiveState.ACTIVATING
                        && invocationLog().stage() != InvocationLog.Stage.LOADING_DATA);
        return ConditionResult.metIfPresent(cluster()
                .unavailableReason(member)
                .filter(reason -> overdue && behind)
                .map(reason -> reason + "."));
    }

    ConditionResult quorumWithoutMember() {
        List<Member> servingVoters = cluster().servingVoters();
        return servingVoters.isEmpty() || cluster().isListUnconfirmed()
                ? ConditionResult.unmet("The member list is not confirmed by a quorum.")
                : ConditionResult.met(Member.labels(servingVoters)
                        + " form the quorum of cluster "
                        + cluster().clusterId().orElseThrow().hex() + ".");
    }

    ConditionResult noQuorum() {
        Quorum quorum = cluster().quorum();
        if (quorum == Quorum.SERVING || quorum == Quorum.UNKNOWN) {
            return ConditionResult.unmet(quorum.describe());
        }
        MemberList list = cluster().members().orElseThrow();
        return ConditionResult.met("A quorum requires " + list.quorum() + " of "
                + list.voters().size() + " voters. " + describeVoters(list));
    }

    /**
     * Met if the agent cannot tell whether there is a quorum. Without a member list, only an etcd that is running shows
     * that the agent's settings are the obstacle.
     */
    ConditionResult quorumUnknown() {
        return ConditionResult.of(
                cluster().quorum() == Quorum.UNKNOWN && (cluster().members().isPresent() || !isUnitInactive()),
                cluster()
                        .members()
                        .map(this::describeVoters)
                        .orElseGet(() -> "No member list is available: "
                                + cluster().alarmsFailure().orElse("unknown error") + "."));
    }

    private String describeVoters(MemberList list) {
        return list.voters().stream().map(this::describeVoter).collect(Collectors.joining(". ")) + ".";
    }

    private String describeVoter(Member voter) {
        String state = cluster().unavailableReason(voter).orElse(voter.label() + " is serving");
        return switch (cluster().liveness(voter)) {
            case DEAD -> voter.label() + " is down";
            case ALIVE -> state + " (etcd is running)";
            case UNKNOWN -> state + " (etcd may be running)";
        };
    }

    /** Returns the difference if the member is listed on another host than the one in its settings. */
    Optional<PeerUrlChange> findMove() {
        return localMember()
                .flatMap(member -> localConfig.flatMap(config -> PeerUrlChange.find(member, config.settings())))
                .filter(PeerUrlChange::changesHost);
    }

    /**
     * Met if this host has moved, and so many others are silent that they may have too. A host that refuses a connection is
     * still at its address.
     */
    ConditionResult movedWithoutQuorum() {
        ClusterView view = cluster();
        boolean silent = view.members()
                .filter(list -> list.voters().stream()
                                .filter(voter -> isLocal(voter.id()) || view.liveness(voter) != Liveness.UNKNOWN)
                                .count()
                        < list.quorum())
                .isPresent();
        return ConditionResult.metIfPresent(findMove()
                .filter(move -> silent
                        && view.quorum() != Quorum.SERVING
                        && view.otherClusters().isEmpty())
                .filter(move -> node.spelling().supervisor() == Supervisor.SYSTEMD)
                .map(PeerUrlChange::describe));
    }

    /** Met if the agent, or the command of its client, works on the member. */
    ConditionResult workInProgress() {
        return ConditionResult.of(
                context.intent() == Intent.OPERATING || context.intent() == Intent.AWAIT_OWNER,
                "The member is being worked on.");
    }

    ConditionResult twoClusters() {
        return ConditionResult.metIfPresent(ClusterSentences.describeOtherClusters(cluster())
                .filter(text -> cluster().isSplit()));
    }

    ConditionResult lostWrites() {
        return ConditionResult.metIfPresent(cluster().dataLoss().cluster());
    }

    /** Met if the handshake fails for a reason that the agent's own settings cannot explain. */
    ConditionResult serverTlsFault() {
        return ConditionResult.metIfPresent(connectionFailure()
                .filter(finding -> finding.symptom() == Symptom.CA_NOT_RELOADED
                        || finding.symptom() == Symptom.CERTIFICATE_UNUSABLE)
                .map(finding -> finding.describeWithSource(cluster())));
    }

    Optional<Finding> connectionFailure() {
        return findings().stream()
                .filter(finding -> finding.is(Symptom.Category.CONNECTION))
                .findFirst();
    }

    static Condition alarmActive(Alarm.Type kind) {
        return evidence -> {
            // Before 3.6, etcd raises CORRUPT with member ID 0.
            String affectedMembers = evidence.cluster().alarms().stream()
                    .filter(alarm -> alarm.is(kind))
                    .map(alarm -> alarm.member().isNone()
                            ? "an unspecified member (etcd does not report which member differs)"
                            : evidence.cluster().label(alarm.member()))
                    .collect(Collectors.joining(", "));
            if (!affectedMembers.isEmpty()) {
                return ConditionResult.met("The " + kind + " alarm is active for " + affectedMembers + ".");
            }
            return evidence.cluster()
                    .alarmsFailure()
                    .map(reason -> ConditionResult.unknown("Cannot read the alarms: " + reason + "."))
                    .orElseGet(() -> ConditionResult.unmet("The " + kind + " alarm is not active."));
        };
    }

    /** Met if peers expected a different member ID, which means that etcd may have run with another member's data. */
    ConditionResult peersExpectAnotherId() {
        // Any host that can reach the peer port can trigger this log line.
        boolean ownsWal = disk.flatMap(data -> data.walOwner(cluster()))
                .filter(this::isLocal)
                .isPresent();
        return !ownsWal && invocationLog().contains(ID_MISMATCH)
                ? ConditionResult.met("Peers expected a different member ID.")
                : ConditionResult.unmet("No peer expected a different member ID.");
    }

    ConditionResult certificateInvalid() {
        Instant now = observation.observedAt();
        return ConditionResult.metIfPresent(localConfig
                .flatMap(LocalMember::serverCertificate)
                .flatMap(certificate -> certificate
                        .first()
                        .filter(info -> now.isBefore(info.notBefore()) || now.isAfter(info.notAfter()))
                        .map(info -> certificate.file() + " is valid from " + info.notBefore() + " to "
                                + info.notAfter() + "; the current time is " + now + ".")));
    }

    /** Returns whether the unit is known not to be active. */
    boolean isUnitInactive() {
        return observation.unit().map(state -> !state.isActive()).orElse(false);
    }

    /** Describes the state of the unit in a sentence. */
    String describeUnit() {
        return observation.describeUnit(node.unitName()) + ".";
    }

    private ConditionResult evaluateUnit(Predicate<UnitState> predicate) {
        return observation
                .unit()
                .map(state -> ConditionResult.of(predicate.test(state), describeUnit()))
                .orElseGet(() -> ConditionResult.unknown(describeUnit()));
    }

    ConditionResult unitStopped() {
        return evaluateUnit(
                state -> state.activeState() == ActiveState.INACTIVE && state.result() == ServiceResult.SUCCESS);
    }

    ConditionResult restartInProgress() {
        return ConditionResult.of(
                lastOperation.filter(LastOperation::isBetweenStopAndStart).isPresent(),
                "This agent is restarting etcd.");
    }

    ConditionResult unitKilled() {
        return evaluateUnit(state -> !state.isActive()
                && (lastResult(state) == ServiceResult.OOM_KILL
                        || (state.isKilledBySignal()
                                && (state.exitStatus() == 9
                                        || OsError.fromExit(state).isPresent()))));
    }

    /** Returns how etcd last ended. systemd resets the result at each start, so during one, only its journal has that. */
    private ServiceResult lastResult(UnitState state) {
        return observation.isInRestartLoop() && state.isAwaitingReadiness() && log.isPreviousRelevant()
                ? log.previousResult().orElse(state.result())
                : state.result();
    }

    /** Returns the reason that systemd gives for the unit being down. */
    Optional<OsError> unitError() {
        return log.startFailure().error().or(() -> observation.unit().flatMap(OsError::fromExit));
    }

    /** Met if the unit is down with the given systemd {@code Result}. */
    static Condition unitResult(ServiceResult result) {
        return evidence -> evidence.evaluateUnit(state -> !state.isActive() && evidence.lastResult(state) == result);
    }

    /** Met if reading the unit's state failed with one of the given kinds of error. */
    static Condition unitFailure(UnitException.Kind... kinds) {
        return evidence -> ConditionResult.metIfPresent(evidence.observation()
                .unitFailure()
                .filter(e -> List.of(kinds).contains(e.kind()))
                .map(e -> e.getMessage() + "."));
    }

    ConditionResult stoppedForMaintenance() {
        return lastOperation
                .filter(operation -> operation.explains(observation.unit()))
                .map(operation -> ConditionResult.met("No start has been requested since."))
                .orElseGet(() -> ConditionResult.unmet("This agent did not stop the member for maintenance."));
    }

    /**
     * Met if systemd has skipped the start or could not set it up, or if another command of the unit has failed.
     */
    ConditionResult unitSetupFailed() {
        if (log.startFailure().error().isPresent()
                || unitResult(ServiceResult.RESOURCES).evaluate(this).isMet()) {
            return ConditionResult.met(describeUnit());
        }
        return ConditionResult.metIfPresent(observation
                .unit()
                .filter(state -> !state.isActive() && state.result() == ServiceResult.EXIT_CODE)
                .map(UnitState::exitStatus)
                .filter(StartFailure::isSetupStatus)
                .map(status -> "systemd could not set up " + node.unitName() + " (status " + status + ")."
                        + (status == OsError.CHDIR.number() ? explainWorkingDirectory() : "")));
    }

    private String explainWorkingDirectory() {
        return localConfig
                .map(config -> ShellWords.quote(config.settings().workingDirectory()))
                .map(path -> " To create WorkingDirectory= for the unit's user, run 'mkdir " + path
                        + " && chown -h USER " + path + "'.")
                .orElse("");
    }
}
