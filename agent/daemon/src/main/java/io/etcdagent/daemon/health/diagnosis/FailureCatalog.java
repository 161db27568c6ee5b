package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.Evidence.alarmActive;
import static io.etcdagent.daemon.health.diagnosis.Evidence.not;
import static io.etcdagent.daemon.health.diagnosis.Evidence.unitFailure;
import static io.etcdagent.daemon.health.diagnosis.Evidence.unitResult;
import static io.etcdagent.daemon.health.diagnosis.Failure.Kind.DATA;
import static io.etcdagent.daemon.health.diagnosis.Failure.Kind.EXIT;
import static io.etcdagent.daemon.health.diagnosis.Failure.Kind.FALLBACK;
import static io.etcdagent.daemon.health.diagnosis.Failure.Kind.SYMPTOM;
import static io.etcdagent.daemon.health.diagnosis.Failure.Kind.UNIT_STATE;
import static io.etcdagent.daemon.health.diagnosis.Failure.Severity.BLOCKING;
import static io.etcdagent.daemon.health.diagnosis.Failure.Severity.DEGRADED;
import static io.etcdagent.daemon.health.diagnosis.Failure.Severity.FATAL;
import static io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice.NOT_RECOMMENDED;
import static io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice.OPERATOR_DECISION;
import static io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice.RECOMMENDED;

import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.FirstStart;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.HostIdentity;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.Redaction;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.health.advice.FindingSteps;
import io.etcdagent.daemon.health.diagnosis.Failure.Severity;
import io.etcdagent.daemon.health.resources.Thresholds;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnmetRequirement;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.space.MemberQuotas;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.ReadDatabase;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The etcd failures that need specific advice. Any other exit is classified by the startup stage that etcd reached (see
 * {@link InvocationLog}), so an error needs no entry if quoting its log line is sufficient. {@link Failure} documents
 * the parts of an entry. The test resource {@code log-samples.txt} contains matching lines from each etcd version.
 *
 * <p>The order matters: a log line belongs to the first entry that matches it, and the first of several failures of
 * equal {@link Rank} is reported as the cause.
 */
final class FailureCatalog {

    /** What etcd logs if it tries to join a cluster whose version it does not support. */
    static final String INCOMPATIBLE_CLUSTER = "incompatible with current running cluster";

    private static final String DO_NOT_FORCE =
            "Do not keep restarting etcd, and do not use --force-new-cluster, which would create a separate cluster.";
    private static final String DO_NOT_WIPE =
            "Do not delete anything under {data}: the member would rejoin with an ID that has already voted.";
    private static final String DO_NOT_MODIFY_DATA = "Do not modify {data}: the data is not the cause.";
    private static final String DO_NOT_REPLACE_FOR_SETTINGS =
            "Do not wipe or replace the member: its settings are the cause.";
    private static final String DO_NOT_REPLACE_INTACT_DATA =
            "Do not wipe or replace the member: its data is not the cause.";

    private static final String DO_NOT_DISABLE_TLS = "Do not disable TLS or replace members to work around this.";
    private static final String DO_NOT_RUN_AS_ROOT = "Do not run etcd as root to work around this.";
    private static final String DO_NOT_MODIFY_QUORUM = "Do not modify the members that form the quorum.";
    private static final String DO_NOT_ADD_AGAIN = "Do not add a member by hand that is already listed.";
    private static final String DISK_MAY_FAIL = "If a failing disk is the cause, 'dmesg -T' shows its errors.";
    private static final Step CHECK_DISK =
            Step.here("Check the kernel log for disk errors", new Shell("dmesg -T | tail -50"));

    static final List<Failure> ALL = List.of(
            // The unit
            failure(DiagnosisId.STOPPED_FOR_MAINTENANCE, FATAL)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::stoppedForMaintenance)
                    .describe("{member} was stopped for maintenance by this agent.")
                    .explain("The member stays down until its maintenance is ended.")
                    .build("Do not start {unit} with systemctl, because the disruption record would remain."),
            failure(DiagnosisId.UNIT_MASKED, FATAL)
                    .provenBy(unitFailure(UnitException.Kind.MASKED))
                    .describe("{unit} is masked and cannot be started.")
                    .nextStep("Find out why it was masked. Then", Control.UNMASK)
                    .build("Do not unmask the unit while maintenance on its data is in progress."),
            failure(DiagnosisId.UNIT_UNUSABLE, FATAL)
                    .provenBy(unitFailure(UnitException.Kind.NOT_FOUND, UnitException.Kind.LOAD_FAILED))
                    .describe(evidence -> isUnitMissing(evidence)
                            ? "systemd has no unit {unit}."
                            : "systemd cannot load {unit}, which has a bad setting.")
                    .nextStep(evidence -> List.of(
                            isUnitMissing(evidence)
                                    ? Step.here(
                                            "Install the unit, or name etcd's unit in ETCD_AGENT_UNIT and restart etcd-agent. To find it",
                                            new Shell("systemctl list-unit-files '*etcd*'"))
                                    : Step.here(
                                            "Correct the unit file or its drop-ins. To see the error", Control.STATUS)))
                    .build("Do not start etcd outside its unit."),
            // Precedes the failures whose advice is to start etcd, because this member must not be started.
            failure(DiagnosisId.WIPED, FATAL)
                    .shows(Data.ABSENT)
                    .logPatterns("tocommit\\(\\d+\\) is out of range \\[lastIndex\\(0\\)\\]")
                    .logPatterns("member [0-9a-f]+ has already been bootstrapped")
                    .preconditions(
                            Evidence::notServing, DiskEvidence::noRaftHistory, not(Evidence::peersExpectAnotherId))
                    .provenBy(Evidence::notServing, not(DiskEvidence::dataPresent), Evidence::previouslyJoined)
                    .unless(
                            ExitEvidence::needsDataDirectorySetting,
                            DiskEvidence::walCorrupt,
                            DiskEvidence::directoryUnreadable)
                    .describe("The data of {member} is missing.")
                    .build(
                            "Do not start etcd: without its data, it could bootstrap an empty cluster or vote twice.",
                            RECOMMENDED),
            failure(DiagnosisId.UNIT_SETUP_FAILED, FATAL)
                    .provenBy(Evidence::unitSetupFailed)
                    .describe("{member} is down because systemd cannot run etcd{unitError}.")
                    .nextStep(FailureCatalog::correctUnit)
                    .thenRetry()
                    .build(DO_NOT_MODIFY_DATA),
            failure(DiagnosisId.KILLED, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::unitKilled)
                    .describe(evidence -> isOutOfMemory(evidence)
                            ? "{member} is down because the kernel killed it when it ran out of memory."
                            : "{member} is down because its process was killed{unitError}.")
                    .nextStep(FailureCatalog::findSignalSource)
                    .thenRetry()
                    .build("Do not delete or modify {data}. The data does not need to be repaired."),
            failure(DiagnosisId.START_TIMED_OUT, DEGRADED)
                    .kind(UNIT_STATE)
                    .provenBy(unitResult(ServiceResult.TIMEOUT))
                    .unless(Evidence::stalled)
                    .nextStep(FailureCatalog::raiseStartTimeout)
                    .thenRetry()
                    .describe("{member} is down because its start timed out (TimeoutStartSec=).")
                    .explain(
                            "With Type=notify, etcd is ready only once it has a quorum. systemd waits 90 s by default.")
                    .build("Do not wipe any data: it is not the cause."),
            failure(DiagnosisId.START_LIMIT, DEGRADED)
                    .kind(UNIT_STATE)
                    .provenBy(unitResult(ServiceResult.START_LIMIT_HIT))
                    .describe("{unit} has reached its start limit, so systemd no longer restarts it.")
                    .explain("etcd exited too many times in a short period.")
                    .nextStep("Find and fix the cause of the exits", Control.LOG)
                    .thenRetry()
                    .build("Do not raise StartLimitBurst= to work around this."),
            failure(DiagnosisId.STOPPED, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::unitStopped, not(Evidence::stoppedForMaintenance))
                    .unless(Evidence::lostWrites, Evidence::unitSetupFailed, Evidence::restartInProgress)
                    .describe(FailureCatalog::describeStop)
                    .build("Do not replace the member only because it is stopped."),
            failure(DiagnosisId.CHANGED_SINCE_EXIT, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(ExitEvidence::changedSinceExit)
                    .describe("{member} is down, and its settings or files have changed since etcd last exited.")
                    .build("Do not replace the member based on errors that were logged before the change."),

            // Data and disk
            failure(DiagnosisId.CLONED_HOST, FATAL)
                    .kind(DATA)
                    .provenBy(Evidence::clonedHost)
                    .describe("This host is not a member: it is a copy of {original}, which belongs to another host.")
                    .explain(
                            "Its disk or its settings were copied. Only if that member was moved here for good, update its peer URL in the member list.")
                    .nextStep(FailureCatalog::separateFromOriginal)
                    .build("Do not start etcd: the same member would run twice."),
            failure(DiagnosisId.STRAY_MEMBER, FATAL)
                    .kind(DATA)
                    .provenBy(DiskEvidence::dataFromOtherCluster, Evidence::quorumWithoutMember)
                    .describe("The local etcd has data from a different cluster than the other members.")
                    .explain(
                            "etcd forms a separate cluster if it is first started, or restored from a snapshot, on its own. Any writes to that cluster exist only in the local data.")
                    .build(DO_NOT_MODIFY_QUORUM, OPERATOR_DECISION),
            failure(DiagnosisId.DATA_DIR_NOT_SET, FATAL)
                    .kind(EXIT)
                    .provenBy(Evidence::notServing, ExitEvidence::needsDataDirectorySetting)
                    .describe("No data directory is set, and etcd cannot create the default, {data}.")
                    .nextStep(
                            "Set ETCD_DATA_DIR (data-dir in a config file) to the member's data directory",
                            Control.SETTINGS)
                    .thenRetry()
                    .build(DO_NOT_REPLACE_FOR_SETTINGS),
            failure(DiagnosisId.DATA_DIR_MISSING, FATAL)
                    .kind(EXIT)
                    .provenBy(Evidence::notServing, ExitEvidence::cannotCreateDataDirectory)
                    .unless(ExitEvidence::needsDataDirectorySetting)
                    .describe("etcd cannot create {data}{error}.")
                    .nextStep(
                            "Mount its volume, correct ETCD_DATA_DIR, or create the directory for etcd's user",
                            Control.SETTINGS)
                    .thenRetry()
                    .build(DO_NOT_RUN_AS_ROOT),
            failure(DiagnosisId.ROLLED_BACK, FATAL)
                    .shows(Data.ROLLED_BACK)
                    .logPatterns("tocommit\\(\\d+\\) is out of range \\[lastIndex\\([1-9]\\d*\\)\\]")
                    .preconditions(
                            Evidence::notServing,
                            DiskEvidence::dataPresent,
                            not(Evidence::peersExpectAnotherId),
                            DiskEvidence::walEndsAtLoggedIndex)
                    .provenBy(DiskEvidence::rolledBack)
                    // After a cluster-wide loss no member can be replaced, and stopping all of them would lose the
                    // quorum.
                    .unless(Evidence::lostWrites)
                    .describe("The data of {member} was rolled back and is missing acknowledged writes.")
                    .explain(
                            "The usual causes are a restored disk snapshot or backup, or a WAL that was truncated or not synced.")
                    .nextStep(FailureCatalog::deleteImplausibleClaim)
                    .build(DO_NOT_FORCE, RECOMMENDED),
            failure(DiagnosisId.WAL_INCONSISTENT, FATAL)
                    .shows(Data.DAMAGED)
                    .logPatterns("state\\.commit \\d+ is out of range \\[")
                    .preconditions(Evidence::notServing, DiskEvidence::walUnusable)
                    .provenBy(Evidence::notServing, DiskEvidence::walInconsistent)
                    .describe("The WAL of {member} is inconsistent: entries that it records as committed are missing.")
                    .explain("etcd checks this at startup. The cause is a lost or truncated file.")
                    .build(DO_NOT_FORCE, RECOMMENDED),
            failure(DiagnosisId.WAL_CORRUPT, FATAL)
                    .shows(Data.DAMAGED)
                    .logPatterns("\\b(?:wal|walpb): crc mismatch")
                    .logPatterns("failed to read WAL, cannot be repaired")
                    .logPatterns("failed to repair WAL")
                    .logPatterns("(?:read wal|WAL) error \\(.*\\) (?:and )?cannot be repaired")
                    .logPatterns("wal: max entry size limit exceeded")
                    .logPatterns("wal: slice bounds out of range")
                    .logPatterns("cannot use none as id")
                    .logPatterns("^(?:discovery failed: )?(?:proto: |unexpected EOF)")
                    .preconditions(Evidence::notServing, DiskEvidence::walUnusable)
                    .provenBy(Evidence::notServing, DiskEvidence::walCorrupt)
                    .describe("The WAL of {member} is corrupt.")
                    .explain("etcd can repair only a torn write at the end of the WAL. " + DISK_MAY_FAIL)
                    .build(DO_NOT_WIPE, RECOMMENDED),
            failure(DiagnosisId.WAL_MISSING, FATAL)
                    .shows(Data.DAMAGED)
                    .logPatterns(
                            "(?:failed to open WAL|open wal error: )(?!.*file already locked)", "wal: file not found")
                    .preconditions(Evidence::notServing, DiskEvidence::walUnusable)
                    .provenBy(Evidence::notServing, DiskEvidence::walIncomplete)
                    .describe("A WAL segment of {member} is missing.")
                    .explain("No segment contains the entries that follow the latest snapshot.")
                    .build(DO_NOT_WIPE, RECOMMENDED),
            failure(DiagnosisId.DATABASE_BEHIND_SNAPSHOT, FATAL)
                    .shows(Data.DAMAGED)
                    .logPatterns("failed to recover v3 backend from snapshot")
                    .logPatterns("failed to find database snapshot file")
                    .logPatterns("recovering backend from snapshot error: database snapshot file path error")
                    .logPatterns("database file \\(.* index \\d+\\) does not match with snapshot \\(index \\d+\\)")
                    .logPatterns("database file \\(.*\\) of the backend is missing")
                    .preconditions(
                            Evidence::notServing, DiskEvidence::dataPresent, DiskEvidence::databaseBehindSnapshot)
                    .describe(evidence -> evidence.disk()
                                    .filter(disk -> !disk.databaseExists())
                                    .isPresent()
                            ? "The database file of {member} is missing."
                            : "The database file of {member} is older than its latest snapshot.")
                    .build("Do not delete *.snap files to work around this: entries would be lost.", RECOMMENDED),
            // Precedes DATA_UNREADABLE, because etcd reports a full disk at startup as an inaccessible directory.
            failure(DiagnosisId.DISK_FULL, FATAL)
                    .logPatterns("no space left on device", "disk quota exceeded")
                    .preconditions(DiskEvidence::diskFull)
                    .recheck(Recheck.SPACE)
                    .provenBy(Evidence::notServing, DiskEvidence::diskFull)
                    .describe(evidence -> "The file system of {data} is full."
                            + evidence.present().leftovers().describe())
                    .nextStep(FailureCatalog::freeSpace)
                    .thenRetry()
                    .build("Do not delete etcd's database, WAL or *.snap files under {data}."),
            // Likewise.
            failure(DiagnosisId.DISK_FAILING, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns("input/output error", "structure needs cleaning")
                    .unless(ExitEvidence::cannotCreateDataDirectory, ExitEvidence::dataReturned)
                    .describe("The disk that holds {data} has failed{error}.")
                    .nextStep(CHECK_DISK)
                    .nextStep("Repair or replace the disk. Then", Show.PROGRESS)
                    .build("Do not recover onto a failing disk.", OPERATOR_DECISION),
            failure(DiagnosisId.DATA_UNREADABLE, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns("/member/[^\"]*: (?:permission denied|read-only file system)")
                    .logPatterns("(?:failed to open WAL|open wal error).*(?:permission denied|read-only file system)")
                    .logPatterns("cannot access (?:data|member) directory")
                    .logPatterns("cannot write to (?:member|WAL) directory")
                    .logPatterns("failed to (?:list data directory|create snapshot directory)")
                    .logPatterns("error listing data dir")
                    .logPatterns("create snapshot directory error")
                    .logPatterns("directory .*does(?:n't| not) have (?:the )?expected permission.*refus")
                    .provenBy(Evidence::notServing, DiskEvidence::directoryUnreadable)
                    .unless(ExitEvidence::cannotCreateDataDirectory, ExitEvidence::dataReturned)
                    .describe("etcd on {member} cannot read or write {data}{error}{owner}.")
                    .explain("SELinux and AppArmor can deny access too.")
                    .nextStep(evidence -> relieveHostOr(evidence, correctOwner(evidence)))
                    .thenRetry()
                    .build(DO_NOT_RUN_AS_ROOT),
            failure(DiagnosisId.DATABASE_LOCKED, BLOCKING)
                    .recheck(Recheck.LOCKS)
                    .logPatterns("db file is flocked by another process, or taking too long")
                    .logPatterns("another etcd process is using \"\" and holds the file lock")
                    .logPatterns("fileutil: file already locked")
                    .provenBy(DiskEvidence::dataLocked, not(Evidence::workInProgress))
                    .describe("The database file of {member} is locked by another process than its etcd.")
                    .explain("etcd waits for the lock indefinitely.")
                    .nextStep(
                            "Stop the process that has locked etcd's data, unless it is at work, as in a defragmentation. To find it",
                            new Shell("lslocks --notruncate"))
                    .build("Do not move or delete the file: the lock is released when the process exits."),
            failure(DiagnosisId.DATABASE_CORRUPT, FATAL)
                    .shows(Data.DAMAGED)
                    .logPatterns("freepages: failed to get all reachable pages")
                    .logPatterns("page \\d+ already freed")
                    .logPatterns("assertion failed: Page expected to be")
                    .logPatterns("(?:failed to open database|cannot open database at).*(?:invalid database|version"
                            + " mismatch|checksum error|file size too small)")
                    .logPatterns("unexpected fault address 0x")
                    .definedBy(Evidence::notServing, DiskEvidence::dataPresent, DiskEvidence::databaseCorrupt)
                    .describe("The database file of {member} is corrupt.")
                    .explain(DISK_MAY_FAIL)
                    .build("Do not run bbolt surgery on a member that can be replaced.", RECOMMENDED),
            failure(DiagnosisId.CORRUPT_AT_START, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .shows(Data.SUSPECT)
                    .logPatterns("checkInitialHashKV failed", "found data inconsistency with peers")
                    .describe(
                            "{member} cannot start because its data differs from that of its peers at the same revision.")
                    .explain("etcd compares hashes at startup (--experimental-initial-corrupt-check).")
                    .nextStep(
                            "Compare the other members, using the same --rev for all",
                            evidence -> evidence.etcdctl("endpoint", "hashkv"))
                    .thenRetry()
                    .build("Do not disable the corruption check to force a start.", OPERATOR_DECISION),
            failure(DiagnosisId.SUSPECTED_CORRUPT, FATAL)
                    .shows(Data.SUSPECT)
                    .kind(DATA)
                    .provenBy(DiskEvidence::stoppedDuringCorruptAlarm)
                    .describe(
                            "{member} was stopped during a CORRUPT alarm, so its data may differ from that of its peers.")
                    .build(
                            "Do not start it unless its hash matched theirs: it would serve its own data.",
                            OPERATOR_DECISION),
            // Binary, settings and addresses
            statedError(
                    DiagnosisId.PORT_IN_USE,
                    Recheck.PORTS,
                    "bind: address already in use",
                    "Stop the process that has the port, or change etcd's listen URLs. To find it",
                    new Shell("ss -ltnp")),
            statedError(
                    DiagnosisId.ADDRESS_NOT_AVAILABLE,
                    Recheck.ADDRESSES,
                    "bind: cannot assign requested address|listen tcp[^\"]*no such host",
                    "Restore the address, or correct etcd's settings. To list the host's addresses",
                    new Shell("ip -br address")),
            statedError(
                    DiagnosisId.TLS_FILES,
                    Recheck.TLS_FILES,
                    "open [^\"]*\\.(?:pem|crt|cert|key|cer)\\b[^\"]*: (?:no such file or directory|permission denied)"
                            + "|tls: private key does not match public key|tls: failed to find any PEM data"
                            + "|PEM inputs may have been switched|could not get certs",
                    "Correct the certificate, key or CA file, or make it readable by etcd's user",
                    Control.SETTINGS),
            statedError(
                    DiagnosisId.NAME_NOT_IN_INITIAL_CLUSTER,
                    Recheck.IMPOSSIBLE,
                    "couldn't find local name \"\" in the initial cluster configuration",
                    "Correct ETCD_NAME or ETCD_INITIAL_CLUSTER",
                    Control.SETTINGS),
            statedError(
                    DiagnosisId.PEER_URL_NOT_IN_INITIAL_CLUSTER,
                    Recheck.IMPOSSIBLE,
                    "--initial-[a-z-]+ has .* but missing from --initial-[a-z-]+|failed to resolve .* to match --initial-cluster",
                    "Correct ETCD_NAME, ETCD_INITIAL_ADVERTISE_PEER_URLS or ETCD_INITIAL_CLUSTER",
                    Control.SETTINGS),
            failure(DiagnosisId.NO_CERTIFICATE_FOR_HTTPS, FATAL)
                    .kind(EXIT)
                    .provenBy(ExitEvidence::exitedBeforeOpeningData, ExitEvidence::httpsWithoutCertificate)
                    .describe("{member} is configured to listen on an HTTPS URL but has no certificate for it.")
                    .explain(
                            "In a config file, the keys are cert-file and key-file under both client-transport-security and peer-transport-security. etcd ignores other names.")
                    .nextStep("Set the certificate and the key", Control.SETTINGS)
                    .thenRetry()
                    .build(DO_NOT_REPLACE_INTACT_DATA),
            failure(DiagnosisId.WAL_DIR_IS_MOUNT_POINT, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns(
                            "(?:create wal error|failed to create WAL|temporary WAL directory).*: device or resource"
                                    + " busy")
                    .describe("The WAL directory of {member} is a mount point.")
                    .explain(
                            "etcd creates the directory under a temporary name and renames it, which fails for a mount point.")
                    .nextStep("Set ETCD_WAL_DIR to a subdirectory of the volume", Control.SETTINGS)
                    .thenRetry()
                    .build("Do not replace the member: nothing has been written yet."),
            failure(DiagnosisId.HOST_NOT_FOUND, BLOCKING)
                    .recheck(Recheck.NAMES)
                    .logPatterns("failed to resolve URL Host", "failed resolving host .*no such host")
                    .describe("etcd on {member} could not resolve a host name in its peer URLs.")
                    .explain("etcd retries the lookup and does not join until it succeeds.")
                    .nextStep("Correct DNS, /etc/hosts or the URL. To test the result", FailureCatalog::resolvePeers)
                    .build(DO_NOT_MODIFY_DATA),
            failure(DiagnosisId.V2_LEFTOVERS, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns("detected disallowed v2 WAL")
                    .logPatterns("detected disallowed custom content in v2store")
                    .logPatterns("illegal v2store content")
                    .describe("This etcd version cannot start because the WAL of {member} contains v2 API data.")
                    .explain("etcd 3.6 removed the v2 store and rejects data that it cannot migrate.")
                    .manualStep("Reinstall the previous etcd version on {this host}, which can use the existing data.")
                    .thenRetry()
                    .build(
                            "Do not upgrade any member until the v2 keys are deleted and every member has taken a new snapshot (see etcd's 3.6 upgrade guide)."),
            failure(DiagnosisId.VERSION_TOO_OLD, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns("invalid downgrade; .*lower than determined cluster version")
                    .logPatterns("cluster cannot be downgraded")
                    .logPatterns(INCOMPATIBLE_CLUSTER)
                    .describe("The installed etcd is older than the cluster version.")
                    .explain("A downgrade to an older minor version must be enabled explicitly.")
                    .nextStep(FailureCatalog::installClusterVersion)
                    .thenRetry()
                    .build("Do not wipe or replace the member: the etcd version is the cause."),

            // Membership
            failure(DiagnosisId.REMOVAL_APPLIED_TWICE, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns("unexpected removal of unknown (?:remote )?peer")
                    .describe("This etcd version crashes when it applies a member removal a second time.")
                    .explain("This is a bug in etcd 3.3 and 3.5.0 (etcd-io/etcd#13119). The data is intact.")
                    .manualStep("Install a newer patch version, which can use the existing data.")
                    .thenRetry()
                    .build("Do not replace the member before you have tried the upgrade.", OPERATOR_DECISION),
            failure(DiagnosisId.REMOVED, FATAL)
                    .logPatterns("the member has been permanently removed from the cluster")
                    .logPatterns("data-dir used by this member must be removed")
                    .definedBy(Evidence::notServing, not(Evidence::inMemberList))
                    .unless(Evidence::awaitsFirstStart)
                    .describe("{member} was removed from the cluster and cannot rejoin with the same ID.")
                    .explain("A removed member exits with status 0, and systemd may keep restarting it.")
                    .build("Do not start etcd with the same data: a removal is permanent.", RECOMMENDED),
            failure(DiagnosisId.INITIAL_CLUSTER_MISMATCH, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns("error validating peerURLs .*member count is unequal")
                    .describe("ETCD_INITIAL_CLUSTER does not match the member list{difference}.")
                    .explain(
                            "A joining member validates the setting against the member list, including members that were added but never started.")
                    .nextStep("List every member in the setting", Control.SETTINGS)
                    .build(DO_NOT_ADD_AGAIN, OPERATOR_DECISION),
            failure(DiagnosisId.PEER_URL_MISMATCH, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns("PeerURLs: no match found for existing member")
                    .logPatterns("unmatched member while checking PeerURLs")
                    .logPatterns("error validating peerURLs ")
                    .describe("A peer URL in ETCD_INITIAL_CLUSTER does not match the member list{difference}.")
                    .explain("A joining member resolves the host names and compares every URL.")
                    .nextStep("Correct the setting", Control.SETTINGS)
                    .nextStep(Step.at(Place.OPERATOR_CHOOSES, "If another member has a new address", Show.CAUSE)
                            .optional())
                    .build(DO_NOT_ADD_AGAIN, OPERATOR_DECISION),
            failure(DiagnosisId.BOOTSTRAP_PEERS_UNREACHABLE, FATAL)
                    .recheck(Recheck.IMPOSSIBLE)
                    .logPatterns("cannot fetch cluster info from peer urls")
                    .logPatterns("could not retrieve cluster information from the given (?i:urls)")
                    .describe("{member} could not join, because it reached none of its peers.")
                    .explain("A member without a WAL must fetch the member list from a peer.")
                    .nextStep(Step.here("To check the peers", Show.CAUSE).on(Place.OTHER_HOSTS))
                    .build("Do not create a new cluster: keep ETCD_INITIAL_CLUSTER_STATE=existing."),
            failure(DiagnosisId.PEER_URL_MOVED, BLOCKING)
                    .provenBy(Evidence::movedWithoutQuorum)
                    .describe(evidence -> evidence.findMove()
                            .map(move -> "The member list in etcd's data still has the old peer URL "
                                    + Member.joinUrls(move.member().peerUrls()) + " for {member}, whose settings have "
                                    + Redaction.redactUrls(move.joinConfiguredUrls()) + ".")
                            .orElse("The member list in etcd's data still has the old peer URL of {member}."))
                    .explain("The members dial only the URLs on that list, and changing it takes a quorum.")
                    .build("Do not wipe a member or use --force-new-cluster by hand: the data is intact."),
            failure(DiagnosisId.SETTINGS_UNLIKE_DATA, BLOCKING)
                    .provenBy(DiskEvidence::settingsUnlikeData)
                    .describe(FailureCatalog::describeSettingsUnlikeData)
                    .explain("Its peers dial only the URL on the member list.")
                    .build(DO_NOT_REPLACE_FOR_SETTINGS),
            failure(DiagnosisId.TWO_CLUSTERS, BLOCKING)
                    .provenBy(Evidence::twoClusters)
                    .unless(DiskEvidence::dataFromOtherCluster)
                    .describe("Two clusters are accepting writes, and their data is diverging.")
                    .build("Do not restart any member while both clusters are running.", OPERATOR_DECISION),
            failure(DiagnosisId.LOST_WRITES, BLOCKING)
                    .provenBy(Evidence::lostWrites)
                    .describe("The cluster has lost acknowledged writes.")
                    .build(
                            "Do not wipe a member that is down: it may have the last copy of those writes.",
                            OPERATOR_DECISION),
            failure(DiagnosisId.CLUSTER_ID_MISMATCH, BLOCKING)
                    .logPatterns("request cluster ID mismatch")
                    .logPatterns("request sent was ignored .*cluster ID mismatch")
                    .preconditions(Evidence::anyMemberUnidentified)
                    .provenBy(DiskEvidence::clusterIdMismatch)
                    .unless(DiskEvidence::dataFromOtherCluster)
                    .describe("The local etcd or one of its peers belongs to a different cluster.")
                    .explain(
                            "The cluster ID is derived from the initial members and the token. It differs if the data is from another cluster or the member was started with ETCD_INITIAL_CLUSTER_STATE=new.")
                    .build(DO_NOT_MODIFY_QUORUM, OPERATOR_DECISION),
            failure(DiagnosisId.MEMBER_ID_MISMATCH, BLOCKING)
                    .shows(Data.OTHER_MEMBER)
                    .kind(DATA)
                    .logPatterns("ignored streaming request; ID mismatch")
                    .logPatterns("streaming request ignored \\(ID mismatch")
                    .logPatterns("(?:rejected Raft|cannot process) message to mismatch member")
                    .preconditions(Evidence::anyMemberUnidentified)
                    .provenBy(Evidence::notServing, DiskEvidence::memberIdMismatch)
                    .describe("The other members expect a different member at this node's peer URL.")
                    .explain(
                            "A member that was removed and added again has a new ID. etcd starts with the wrong ID if it uses the old data or the data of another member.")
                    .build("Do not run two members on copies of the same data.", OPERATOR_DECISION),
            failure(DiagnosisId.MEMBER_NOT_STARTED, DEGRADED)
                    .provenBy(Evidence::unstartedMember)
                    .describe("A member was added but never started, which blocks restarts and recoveries.")
                    .build("Do not stop another member until this is resolved.", OPERATOR_DECISION),

            // TLS
            failure(DiagnosisId.CERTIFICATE_EXPIRED, BLOCKING)
                    .provenBy(Evidence::certificateInvalid)
                    .describe(evidence -> isCertificateEarly(evidence)
                            ? "etcd's certificate is not yet valid."
                            : "etcd's certificate has expired.")
                    .nextStep(evidence -> List.of(
                            isCertificateEarly(evidence)
                                    ? Step.here(
                                            "Correct the clock, here or where it was issued", new Shell("timedatectl"))
                                    : Step.here(
                                            "Renew the certificate; etcd needs no restart. To list the files",
                                            ControlAgent.CHECK_CONFIG)))
                    .nextStep(Step.manual(Thresholds.CA_ROTATION_GUIDE).optional())
                    .build(DO_NOT_DISABLE_TLS),

            // Cluster state and performance
            failure(DiagnosisId.MEMBER_STALLED, BLOCKING)
                    .shows(Data.SUSPECT)
                    .kind(SYMPTOM)
                    .provenBy(Evidence::stalled, Evidence::quorumWithoutMember)
                    .describe("{member} runs, but does not follow the leader.")
                    .explain(
                            "It may be receiving a snapshot or defragmenting. If a majority of the members lost data, its log has diverged and it will never catch up.")
                    .nextStep("Wait if etcd's log shows that the member is catching up", Control.LOG)
                    .thenRetry()
                    .build("Do not wipe {data}: it may have writes that the cluster lacks.", OPERATOR_DECISION),
            failure(DiagnosisId.NO_QUORUM, BLOCKING)
                    .logPatterns("failed to publish local member to cluster through raft")
                    .logPatterns("etcdserver: request timed out")
                    .logPatterns("etcdserver: no leader")
                    .logPatterns("stepped down to follower since quorum is not active")
                    .definedBy(Evidence::noQuorum)
                    .describe(Quorum.UNREACHABLE.describe())
                    .build("Do not use --force-new-cluster, wipe a member, or start one that has no data."),
            failure(DiagnosisId.QUORUM_UNKNOWN, BLOCKING)
                    .provenBy(Evidence::quorumUnknown)
                    .unless(Evidence::serverTlsFault, Evidence::tlsFilesUnusable)
                    .describe(Quorum.UNKNOWN.describe())
                    .nextStep(
                            "Set ETCD_AGENT_ENDPOINT, ETCD_AGENT_CERT and ETCD_AGENT_KEY, or ETCD_AGENT_ETCD_USER and ETCD_AGENT_ETCD_PASSWORD_FILE in /etc/default/etcd-agent, and restart etcd-agent. To see what it uses",
                            ControlAgent.CHECK_CONFIG)
                    .nextStep(FailureCatalog::tlsRemedy)
                    .build("Do not replace or rebuild anything until the agent can query the members."),
            failure(DiagnosisId.CORRUPT, BLOCKING)
                    .logPatterns("etcdserver: corrupt cluster")
                    .logPatterns("alarm CORRUPT raised", "alarm raised.*CORRUPT")
                    .logPatterns("same compact revision then hashes must match")
                    .logPatterns("revision from follower must be less than or equal to leader's")
                    .logPatterns("[Dd]etected compaction hash mismatch")
                    .logPatterns("mismatched hashes \\d+ and \\d+ for revision")
                    .definedBy(alarmActive(Alarm.Type.CORRUPT))
                    .unless(Evidence::noServingVoter)
                    .describe(
                            "The members have inconsistent data, and etcd rejects writes until the CORRUPT alarm is disarmed.")
                    .build("Do not disarm the alarm while the inconsistent member is running.", OPERATOR_DECISION),
            failure(DiagnosisId.NO_SPACE, BLOCKING)
                    .logPatterns("mvcc: database space exceeded")
                    .logPatterns("exceeded backend quota")
                    .logPatterns("alarm NOSPACE raised", "alarm raised.*NOSPACE")
                    .definedBy(alarmActive(Alarm.Type.NOSPACE))
                    // The alarm cannot be cleared until one of two clusters has been discarded.
                    .unless(Evidence::noServingVoter, Evidence::twoClusters)
                    .describe(evidence -> MemberQuotas.of(evidence.cluster())
                            .explainAlarm()
                            .orElse("The database has reached its quota. etcd accepts only reads and deletes."))
                    .build("Do not raise the quota of all members until you know what is using the space."),

            // Exits without a more specific diagnosis
            failure(DiagnosisId.SETTINGS_REJECTED, FATAL)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::exitedBeforeOpeningData)
                    .describe(evidence -> ExitEvidence.osError(evidence).isPresent()
                            ? "etcd on {member} could not start{error}."
                            : "etcd on {member} has rejected its settings.")
                    .nextStep(evidence -> relieveHostOr(
                            evidence, List.of(Step.here("Correct the error shown in the log line", Control.SETTINGS))))
                    .thenRetry()
                    .build(DO_NOT_REPLACE_INTACT_DATA),
            failure(DiagnosisId.CRASHED_LOADING_DATA, FATAL)
                    .shows(Data.SUSPECT)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::crashedWhileLoadingData)
                    .describe("etcd crashed while loading the data of {member}, so the data is the likely cause.")
                    .manualStep(
                            "If etcd was just upgraded, reinstall the previous version instead of replacing the member.")
                    .nextStep("Check the database file", evidence -> new ReadDatabase("check", evidence.databaseFile()))
                    .thenRetry()
                    .build(DO_NOT_WIPE, OPERATOR_DECISION),
            failure(DiagnosisId.UNKNOWN_ERROR, FATAL)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::exitedWithError)
                    .unless(ExitEvidence::exitedBeforeOpeningData, ExitEvidence::crashedWhileLoadingData)
                    .describe("{member} exited with an error{error}.")
                    .nextStep(evidence -> relieveHostOr(
                            evidence,
                            List.of(
                                    mentionsSetting(evidence)
                                                    || ExitEvidence.osError(evidence)
                                                            .isPresent()
                                            ? Step.here("Correct what the log line refers to", Control.SETTINGS)
                                            : Step.here(
                                                    "The cause was not found. To read the preceding log lines",
                                                    Control.LOG))))
                    .thenRetry()
                    .build("Do not wipe {data} until you know the cause.", OPERATOR_DECISION));

    /** etcd's message for a rejected client, which is routine. Since 3.5, it differs from the one for a peer. */
    private static final String REJECTED_CLIENT = "rejected connection on client endpoint";

    private FailureCatalog() {}

    /** Returns the entries that can apply to a member. */
    static List<Failure> entriesFor(Evidence evidence) {
        return FirstStartEvidence.judge(evidence) == FirstStart.NO
                ? ALL
                : ALL.stream()
                        .filter(entry -> entry.kind() != DATA && entry.kind() != SYMPTOM)
                        .map(FailureCatalog::atFirstStart)
                        .toList();
    }

    /** Returns what an entry means for a member that has never served, whose initial settings still count. */
    private static Failure atFirstStart(Failure entry) {
        Failure.Builder variant = failure(entry.id(), entry.severity()).thenRetry();
        return switch (entry.id()) {
            case CLUSTER_ID_MISMATCH ->
                variant.preconditions(FirstStartEvidence::unconfirmed)
                        .provenBy(DiskEvidence::clusterIdMismatch)
                        .describe(
                                "{member} and its peers have different cluster IDs, which etcd derives from ETCD_INITIAL_CLUSTER_TOKEN and ETCD_INITIAL_CLUSTER{difference}.")
                        .nextStep("For one cluster ID, give all hosts the same token and list", Control.SETTINGS)
                        .build(DO_NOT_MODIFY_QUORUM);
            case BOOTSTRAP_PEERS_UNREACHABLE ->
                variant.describe(
                                "{member} has ETCD_INITIAL_CLUSTER_STATE=existing, but finds no cluster that it can join.")
                        .nextStep("Only if the cluster is new, change that setting to new", Control.SETTINGS)
                        .build(DO_NOT_FORCE);
            default -> entry;
        };
    }

    /** Returns the entry for an error in etcd's settings whose log line says it all, in the words that the other hosts use for it. */
    private static Failure statedError(DiagnosisId id, Recheck recheck, String regex, String fix, Action check) {
        return failure(id, FATAL)
                .logPatterns(regex)
                .recheck(recheck)
                .describe("{member} is down because " + id.cause() + "{error}.")
                .nextStep(fix, check)
                .thenRetry()
                .build("Do not wipe or replace the member, or disable TLS, to work around this.");
    }

    /**
     * Returns the entry for a logged failure whose cause has gone. It has no fix, so the planner advises the plain start.
     *
     * @param now what the host looks like now, as a sentence
     */
    static Failure gone(Failure past, String now) {
        String cause = switch (past.recheck()) {
            case SPACE -> "its disk was full";
            case TLS_FILES -> "a TLS file was missing";
            case PORTS, ADDRESSES, NAMES, LOCKS, BY_PRECONDITIONS, IMPOSSIBLE ->
                past.id().cause();
        };
        return failure(DiagnosisId.CAUSE_GONE, FATAL)
                .describe("{member} is down because " + cause + ". " + now)
                .build("Do not change its settings or its data before you have tried a start.");
    }

    private static List<Step> freeSpace(Evidence evidence) {
        List<Step> steps = evidence.present().leftovers().steps();
        return steps.isEmpty()
                ? List.of(Step.here(
                        "Free up space by deleting files that do not belong to etcd. To check",
                        new Shell("df -h " + ShellWords.quote(evidence.dataDirectory()))))
                : steps;
    }

    /** Returns the entry for a problem with etcd's next start. What to do about unusable data is up to the planner. */
    static Failure of(PreflightFinding finding, boolean healthy) {
        if (finding.kind() == PreflightFinding.Kind.START_BLOCKED) {
            return failure(DiagnosisId.START_BLOCKED, FATAL)
                    .describe(finding.message())
                    .build(
                            "Do not remove that directory: without data, etcd could bootstrap a new cluster.",
                            RECOMMENDED);
        }
        if (finding.kind() == PreflightFinding.Kind.STOPPED_FOR_REBUILD) {
            return failure(DiagnosisId.START_BLOCKED, FATAL)
                    .describe(finding.message())
                    .nextStep(evidence -> finding.nextSteps())
                    .build("Do not force etcd to start: two clusters could accept writes.");
        }
        boolean unusableData = finding.kind() == PreflightFinding.Kind.NO_DATA
                || finding.kind() == PreflightFinding.Kind.WAL_UNUSABLE
                || finding.kind() == PreflightFinding.Kind.DATABASE_DAMAGED
                || finding.kind() == PreflightFinding.Kind.CLUSTER_REPLACED
                || (finding.kind() == PreflightFinding.Kind.WRONG_DATA && !healthy);
        DiagnosisId id = switch (finding.kind()) {
            case VOLUME_NOT_MOUNTED -> DiagnosisId.VOLUME_NOT_MOUNTED;
            case NO_DATA -> healthy ? DiagnosisId.PREFLIGHT : DiagnosisId.WIPED;
            default -> DiagnosisId.PREFLIGHT;
        };
        Failure.Builder entry =
                failure(id, finding.blocksStart() ? FATAL : DEGRADED).describe(finding.message());
        if (!healthy
                && finding.predictsFailure()
                && !finding.blocksStart()
                && finding.kind() != PreflightFinding.Kind.PEER_URL_MISMATCH) {
            entry.thenRetry();
        }
        // These steps point to the plan, of which this entry becomes a part.
        List<Step> steps = finding.nextSteps().stream()
                .filter(step -> !step.doesSameAs(Step.FIND_CAUSE))
                .toList();
        return (unusableData ? entry.explain(finding.remedy() + ".") : entry.nextStep(evidence -> steps))
                .build(
                        finding.predictsFailure()
                                ? "Do not start or restart etcd, or reboot this host, until this is fixed."
                                : "This alone is no reason to replace the member.",
                        unusableData ? OPERATOR_DECISION : NOT_RECOMMENDED);
    }

    /** Returns the entry for something that an agent has measured. */
    static Failure of(Finding finding, ClusterView cluster) {
        Failure.Builder entry = failure(finding.id(), DEGRADED)
                .kind(Failure.Kind.FINDING)
                .describe(finding.describeWithSource(cluster));
        if (finding.is(Symptom.Category.CONNECTION)) {
            entry.explain("Established connections may still work, but a restart would close them.");
        }
        return finding.id() == DiagnosisId.DIVERGED
                ? entry.build(
                        "Do not rely on a snapshot of a member whose data differs as a backup, or make that member the leader.",
                        OPERATOR_DECISION)
                : entry.build(
                        finding.symptom().isEvidence()
                                ? "This alone is no reason to replace a member."
                                : "Replacing a member would not fix this: its data is not the cause.");
    }

    private static Shell resolvePeers(Evidence evidence) {
        String hosts = Stream.concat(
                        evidence.localConfig().stream().flatMap(config -> config.peerUrls().stream()),
                        evidence.initialClusterUrls().stream())
                .map(url -> ShellWords.quote(UrlHost.of(url)))
                .distinct()
                .collect(Collectors.joining(" "));
        return new Shell("for host in " + (hosts.isEmpty() ? "NAME" : hosts)
                + "; do getent ahosts $host >/dev/null || echo $host does not resolve; done");
    }

    private static List<Step> correctUnit(Evidence evidence) {
        Optional<UnmetRequirement> unmet = evidence.log().startFailure().requirement();
        if (unmet.isPresent()) {
            return List.of(unmet.get().remedy());
        }
        // systemd does not name the environment file, but the preflight does.
        String fix = switch (evidence.unitError().orElse(OsError.NOT_FOUND)) {
            case EXEC -> "Install the program, or correct ExecStart=";
            case ENVIRONMENT_FILE ->
                evidence.context().preflight().predictedFailures().stream()
                                .findFirst()
                                .map(finding -> finding.message() + " ")
                                .orElse("")
                        + "Restore the file, or correct the unit";
            default -> "Correct the command or setting, or create what is missing";
        };
        return List.of(Step.here(fix, Control.SETTINGS), Step.here("Reload the unit", UnitSpelling.RELOAD_UNITS));
    }

    /** Returns no step if etcd has only waited for a quorum, or has another fault. */
    private static List<Step> raiseStartTimeout(Evidence evidence) {
        InvocationLog.Stage stage = evidence.invocationLog().stage();
        boolean loading = stage == InvocationLog.Stage.CONFIGURING || stage == InvocationLog.Stage.LOADING_DATA;
        boolean repeats =
                evidence.quorumWithoutMember().isMet() && evidence.observation().isInRestartLoop();
        return (loading || repeats) && evidence.findings().localFault().isEmpty()
                ? List.of(Step.here(
                        "Raise TimeoutStartSec= in " + evidence.node().unitName() + ", and reload the unit",
                        UnitSpelling.RELOAD_UNITS))
                : List.of();
    }

    private static List<Step> findSignalSource(Evidence evidence) {
        if (isOutOfMemory(evidence)) {
            return List.of(Step.here("Give etcd more memory. To see its limit", Control.MEMORY_LIMIT));
        }
        return List.of(
                evidence.unitError().isPresent()
                        ? Step.here("Check etcd's binary, and the limits and filters of its unit", Control.SETTINGS)
                        : Step.here(
                                "Find the cause",
                                new Shell("journalctl -k --grep 'out of memory|oom' | tail -n 20"),
                                Control.STATUS));
    }

    private static boolean isOutOfMemory(Evidence evidence) {
        return unitResult(ServiceResult.OOM_KILL).evaluate(evidence).isMet();
    }

    private static boolean isCertificateEarly(Evidence evidence) {
        return evidence.localConfig()
                .flatMap(LocalMember::serverCertificate)
                .flatMap(CertificateFile::first)
                .filter(info -> evidence.observation().observedAt().isBefore(info.notBefore()))
                .isPresent();
    }

    private static boolean mentionsSetting(Evidence evidence) {
        String line = ExitEvidence.exitLine(evidence).map(EtcdLog::quote).orElse("");
        return evidence.localConfig()
                .filter(config -> !config.settings().findMentioned(line).isEmpty())
                .isPresent();
    }

    private static boolean isUnitMissing(Evidence evidence) {
        return unitFailure(UnitException.Kind.NOT_FOUND).evaluate(evidence).isMet();
    }

    private static String describeSettingsUnlikeData(Evidence evidence) {
        return DiskEvidence.findOwnerAtOtherUrl(evidence)
                .map(owner -> {
                    SourcedValue<List<URI>> urls =
                            evidence.localConfig().orElseThrow().settings().urls("initial-advertise-peer-urls");
                    // etcd 3.5.16 stores no name for a member that was added later, although that has run.
                    String name =
                            owner.name().isEmpty() ? "member " + owner.id().hex() : owner.label();
                    return "etcd's settings do not match its data, which is that of " + name + " at "
                            + Member.joinUrls(owner.peerUrls()) + ". They give it the peer URL "
                            + Redaction.redactUrls(Member.joinUrls(urls.value())) + " (" + urls.source() + ").";
                })
                .orElse("etcd's settings do not match its data.");
    }

    private static String describeStop(Evidence evidence) {
        return "{member} is down because {unit} "
                + evidence.missedStart()
                        .map(reason -> reason == OsError.NOT_ENABLED
                                ? "is not enabled, and has not run since the boot."
                                : "has not been started since the boot.")
                        .orElse("was stopped externally.");
    }

    private static List<Step> installClusterVersion(Evidence evidence) {
        String version = evidence.cluster()
                .statuses()
                .map(status -> "etcd " + status.version() + ", which")
                .findFirst()
                .orElse("the version that");
        return List.of(Step.manual("Install " + version + " the other members run"));
    }

    /** Returns the steps for an error of the operating system whose remedy is the same wherever etcd has met it. */
    private static List<Step> relieveHostOr(Evidence evidence, List<Step> otherwise) {
        OsError error = ExitEvidence.osError(evidence).orElse(null);
        if (error == null) {
            return otherwise;
        }
        Optional<String> directory = ExitEvidence.directoryInError(evidence).map(ShellWords::quote);
        return switch (error) {
            case READ_ONLY ->
                List.of(
                        Step.here(
                                "Make the file system writable, unless it has disk errors. To check",
                                new Shell(directory
                                                .map(path -> "findmnt -T " + path)
                                                .orElse("findmnt -O ro") + "; dmesg -T | tail")),
                        Step.here("If it is read-only for etcd alone, lift that restriction", Control.SETTINGS)
                                .optional());
            case NO_SPACE, QUOTA_EXCEEDED ->
                List.of(Step.here(
                        "Free up space or inodes, but delete none of etcd's files. To check",
                        new Shell("df -h; df -i")));
            case TOO_MANY_FILES, FILE_TOO_LARGE, NO_MEMORY, NO_THREADS ->
                List.of(Step.here("Raise that limit for etcd", Control.SETTINGS));
            case NOT_A_DIRECTORY ->
                directory
                        .map(path ->
                                List.of(Step.here("Correct the path. To see its parts", new Shell("namei -l " + path))))
                        .orElse(otherwise);
            default -> otherwise;
        };
    }

    private static List<Step> correctOwner(Evidence evidence) {
        String data = ShellWords.quote(evidence.dataDirectory());
        String unit = ShellWords.quote(evidence.node().unitName());
        // etcd's user may be able to replace any part of the path with a link to one of root's directories.
        Shell chown = new Shell("(cd -P " + data + " && test \"$PWD\" = " + data
                + " && chown -hRP \"$(systemctl show -P User " + unit + ")\" .)");
        return List.of(
                evidence.disk().flatMap(DiskEvidence::wrongOwner).isPresent()
                        ? Step.here("Make etcd's user the owner", chown)
                        : Step.here(
                                "Give etcd's user permission to read and write its data. To see the modes",
                                new Shell("namei -l " + data + "; ls -lR " + data + " | head -30")));
    }

    /** Returns what has to be done before a copy can join as a new member. */
    private static List<Step> separateFromOriginal(Evidence evidence) {
        List<Step> steps = new ArrayList<>();
        if (evidence.observation().unitMatches(unit -> !unit.isDown())) {
            steps.add(Step.here("To stop the copy", Control.STOP));
        }
        HostIdentity identity = evidence.identity();
        Member original = identity.original().orElse(null);
        if (original != null
                && identity.settings()
                        .filter(local ->
                                local.sharesPeerUrl(original) || local.name().equals(original.name()))
                        .isPresent()) {
            steps.add(Step.here("Give {this host} its own name and addresses in etcd's settings", Control.SETTINGS));
        }
        return steps;
    }

    /** Returns the remedy for a failed connection as optional steps: the agent's settings are the likelier cause. */
    private static List<Step> tlsRemedy(Evidence evidence) {
        return evidence.connectionFailure().stream()
                .flatMap(finding -> FindingSteps.of(
                        finding, evidence.findings(), evidence.node().spelling().supervisor(), evidence.localConfig())
                        .stream())
                .map(Step::optional)
                .toList();
    }

    private static List<Step> deleteImplausibleClaim(Evidence evidence) {
        return DiskEvidence.implausibleRollbackClaim(evidence).stream()
                .map(claim -> Step.here(
                        "The cluster has not reached that position, so the key was forged or restored from a backup. To delete it",
                        evidence.etcdctl("del", claim.key())))
                .toList();
    }

    private static Failure.Builder failure(DiagnosisId id, Severity severity) {
        return new Failure.Builder(id, severity);
    }

    /** A failure whose pattern matches the message of a log line, with the matching part. */
    record LogMatch(Failure failure, LogLine line, String match) {

        /** The number of characters at each end of a match that are used to locate it in the quotation. */
        private static final int ANCHOR_LENGTH = 12;

        /** Returns the line, truncated around the match. */
        String quote() {
            String text = line.quote();
            int length = Math.min(ANCHOR_LENGTH, match.length());
            int from = Math.max(0, text.indexOf(match.substring(0, length)));
            int to = text.indexOf(match.substring(match.length() - length), from) + length;
            return EtcdLog.truncate(text, from, Math.max(from, to));
        }
    }

    /**
     * Returns the first failure that the line indicates.
     *
     * @param inExitReport whether the line is in the {@link InvocationLog#exitReport}; fatal failures match only there
     */
    static Optional<LogMatch> findLogMatch(LogLine line, boolean inExitReport) {
        if (line.message().startsWith(REJECTED_CLIENT)) {
            return Optional.empty();
        }
        // The kernel's word outranks our guess that the data is damaged. A wrong path can be that damage.
        boolean blamesHost = OsError.findIn(line.message())
                .filter(error -> !error.isWrongPath())
                .isPresent();
        for (Failure failure : ALL) {
            if ((inExitReport || failure.severity() != FATAL) && !(blamesHost && failure.kind() == DATA)) {
                for (Pattern pattern : failure.logPatterns()) {
                    Matcher matcher = pattern.matcher(line.message());
                    if (matcher.find()) {
                        return Optional.of(new LogMatch(failure, line, matcher.group()));
                    }
                }
            }
        }
        return Optional.empty();
    }
}
