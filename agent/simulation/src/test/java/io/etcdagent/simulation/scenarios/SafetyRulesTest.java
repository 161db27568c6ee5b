package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/**
 * Mutation test of the simulation: removes safety rules from the production code one at a time, and verifies that the
 * simulation detects each removal. A rule is not listed if a second, redundant rule would mask its removal. Such rules
 * have their own tests.
 *
 * <p>CI checks that the mutations still apply and compile. Simulating them takes minutes, so it runs only
 * if {@code -Dsimulation.rules} is set to {@code all} (as in {@code packaging/test.sh --all}) or to a regular
 * expression that matches part of a rule name. A removal counts as detected only if the failing schedule passes with the
 * unchanged code.
 */
@Tag("ci")
class SafetyRulesTest {

    /** Relative to the module directory, which is the working directory of the tests. */
    private static final Path SOURCE_ROOT = Path.of("../daemon/src/main/java/io/etcdagent/daemon");

    private static final int MAX_SCHEDULES = Integer.getInteger("simulation.runs", 2_000);

    private static final Duration SEARCH_TIMEOUT = Duration.ofMinutes(10);

    private static final String ROW_FORMAT = "%-68s %9s  %s%n";

    private enum Simulation {
        DISASTERS,
        AGENTS,
        ABORTED_RESTART,
        FROZEN_AGENT,
        RARE_FAULTS,
        STALE_STOP,
        HARMFUL_START,
        LOCK,
        FROZEN_HOLDER,
        JOIN_PATH,
        INTERRUPTED_BOOTSTRAP,
        INSTALLATION,
        TWO_WIPED,
        LIVE_REPLACEMENT,
        REVIVED_MEMBER,
        REJECTED_AGENT,
        LAGGING_MEMBER,
        UNNOTICED_LAG,
        SILENT_SURVIVOR,
        POWER_FAILURE,
        RETURNING_QUORUM,
        GROWING_LOSS,
        ABSENT_VOTERS,
        EMPTY_DIRECTORY,
        LARGE_DATABASE,
        EARLY_START,
        LEARNER,
        CLONE,
        UNRECOGNIZED_CLONE,
        GUARD_KILLS,
        WRONG_VERSION,
        WRONG_PEER_URL,
        OTHER_MEMBERS_DATA,
        HELD_DOWN,
        REBUILD_FROM_BACKUP,
        LATE_FORK,
        ROLLBACK_WHILE_STOPPED,
        CRASH_LOOP,
        CLUSTER_ROLLBACK,
        RETENTION,
        OUTDATED_LOG,
        LOST_QUORUM;

        private Scheduler.Scenario scenario() {
            return switch (this) {
                case DISASTERS -> scheduler -> DisasterSchedule.run(scheduler, new Statistics());
                case AGENTS -> AgentSimulationTest::randomFaultsScenario;
                case ABORTED_RESTART -> AgentSimulationTest::abortedRestartScenario;
                case FROZEN_AGENT -> AgentSimulationTest::frozenAgentScenario;
                case RARE_FAULTS -> AgentSimulationTest::rareFaultsScenario;
                case STALE_STOP -> AgentSimulationTest::staleStopScenario;
                case HARMFUL_START -> AgentSimulationTest::unsafeStartScenario;
                case LOCK -> RestartLockSimulationTest::scenario;
                case FROZEN_HOLDER -> RestartLockSimulationTest::frozenHolderScenario;
                case JOIN_PATH -> JoinPathSimulationTest::scenario;
                case INTERRUPTED_BOOTSTRAP -> JoinPathSimulationTest::interruptedBootstrapScenario;
                case INSTALLATION -> JoinPathSimulationTest::installationScenario;
                case TWO_WIPED -> JoinPathSimulationTest::twoWipedScenario;
                case LIVE_REPLACEMENT -> JoinPathSimulationTest::liveReplacementScenario;
                case REVIVED_MEMBER -> JoinPathSimulationTest::revivedMemberScenario;
                case REJECTED_AGENT -> RebuildSimulationTest::rejectedAgentScenario;
                case LAGGING_MEMBER -> RebuildSimulationTest::laggingMemberScenario;
                case UNNOTICED_LAG -> RebuildSimulationTest::unnoticedLagScenario;
                case SILENT_SURVIVOR -> RebuildSimulationTest::unresponsiveSurvivorScenario;
                case POWER_FAILURE -> RebuildSimulationTest::powerFailureScenario;
                case RETURNING_QUORUM -> RebuildSimulationTest::returningQuorumScenario;
                case GROWING_LOSS -> RebuildSimulationTest::growingLossScenario;
                case ABSENT_VOTERS -> RebuildSimulationTest::absentVotersScenario;
                case EMPTY_DIRECTORY -> UnusualMemberSimulationTest::emptyDirectoryScenario;
                case LARGE_DATABASE -> UnusualMemberSimulationTest::largeDatabaseScenario;
                case EARLY_START -> OfflineDefragmentationSimulationTest::earlyStartScenario;
                case LEARNER -> UnusualMemberSimulationTest::learnerScenario;
                case CLONE -> CloneSimulationTest::ownAddressScenario;
                case UNRECOGNIZED_CLONE -> CloneSimulationTest::unrecognizedScenario;
                case GUARD_KILLS -> GuardSimulationTest::randomKillsScenario;
                case WRONG_VERSION -> HarmfulChangeSimulationTest::wrongVersionScenario;
                case WRONG_PEER_URL -> HarmfulChangeSimulationTest::wrongPeerUrlScenario;
                case OTHER_MEMBERS_DATA -> HarmfulChangeSimulationTest::otherMembersDataScenario;
                case HELD_DOWN -> HarmfulChangeSimulationTest::heldDownScenario;
                case REBUILD_FROM_BACKUP -> HarmfulChangeSimulationTest::rebuildFromBackupScenario;
                case LATE_FORK -> HarmfulChangeSimulationTest::lateForkScenario;
                case ROLLBACK_WHILE_STOPPED -> HarmfulChangeSimulationTest::rollbackWhileStoppedScenario;
                case CRASH_LOOP -> HarmfulChangeSimulationTest::crashLoopScenario;
                case CLUSTER_ROLLBACK -> HarmfulChangeSimulationTest::clusterRollbackScenario;
                case RETENTION -> HarmfulChangeSimulationTest::retentionScenario;
                case OUTDATED_LOG -> HarmfulChangeSimulationTest::outdatedLogScenario;
                case LOST_QUORUM -> HarmfulChangeSimulationTest::lostQuorumScenario;
            };
        }
    }

    /**
     * A replacement in a source file.
     *
     * @param type the class, relative to {@link #SOURCE_ROOT}, such as {@code operation/SafeStop}
     * @param code the code to replace, which must occur exactly once, ignoring whitespace
     */
    private record Mutation(String type, String code, String replacement) {

        private String readSource() {
            try {
                return Files.readString(SOURCE_ROOT.resolve(type + ".java"));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        private Matcher matcher(String source) {
            String pattern = code.chars()
                    .filter(character -> !Character.isWhitespace(character))
                    .mapToObj(character -> Pattern.quote(Character.toString(character)))
                    .collect(Collectors.joining("\\s*"));
            return Pattern.compile(pattern).matcher(source);
        }

        private boolean matchesExactlyOnce() {
            return matcher(readSource()).results().count() == 1;
        }

        private String applyTo(String source) {
            return matcher(source).replaceFirst(Matcher.quoteReplacement(replacement));
        }
    }

    /**
     * A safety rule and the mutations that remove it.
     *
     * @param simulation the simulation that must detect the removal
     */
    private record Rule(String name, Simulation simulation, List<Mutation> mutations) {

        private Rule(String name, Simulation simulation, Mutation... mutations) {
            this(name, simulation, List.of(mutations));
        }
    }

    /** The first schedule that fails without a rule. The search starts at seed 0. */
    private record Violation(long seed, String reason) {}

    private static final List<Rule> RULES = List.of(
            // The rules that a refactoring is most likely to break.
            new Rule(
                    "an aborted restart is undone before the lock is released",
                    Simulation.ABORTED_RESTART,
                    new Mutation("operation/Operation", "return abort(e);", "stop.releaseLock(); return abort(e);")),
            new Rule(
                    "the guard's record is kept while a job is pending",
                    Simulation.GUARD_KILLS,
                    new Mutation("operation/engine/CrashRecovery", "return unit.hasJob() ?", "return false ?")),
            new Rule(
                    "crash recovery waits for the requests of the previous agent",
                    Simulation.STALE_STOP,
                    new Mutation(
                            "operation/engine/OperationWorker",
                            "checkControl(OperationKind.RESTART)",
                            "checkControl(OperationKind.GUARD)")),
            new Rule(
                    "no checkpoint is written between stop and start",
                    Simulation.AGENTS,
                    new Mutation("operation/MemberLifecycle", "start.startIfNotRunning();", "")),
            new Rule(
                    "a failed checkpoint before the stop aborts the operation",
                    Simulation.ABORTED_RESTART,
                    new Mutation(
                            "operation/OperationRun",
                            "catch (OperationStoreException | CoordinationException e) { throw OperationAbortedException.failed(e); }",
                            "catch (OperationStoreException | CoordinationException e) {"
                                    + " log.warn(\"ignored\"); }")),
            new Rule(
                    "the stop phase is checkpointed before the recheck",
                    Simulation.AGENTS,
                    new Mutation(
                            "operation/SafeStop",
                            "run.enterPhase(Phase.STOP, \"stopping etcd\"); recheckAndCommit();",
                            "recheckAndCommit(); run.enterPhase(Phase.STOP, \"stopping etcd\");")),
            new Rule(
                    "the rescue timer is not renewed while starts are refused",
                    Simulation.RARE_FAULTS,
                    new Mutation("operation/member/MemberStart", "if (!startRefused) {", "{")),
            new Rule(
                    "a refresh waits for a health check that started after the request",
                    Simulation.AGENTS,
                    new Mutation(
                            "cluster/monitor/HealthMonitor", "sequence = lastStarted + 1;", "sequence = lastStarted;")),
            new Rule(
                    "crash recovery starts etcd even if the unit is active",
                    Simulation.RARE_FAULTS,
                    new Mutation(
                            "operation/engine/CrashRecovery",
                            "lifecycle.starter().start(); if (holdDownReason != null)",
                            "if (!unit.state().isActive()) { lifecycle.starter().start(); } if (holdDownReason != null)")),
            new Rule(
                    "a NOSPACE alarm does not fail the start gates",
                    Simulation.RARE_FAULTS,
                    new Mutation("operation/gates/StartGates", "Set.of(Alarm.Type.NOSPACE)", "Set.of()")),

            // The preflight.
            new Rule(
                    "a member is not stopped if its next start would be harmful",
                    Simulation.HARMFUL_START,
                    new Mutation("operation/GateCheck", "report = preflight.get();", "return Optional.empty();")),
            new Rule(
                    "a harmful start is refused",
                    Simulation.HARMFUL_START,
                    new Mutation("operation/member/EtcdStarter", "!verdict.safe() &&", "false &&")),
            new Rule(
                    "the preflight checks for force-new-cluster",
                    Simulation.HARMFUL_START,
                    new Mutation(
                            "operation/preflight/HostPreflight",
                            "findings.addAll(ForceNewClusterCheck.check(nextStart));",
                            "")),
            new Rule(
                    "the preflight checks the version",
                    Simulation.WRONG_VERSION,
                    new Mutation("operation/preflight/HostPreflight", "version.canRunIn(clusterVersion)", "true")),
            new Rule(
                    "the preflight checks the peer URL",
                    Simulation.WRONG_PEER_URL,
                    new Mutation(
                            "operation/preflight/HostPreflight",
                            "findings.addAll(checkPeerUrls(nextStart, cluster));",
                            "")),
            new Rule(
                    "the preflight checks whose data it is",
                    Simulation.OTHER_MEMBERS_DATA,
                    new Mutation("operation/preflight/DataCheck", "checkOwner(data, nextStart, cluster))", ")")),
            new Rule(
                    "the rescue timer is disarmed while a start is harmful",
                    Simulation.HELD_DOWN,
                    new Mutation(
                            "operation/OperationRun",
                            "timerRenewal.disarm(); advanceRecord(Phase.START);",
                            "advanceRecord(Phase.START);"),
                    new Mutation(
                            "operation/engine/CrashRecovery", "String reason) { timer.disarm();", "String reason) {")),

            // The verification of a start.
            new Rule(
                    "a restarted member must have the same peers",
                    Simulation.LATE_FORK,
                    new Mutation("operation/gates/StartGates", "!expectation.members().isEmpty()", "false")),
            new Rule(
                    "a restarted member must not have older data",
                    Simulation.ROLLBACK_WHILE_STOPPED,
                    new Mutation("operation/gates/StartGates", "expectation.commitIndex() > 0", "false")),
            new Rule(
                    "a crash loop is reported before the verify timeout",
                    Simulation.CRASH_LOOP,
                    new Mutation(
                            "operation/member/MemberStart", "return crashLoopDeadline.isExpired();", "return false;")),

            // Health, diagnosis and backups after a loss.
            new Rule(
                    "lost writes make the verdict unhealthy",
                    Simulation.CLUSTER_ROLLBACK,
                    new Mutation("cluster/rollback/RollbackDetector", "checkForLostWrites(observation, list);", ""),
                    new Mutation("cluster/rollback/RollbackDetector", "!rollback.isBehind()", "true")),
            new Rule(
                    "an accepted rollback is no longer reported",
                    Simulation.CLUSTER_ROLLBACK,
                    new Mutation("cluster/rollback/RollbackDetector", ".ifPresent(this::apply);", ";")),
            new Rule(
                    "a backup with a higher revision does not expire",
                    Simulation.RETENTION,
                    new Mutation("backup/BackupFiles", "&& candidate.revision() <= latest.revision()", "")),
            new Rule(
                    "log lines from before a change are not evidence",
                    Simulation.OUTDATED_LOG,
                    new Mutation(
                            "health/diagnosis/EvidenceCollector",
                            "etcdDown && !invocation.lines().isEmpty()",
                            "false")),
            new Rule(
                    "the diagnosis of a lost quorum offers a rebuild",
                    Simulation.LOST_QUORUM,
                    new Mutation(
                            "health/advice/QuorumRows",
                            "rebuild(\"Rebuild only if a majority of the members is permanently lost\")",
                            "List.<Step>of()")),

            // The restart lock.
            new Rule(
                    "only the head of the queue holds the lock",
                    Simulation.LOCK,
                    new Mutation(
                            "cluster/coordination/RestartLock",
                            "key.createRevision() < lockKey.createRevision()",
                            "false")),
            new Rule(
                    "lease validity is counted from when the keep-alive was sent",
                    Simulation.FROZEN_HOLDER,
                    new Mutation(
                            "cluster/coordination/RestartLock",
                            "sentNanos + validityNanos(grantedTtl)",
                            "time.nanos() + validityNanos(grantedTtl)")),

            // The disruption record.
            new Rule(
                    "no member is stopped while another operation has the record",
                    Simulation.FROZEN_AGENT,
                    new Mutation("cluster/coordination/DisruptionRecord", ".ifAbsent(keys.disruption());", ";"),
                    new Mutation(
                            "operation/GateCheck",
                            "new RecordState.OwnedByOther(disruption.describe())",
                            "new RecordState.None()")),
            new Rule(
                    "only the owner removes the record",
                    Simulation.LOCK,
                    new Mutation(
                            "cluster/coordination/DisruptionRecord", ".ifCreatedAt(keys.disruption(), token)", "")),

            // The stop.
            new Rule(
                    "no member is stopped without an armed rescue timer",
                    Simulation.AGENTS,
                    new Mutation("operation/SafeStop", "rescueTimer().arm();", "localEtcd.unit().state();"),
                    new Mutation("operation/SafeStop", "rescueTimer().requireArmed();", "localEtcd.unit().state();")),
            new Rule(
                    "the gates are rechecked after the record is created",
                    Simulation.AGENTS,
                    new Mutation(
                            "operation/SafeStop",
                            "recheck(); if (stopDeadline != null) {",
                            "if (stopDeadline != null) {")),
            new Rule(
                    "a gate that fails the recheck prevents the stop",
                    Simulation.ABORTED_RESTART,
                    new Mutation(
                            "operation/SafeStop",
                            "if (!failedGates.isEmpty()) { throw OperationAbortedException.refused(failedGates); }",
                            "")),
            new Rule(
                    "an expired recheck is repeated",
                    Simulation.ABORTED_RESTART,
                    new Mutation("operation/SafeStop", "isExpired(checkDeadline) || isExpired(stopDeadline)", "false")),

            // The order of the steps in a recovery or a join.
            new Rule(
                    "the start is blocked before the members change",
                    Simulation.INSTALLATION,
                    new Mutation(
                            "recover/MemberReplacement",
                            "stopAndBlockStart(data, blockReason()); removeDeadMember();",
                            "removeDeadMember();"),
                    new Mutation(
                            "recover/MemberReplacement",
                            "LocalData.read(data.walPath()).isAbsent() && data.startBlockReason().isEmpty()",
                            "false")),
            new Rule(
                    "the record is held while the members change",
                    Simulation.JOIN_PATH,
                    new Mutation("recover/MemberReplacement", "run.takeOverRecord();", "run.removeRecord();")),
            new Rule(
                    "the dead member is removed before the new one is added",
                    Simulation.JOIN_PATH,
                    new Mutation(
                            "recover/MemberReplacement", "removeDeadMember(); advanceDurably(", "advanceDurably(")),
            new Rule(
                    "a join does not remove a serving voter",
                    Simulation.LIVE_REPLACEMENT,
                    new Mutation(
                            "recover/JoinGates",
                            "hard(GateId.MEMBER_IDENTIFIED, JoinGates::replacedMemberIdentified),",
                            "")),
            new Rule(
                    "a new member is added as a learner",
                    Simulation.JOIN_PATH,
                    new Mutation("recover/MemberReplacement", "context.supportsLearners();", "false;")),
            new Rule(
                    "an interrupted learner is removed before its data is deleted",
                    Simulation.INTERRUPTED_BOOTSTRAP,
                    new Mutation(
                            "recover/MemberReplacement", "removeInterruptedLearner(data);", "data.deleteStaging();")),
            new Rule(
                    "the old data is moved aside after the new data is complete",
                    Simulation.INSTALLATION,
                    new Mutation(
                            "recover/MemberReplacement",
                            "beforeBootstrap(); bootstrap(data, initialCluster);",
                            "beforeBootstrap(); data.moveAside(run.checkpoint().oldDataSuffix()); bootstrap(data, initialCluster);")),
            new Rule(
                    "the installation is checkpointed after the new data is complete",
                    Simulation.INTERRUPTED_BOOTSTRAP,
                    new Mutation(
                            "recover/MemberReplacement",
                            "advanceDurably(Phase.BOOTSTRAP,",
                            "advanceDurably(Phase.MOVE_ASIDE,")),
            new Rule(
                    "the start inhibitor is removed after the new data is in place",
                    Simulation.INSTALLATION,
                    new Mutation(
                            "host/files/DataDirectory",
                            "moveAside(suffix); new AtomicFile(",
                            "moveAside(suffix); unblockStart(); new AtomicFile(")),
            new Rule(
                    "a rename is synced before the next step",
                    Simulation.INSTALLATION,
                    new Mutation(
                            "host/files/DataDirectory",
                            "AtomicFile.syncParent(target); AtomicFile.syncParent(source);",
                            "")),
            new Rule(
                    "the old data is not deleted",
                    Simulation.INSTALLATION,
                    new Mutation(
                            "host/files/DataDirectory",
                            "rename(member(), unusedPath(directory.resolve(MEMBER + \".\" + suffix)));",
                            "deleteRecursively(member());")),
            new Rule(
                    "a learner is promoted after its unit has caught up",
                    Simulation.JOIN_PATH,
                    new Mutation("recover/MemberReplacement", "awaitCaughtUp(memberStart);", "")),
            new Rule(
                    "a resumed recovery checks that the member is still dead",
                    Simulation.REVIVED_MEMBER,
                    new Mutation("recover/RecoverOperation", "run.checkpoint().phase() != Phase.REMOVE", "true")),
            new Rule(
                    "a resumed join checks that the member is still dead",
                    Simulation.REVIVED_MEMBER,
                    new Mutation("recover/JoinOperation", "if (runningMember.isPresent())", "if (false)")),
            new Rule(
                    "a recovery needs only a quorum of healthy voters",
                    Simulation.TWO_WIPED,
                    new Mutation(
                            "recover/RecoverGates",
                            "if (others.hasQuorum())",
                            "if (others.hasQuorum() && others.describeUnhealthyVoters().isEmpty())")),

            // The rebuild.
            new Rule(
                    "a backup is restored before etcd is stopped",
                    Simulation.REBUILD_FROM_BACKUP,
                    new Mutation(
                            "restore/RebuildOperation",
                            "if (backup.isPresent() && !prepared) {",
                            "stopEtcd(); if (backup.isPresent() && !prepared) {")),
            new Rule(
                    "running voters prevent a rebuild even if they reject the agent",
                    Simulation.REJECTED_AGENT,
                    new Mutation("restore/RebuildGates", "runningVoters >= quorum", "false")),
            new Rule(
                    "a rebuild from data behind the high-water mark reports the loss",
                    Simulation.LAGGING_MEMBER,
                    new Mutation("restore/RebuildGates", "if (lag.entries() > 0)", "if (false)")),
            new Rule(
                    "a rebuild is refused while a survivor does not report its data",
                    Simulation.SILENT_SURVIVOR,
                    new Mutation(
                            "restore/RebuildGates",
                            "context.mayBeNewer(peer) || (peer.voter()",
                            "!peer.isAliveButUnresponsive() && (context.mayBeNewer(peer) || peer.voter()")),
            new Rule(
                    "a rebuild is refused while writes are only in the WAL",
                    Simulation.POWER_FAILURE,
                    new Mutation("restore/RebuildGates", "? backlog.committed() : 0", "? 0 : 0")),
            new Rule(
                    "the consent to a rebuild does not cover a greater loss",
                    Simulation.GROWING_LOSS,
                    new Mutation(
                            "restore/RebuildOperation",
                            "evidence.context().lostEntries() > parameters.lostEntries()",
                            "false")),
            new Rule(
                    "accept-rollback removes the absent voters",
                    Simulation.ABSENT_VOTERS,
                    new Mutation(
                            "restore/RollbackAcceptance", "while (etcd.members(", "while (false && etcd.members(")),
            new Rule(
                    "a resumed rebuild checks its gates again",
                    Simulation.RETURNING_QUORUM,
                    new Mutation(
                            "restore/RebuildOperation",
                            "requireGates(manifest.parameters(), Optional.of(manifest.preStopState()));",
                            "")),
            new Rule(
                    "a rebuild is abandoned if etcd has run since the restore",
                    Simulation.RETURNING_QUORUM,
                    new Mutation(
                            "restore/RebuildOperation",
                            "!localEtcd.unit().state().isDown() || !sources.fingerprint().equals(manifest.fingerprint())",
                            "false")),
            new Rule(
                    "an undone rebuild does not start a member that was down",
                    Simulation.RETURNING_QUORUM,
                    new Mutation("operation/ResumableOperation", "&& !run.mustStayStopped()", "")),
            new Rule(
                    "a rebuild bumps the revision",
                    Simulation.UNNOTICED_LAG,
                    new Mutation("restore/RestoredData", "\"--bump-revision=\" + bump", "\"--bump-revision=0\"")),
            new Rule(
                    "a second cluster makes the verdict unhealthy",
                    Simulation.UNNOTICED_LAG,
                    new Mutation(
                            "cluster/probe/OtherClusterDetector",
                            "view.withOtherClusters(search(view, urls))",
                            "view")),

            // The rules against a loss of writes, in schedules that are not written for them.
            new Rule(
                    "loss: a request without the names is refused",
                    Simulation.DISASTERS,
                    new Mutation("recover/LossGate", "if (members.isEmpty())", "if (true)")),
            new Rule(
                    "loss: a rebuild asks for the voters that do not respond",
                    Simulation.DISASTERS,
                    new Mutation("restore/RebuildGates", "|| (peer.voter() && peer.commitIndex().isEmpty())", "")),
            new Rule(
                    "loss: unique writes are not replaced without consent",
                    Simulation.DISASTERS,
                    new Mutation(
                            "recover/DataVerdict",
                            "return uniqueWrites.level() == UniqueWrites.Level.NONE &&",
                            "return")),
            new Rule(
                    "loss: the data of another cluster may have unique writes",
                    Simulation.DISASTERS,
                    new Mutation(
                            "cluster/assessment/UniqueWrites", "? compareWithSource(data, own, target)", "? NONE")),
            new Rule(
                    "loss: an older backup is not suggested for a rebuild",
                    Simulation.DISASTERS,
                    new Mutation("restore/RebuildSources", "backup.get().revision() > database.revision()", "true")),
            // Members in unusual states.
            new Rule(
                    "etcd is not started on an empty directory",
                    Simulation.EMPTY_DIRECTORY,
                    new Mutation(
                            "operation/preflight/DataCheck",
                            "List.of(noData(nextStart, configuredWal, runningWal))",
                            "List.of()")),
            new Rule(
                    "a clone is not taken for its original",
                    Simulation.CLONE,
                    new Mutation("cluster/probe/MemberCache", "copy = isCopy;", "")),
            new Rule(
                    "a clone does not remove its original",
                    Simulation.UNRECOGNIZED_CLONE,
                    new Mutation("recover/RemovalGates", "cluster.hasForeignAddress(member)", "false"),
                    new Mutation("recover/JoinGates", "context.cluster().hasForeignAddress(member)", "false")),
            new Rule(
                    "a defragmentation needs room for a copy",
                    Simulation.LARGE_DATABASE,
                    new Mutation(
                            "space/DefragmentOperation",
                            "storage.localFree().get()",
                            "java.util.OptionalLong.of(Long.MAX_VALUE)")),
            new Rule(
                    "the database is replaced only while etcd is stopped",
                    Simulation.EARLY_START,
                    new Mutation("host/files/DatabaseSwap", "precondition.require(current, result);", "")),
            new Rule(
                    "a restarted learner passes the start gates",
                    Simulation.LEARNER,
                    new Mutation(
                            "operation/gates/StartGates", "expectation.allowLearner() && !status", "false && !status")),
            new Rule(
                    "a recovered learner is not promoted",
                    Simulation.LEARNER,
                    new Mutation(
                            "recover/ReplacementContext",
                            "new ReplacementPlan(id, null, entry.learner())",
                            "new ReplacementPlan(id, null, false)")));

    @Test
    void mutations_currentSource_eachMatchesExactlyOnceAndCompiles(@TempDir Path directory) throws IOException {
        for (Rule rule : RULES) {
            compile(rule, directory.resolve(String.valueOf(RULES.indexOf(rule))));
        }
    }

    @Test
    @EnabledIfSystemProperty(named = "simulation.rules", matches = ".+")
    @Timeout(value = 30, unit = TimeUnit.MINUTES)
    void simulation_ruleRemoved_detectsViolation(@TempDir Path directory) {
        String filter = System.getProperty("simulation.rules", "all");
        List<Rule> selected = RULES.stream()
                .filter(rule -> filter.equals("all")
                        || Pattern.compile(filter).matcher(rule.name()).find())
                .toList();
        assertFalse(selected.isEmpty(), "no rule matches " + filter);

        System.out.print(ROW_FORMAT.formatted("RULE", "SCHEDULES", "VIOLATION"));
        Scheduler.runQuietly(() -> assertEquals(
                List.of(),
                selected.parallelStream()
                        .filter(rule -> !isDetected(rule, directory))
                        .map(Rule::name)
                        .toList(),
                "the simulation did not detect the removal of these rules"));
    }

    /** Searches for a schedule that fails without the rule and passes with it, and prints a row of the table. */
    private static boolean isDetected(Rule rule, Path directory) {
        Optional<Violation> violation = assertDoesNotThrow(
                () -> simulateWithout(rule, directory.resolve(String.valueOf(RULES.indexOf(rule)))), rule.name());
        if (violation.isEmpty()) {
            System.out.print(ROW_FORMAT.formatted(rule.name(), MAX_SCHEDULES, "NOT DETECTED"));
            return false;
        }
        long seed = violation.get().seed();
        assertDoesNotThrow(
                () -> Scheduler.run(seed, rule.simulation().scenario()),
                "the schedule also fails with this rule in place: " + rule.name());
        System.out.print(
                ROW_FORMAT.formatted(rule.name(), seed + 1, violation.get().reason()));
        return true;
    }

    /** Runs the simulation in a new JVM with the rule removed, and returns the first violation. */
    private static Optional<Violation> simulateWithout(Rule rule, Path directory)
            throws IOException, InterruptedException {
        Path classes = compile(rule, directory);
        Path output = directory.resolve("output");
        Process process = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:+UseSerialGC",
                        "-XX:TieredStopAtLevel=1",
                        // The JVM prints its warnings to standard output by default.
                        "-Xlog:disable",
                        "-Dsimulation.runs=" + MAX_SCHEDULES,
                        "-cp",
                        classes + File.pathSeparator + System.getProperty("java.class.path"),
                        SafetyRulesTest.class.getName(),
                        rule.simulation().name())
                .redirectOutput(output.toFile())
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        try {
            assertTrue(process.waitFor(SEARCH_TIMEOUT.toSeconds(), TimeUnit.SECONDS), "the search timed out");
            assertEquals(0, process.exitValue());
        } finally {
            process.destroyForcibly();
        }
        List<String> lines = Files.readAllLines(output);
        return lines.isEmpty()
                ? Optional.empty()
                : Optional.of(new Violation(Long.parseLong(lines.get(0)), lines.get(1)));
    }

    /** Compiles the mutated classes and returns their output directory. */
    private static Path compile(Rule rule, Path directory) throws IOException {
        Path classes = Files.createDirectories(directory.resolve("classes"));
        Map<String, String> mutatedSources = new LinkedHashMap<>();
        for (Mutation mutation : rule.mutations()) {
            assertTrue(mutation.matchesExactlyOnce(), () -> "The quoted code must occur exactly once: " + mutation);
            mutatedSources.put(
                    mutation.type(),
                    mutation.applyTo(mutatedSources.getOrDefault(mutation.type(), mutation.readSource())));
        }
        List<String> arguments = new ArrayList<>(List.of(
                "-proc:none", "-nowarn", "-cp", System.getProperty("java.class.path"), "-d", classes.toString()));
        for (Map.Entry<String, String> source : mutatedSources.entrySet()) {
            String name = source.getKey().substring(source.getKey().lastIndexOf('/') + 1);
            arguments.add(Files.writeString(directory.resolve(name + ".java"), source.getValue())
                    .toString());
        }
        ByteArrayOutputStream compilerOutput = new ByteArrayOutputStream();
        int status = ToolProvider.getSystemJavaCompiler()
                .run(null, compilerOutput, compilerOutput, arguments.toArray(String[]::new));
        assertEquals(0, status, () -> rule.name() + ": " + compilerOutput.toString(StandardCharsets.UTF_8));
        return classes;
    }

    /** Entry point of the mutated JVM. Prints the seed and the reason of the first violation, if there is one. */
    public static void main(String[] arguments) {
        Scheduler.runQuietly(() -> {
            for (int seed = 0; seed < MAX_SCHEDULES; seed++) {
                try {
                    Scheduler.run(seed, Simulation.valueOf(arguments[0]).scenario());
                } catch (Scheduler.SimulationFailure e) {
                    System.out.println(seed);
                    System.out.println(e.getMessage().lines().findFirst().orElse(""));
                    return;
                }
            }
        });
    }
}
