package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.Evidence.alarm;
import static io.etcdagent.daemon.diagnosis.Evidence.not;
import static io.etcdagent.daemon.diagnosis.Evidence.unitFailure;
import static io.etcdagent.daemon.diagnosis.Evidence.unitResult;
import static io.etcdagent.daemon.diagnosis.Failure.Kind.DATA;
import static io.etcdagent.daemon.diagnosis.Failure.Kind.EXIT;
import static io.etcdagent.daemon.diagnosis.Failure.Kind.FALLBACK;
import static io.etcdagent.daemon.diagnosis.Failure.Kind.UNIT_STATE;
import static io.etcdagent.daemon.diagnosis.Failure.Severity.BLOCKING;
import static io.etcdagent.daemon.diagnosis.Failure.Severity.FATAL;
import static io.etcdagent.daemon.diagnosis.Failure.Severity.HINT;
import static io.etcdagent.daemon.diagnosis.Failure.Severity.IMPAIRING;
import static io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice.NOT_RECOMMENDED;
import static io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice.OPERATOR_DECISION;
import static io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice.RECOMMENDED;

import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.cluster.TlsAdvice;
import io.etcdagent.daemon.diagnosis.Failure.Builder;
import io.etcdagent.daemon.diagnosis.Failure.Severity;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.protocol.DiagnosisId;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The failures of etcd that need advice of their own. Any other exit is explained by how far etcd got (see {@link
 * InvocationLog}), so an error that only needs to be quoted gets no entry. To add one, write down what etcd logs, what else must hold, what it
 * means and what to do; {@link Failure} explains each part. {@code printed.txt} among the tests has the lines as each
 * version prints them.
 *
 * <p>The order matters: a line counts for the first failure whose {@code logs} it matches, and of equally severe
 * failures the first is taken as the cause.
 */
final class FailureCatalog {

    private static final String DO_NOT_FORCE =
            "Do not keep restarting it, and never use --force-new-cluster: it would create a separate cluster.";
    private static final String DO_NOT_WIPE =
            "Do not delete anything under {data}: the member would rejoin with an ID that has already voted.";
    private static final String DO_NOT_MODIFY_DATA = "Do not touch {data}: the data is not the cause.";
    private static final String DO_NOT_REPLACE_FOR_SETTINGS =
            "Do not wipe or replace the member: its settings are the cause.";
    private static final String DO_NOT_REPLACE_INTACT_DATA = "Do not wipe or replace the member: its data is fine.";
    private static final String ACCEPT_RESTORE =
            "If the restore was intended, and the restored members are running: " + RollbackDetector.ACCEPT_COMMAND;
    private static final String DO_NOT_DISABLE_TLS = "Do not turn off TLS or replace members because of this.";

    static final List<Failure> ALL = List.of(
            // --- The unit: etcd is not run, or not allowed to run ---
            failure(DiagnosisId.STOPPED_FOR_MAINTENANCE, FATAL)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::stoppedForMaintenance)
                    .describe("{member} is down because it was stopped on purpose, through this agent.")
                    .explain("The agent's own record says so; it lasts until somebody starts the member again.")
                    .nextStep("Finish the maintenance.")
                    .thenStart()
                    .warning("Do not start {unit} by hand: its disruption record would stay.", NOT_RECOMMENDED),
            failure(DiagnosisId.UNIT_MASKED, FATAL)
                    .provenBy(unitFailure(UnitException.Kind.MASKED))
                    .describe("{unit} is masked, so nobody can start it.")
                    .nextStep("Find out who masked it and why; then: systemctl unmask {unit}")
                    .thenStart()
                    .warning("Do not unmask it while somebody works on its data.", NOT_RECOMMENDED),
            failure(DiagnosisId.UNIT_UNUSABLE, FATAL)
                    .provenBy(unitFailure(UnitException.Kind.NOT_FOUND, UnitException.Kind.LOAD_FAILED))
                    .describe("systemd has no usable unit {unit}.")
                    .nextStep("systemctl status {unit}")
                    .nextStep(
                            "If another unit runs it, set ETCD_AGENT_UNIT in /etc/default/etcd-agent; restart etcd-agent")
                    .warning("Do not start etcd beside its unit.", NOT_RECOMMENDED),
            // Before everything that only another start can disprove, because this member must not be started.
            failure(DiagnosisId.WIPED, FATAL)
                    .logPatterns("tocommit\\(\\d+\\) is out of range \\[lastIndex\\(0\\)\\]")
                    .logPatterns("member [0-9a-f]+ has already been bootstrapped")
                    .preconditions(Evidence::notServing, DiskEvidence::noHistory, not(Evidence::peersExpectAnotherId))
                    .provenBy(Evidence::notServing, not(DiskEvidence::dataPresent), Evidence::hasJoined)
                    .unless(ExitEvidence::needsDataDirectorySetting)
                    .describe("The data of {member} is gone.")
                    .explain("Its directory was emptied, its volume is not mounted, or its settings point elsewhere.")
                    .nextStep("If its volume is only not mounted, mount it and diagnose again: findmnt --target {data}")
                    .warning(
                            "Do not start etcd: without its data it could bootstrap an empty cluster, or vote twice.",
                            RECOMMENDED),
            failure(DiagnosisId.UNIT_SETUP_FAILED, FATAL)
                    .provenBy(Evidence::unitSetupFailed)
                    .describe("systemd could not run etcd at all, so etcd has logged nothing.")
                    .nextStep("Correct that setting, or create what it names: systemctl cat {unit}")
                    .nextStep("Reload the unit: systemctl daemon-reload")
                    .thenStart()
                    .warning(DO_NOT_MODIFY_DATA, NOT_RECOMMENDED),
            failure(DiagnosisId.KILLED, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::unitKilled)
                    .describe("{member} is down because somebody or the kernel killed its process.")
                    .explain("SIGKILL comes from another process, or from the kernel when memory runs out.")
                    .nextStep("Find out who: journalctl -k --grep 'out of memory|oom' -n 20; {status}")
                    .thenStart()
                    .warning("Do not touch {data}: it is not damaged when etcd is killed.", NOT_RECOMMENDED),
            failure(DiagnosisId.START_TIMED_OUT, IMPAIRING)
                    .kind(UNIT_STATE)
                    .provenBy(unitResult("timeout"))
                    .describe("systemd gave up waiting for {unit} to be ready.")
                    .explain("With Type=notify it is ready once its member has a quorum; systemd waits 90 s for that.")
                    .nextStep("If other members are down too, on their hosts: etcd-agentctl diagnose")
                    .thenStart()
                    .warning("Do not wipe anything because of this.", NOT_RECOMMENDED),
            failure(DiagnosisId.START_LIMIT, IMPAIRING)
                    .kind(UNIT_STATE)
                    .provenBy(unitResult("start-limit-hit"))
                    .describe("systemd no longer starts {unit}: it exited too often in too short a time.")
                    .explain("This is a consequence, not the cause.")
                    .nextStep("Fix the cause: {log}")
                    .thenStart()
                    .warning("Do not raise StartLimitBurst= to get past it.", NOT_RECOMMENDED),
            failure(DiagnosisId.STOPPED, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::unitStopped, not(Evidence::stoppedForMaintenance))
                    .describe("{member} is down because {unit} was stopped, or never started, and not by this agent.")
                    .nextStep("Find out who stopped it: {status}")
                    .thenStart()
                    .warning("Do not replace a member that only has to be started.", NOT_RECOMMENDED),
            failure(DiagnosisId.CHANGED_SINCE_EXIT, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(ExitEvidence::changedSinceExit)
                    .describe("{member} is down, and has not been started since its settings or files changed.")
                    .nextStep("See why it exited before the change: {log}")
                    .thenStart()
                    .warning(
                            "Do not replace the member because of what etcd logged before the change.",
                            NOT_RECOMMENDED),

            // --- The member's data and its disk ---
            failure(DiagnosisId.STRAY_MEMBER, FATAL)
                    .kind(DATA)
                    .provenBy(DiskEvidence::stray, Evidence::quorumWithoutMember)
                    .describe(
                            "This host is the stray one: its etcd has the data of another cluster than the other members.")
                    .explain("Restoring a snapshot on one host creates a separate cluster. What clients wrote to it"
                            + " is not in the real cluster, and remains only in the old data.")
                    .nextStep(NextSteps::replaceStray)
                    .warning("Do not touch the members that form the quorum.", OPERATOR_DECISION),
            failure(DiagnosisId.DATA_DIR_NOT_SET, FATAL)
                    .kind(EXIT)
                    .provenBy(Evidence::notServing, ExitEvidence::needsDataDirectorySetting)
                    .describe("No data directory is set, so etcd looks for {data}, which it cannot create.")
                    .nextStep(
                            "Set ETCD_DATA_DIR (data-dir in a config file) to the member's data directory: {settings}")
                    .thenStart()
                    .warning(DO_NOT_REPLACE_FOR_SETTINGS, NOT_RECOMMENDED),
            failure(DiagnosisId.DATA_DIR_MISSING, FATAL)
                    .kind(EXIT)
                    .provenBy(Evidence::notServing, ExitEvidence::cannotCreateDataDirectory)
                    .unless(ExitEvidence::needsDataDirectorySetting)
                    .describe("etcd cannot create {data}.")
                    .nextStep(
                            "Mount its volume, correct ETCD_DATA_DIR, or create the directory for etcd's user: {settings}")
                    .thenStart()
                    .warning("Do not run etcd as root to work around this.", NOT_RECOMMENDED),
            failure(DiagnosisId.ROLLED_BACK, FATAL)
                    .logPatterns("tocommit\\(\\d+\\) is out of range \\[lastIndex\\([1-9]\\d*\\)\\]")
                    .preconditions(Evidence::notServing, DiskEvidence::dataPresent, not(Evidence::peersExpectAnotherId))
                    .provenBy(DiskEvidence::rolledBack)
                    // No member can be replaced then, and stopping them all would end the quorum.
                    .unless(ClusterEvidence::lostWrites)
                    .describe(
                            "The data of {member} is older than what it has already acknowledged: its disk was restored"
                                    + " to an earlier state, or the end of its log is missing.")
                    .explain("Its log ends before an entry that it had acknowledged. The usual causes are a restored"
                            + " disk snapshot or backup, or a log that was cut off or not synced.")
                    .nextStep("If the host or its disk was restored: do not restore a second member the same way.")
                    .nextStep(ACCEPT_RESTORE)
                    .warning(DO_NOT_FORCE, RECOMMENDED),
            failure(DiagnosisId.WAL_INCONSISTENT, FATAL)
                    .logPatterns("state\\.commit \\d+ is out of range \\[", "cannot use none as id")
                    .preconditions(Evidence::notServing, DiskEvidence::dataPresent)
                    .provenBy(Evidence::notServing, DiskEvidence::walInconsistent)
                    .describe(
                            "The log of {member} contradicts itself: entries that it records as committed are missing.")
                    .explain("etcd checks this when it starts; it happens only if files were lost or cut off.")
                    .warning(DO_NOT_FORCE, RECOMMENDED),
            failure(DiagnosisId.WAL_CORRUPT, FATAL)
                    .logPatterns("\\b(?:wal|walpb): crc mismatch")
                    .logPatterns("failed to read WAL, cannot be repaired")
                    .logPatterns("failed to repair WAL")
                    .logPatterns("(?:read wal|WAL) error \\(.*\\) (?:and )?cannot be repaired")
                    .logPatterns("wal: max entry size limit exceeded")
                    .logPatterns("wal: slice bounds out of range")
                    .logPatterns("\"discovery failed\".*\"error\":\"(?:proto: |unexpected EOF)")
                    .logPatterns("etcdmain: (?:proto: |unexpected EOF)")
                    .preconditions(Evidence::notServing, DiskEvidence::dataPresent)
                    .provenBy(Evidence::notServing, DiskEvidence::walCorrupt)
                    .describe("The log of {member} on its disk is damaged.")
                    .explain("Its checksums do not match; etcd can only repair an incomplete last write.")
                    .nextStep("Find out what damaged it; the disk may be failing: dmesg -T | tail -50")
                    .nextStep("See what is left of it: etcd-agentctl wal summary --dir {data}")
                    .warning(DO_NOT_WIPE, RECOMMENDED),
            failure(DiagnosisId.WAL_MISSING, FATAL)
                    .logPatterns(
                            "(?:failed to open WAL|open wal error: )(?!.*file already locked)", "wal: file not found")
                    .preconditions(Evidence::notServing, DiskEvidence::dataPresent)
                    .provenBy(Evidence::notServing, DiskEvidence::walIncomplete)
                    .describe("A segment of the log of {member} is missing.")
                    .explain("etcd finds no segment that continues from its newest snapshot.")
                    .nextStep("Ask whoever cleaned up {data}/member/wal whether the files can be restored.")
                    .warning(DO_NOT_WIPE, RECOMMENDED),
            failure(DiagnosisId.DATABASE_BEHIND_SNAPSHOT, FATAL)
                    .logPatterns("failed to recover v3 backend from snapshot")
                    .logPatterns("failed to find database snapshot file")
                    .logPatterns("recovering backend from snapshot error: database snapshot file path error")
                    .logPatterns("database file \\(.* index \\d+\\) does not match with snapshot \\(index \\d+\\)")
                    .logPatterns("database file \\(.*\\) of the backend is missing")
                    .preconditions(Evidence::notServing, DiskEvidence::dataPresent)
                    .describe("The backend file of {member} is missing, or older than its newest snapshot.")
                    .explain("The usual causes are a power failure, or a file that was removed or restored.")
                    .nextStep("See its revision: etcd-agentctl db meta --file {data}/member/snap/db")
                    .warning("Do not delete *.snap files to work around this: entries would be lost.", RECOMMENDED),
            failure(DiagnosisId.DATA_UNREADABLE, FATAL)
                    .logPatterns("open [^\"]*/member/[^\"]*: permission denied")
                    .logPatterns("cannot access (?:data|member) directory")
                    .logPatterns("cannot write to (?:member|WAL) directory")
                    .logPatterns("failed to (?:list data directory|create snapshot directory)")
                    .logPatterns("error listing data dir")
                    .logPatterns("create snapshot directory error")
                    .logPatterns("directory .*,? .*does(?:n't| not) have (?:the )?expected permission.*refus")
                    .provenBy(Evidence::notServing, DiskEvidence::unreadable)
                    .unless(ExitEvidence::cannotCreateDataDirectory)
                    .describe("etcd has no permission to read or write {data}.")
                    .explain("Owner, mode or a security module forbids it; files that root copied belong to root.")
                    .nextStep("Compare owner and user: ls -lnR {data} | head -30; systemctl show -p User {unit}")
                    .nextStep("Give them back to etcd's user with chown -R.")
                    .thenStart()
                    .warning("Do not run etcd as root to work around this.", NOT_RECOMMENDED),
            failure(DiagnosisId.DISK_FULL, FATAL)
                    .logPatterns("no space left on device", "disk quota exceeded")
                    .preconditions(DiskEvidence::full)
                    .provenBy(Evidence::notServing, DiskEvidence::full)
                    .describe("The file system of {data} is full.")
                    .nextStep("Delete files that are not etcd's: df -h {data}")
                    .thenStart()
                    .warning("Do not delete files under {data}.", NOT_RECOMMENDED),
            failure(DiagnosisId.DISK_FAILING, FATAL)
                    .logPatterns("input/output error", "read-only file system", "structure needs cleaning")
                    .unless(ExitEvidence::cannotCreateDataDirectory)
                    .describe("The disk that holds {data} is failing.")
                    .nextStep("dmesg -T | tail -50; repair or replace the disk first, then: etcd-agentctl diagnose")
                    .warning("Do not recover onto a failing disk.", OPERATOR_DECISION),
            failure(DiagnosisId.DATABASE_LOCKED, BLOCKING)
                    .logPatterns("db file is flocked by another process, or taking too long")
                    .logPatterns("another etcd process is using \".*\" and holds the file lock")
                    .logPatterns("fileutil: file already locked")
                    .describe("Another process holds the backend file of {member}: a second etcd, or a tool.")
                    .explain("etcd waits for the lock on it, for as long as it takes.")
                    .nextStep("Find it: fuser -v {data}/member/snap/db; then stop it")
                    .warning("Do not move or delete the file: the lock ends with the process.", NOT_RECOMMENDED),
            failure(DiagnosisId.DATABASE_CORRUPT, FATAL)
                    .logPatterns("freepages: failed to get all reachable pages")
                    .logPatterns("page \\d+ already freed")
                    .logPatterns("assertion failed: Page expected to be")
                    .logPatterns("(?:failed to open database|cannot open database at).*(?:invalid database|version"
                            + " mismatch|checksum error|file size too small)")
                    .logPatterns("unexpected fault address 0x")
                    .preconditions(Evidence::notServing, DiskEvidence::dataPresent)
                    .provenBy(Evidence::notServing, DiskEvidence::dataPresent, DiskEvidence::databaseCorrupt)
                    .describe("The backend file of {member} is damaged.")
                    .nextStep("Find out what damaged it; the disk may be failing: dmesg -T | tail -50")
                    .nextStep("See what is left of it: etcd-agentctl db check --file {data}/member/snap/db")
                    .warning("Do not run bbolt surgery on a member that can be replaced.", RECOMMENDED),
            failure(DiagnosisId.CORRUPT_AT_START, FATAL)
                    .logPatterns("checkInitialHashKV failed", "found data inconsistency with peers")
                    .describe(
                            "{member} does not start, because its data differs from the others' at the same revision.")
                    .explain("etcd compares hashes before it serves (--experimental-initial-corrupt-check).")
                    .nextStep("Compare the other members, with one --rev for all: {etcdctl} endpoint hashkv")
                    .nextStep("If they agree: etcd-agentctl recover --override data-unusable --reason 'hash mismatch'")
                    .warning("Do not turn off the check to get it started.", OPERATOR_DECISION),

            // --- The program, its settings and its addresses ---
            failure(DiagnosisId.PORT_IN_USE, FATAL)
                    .logPatterns("bind: address already in use")
                    .describe("Another process already listens on an address of {member}.")
                    .nextStep("Find it: ss -ltnp; then stop it, or correct etcd's URLs ({settings})")
                    .thenStart()
                    .warning(DO_NOT_MODIFY_DATA, NOT_RECOMMENDED),
            failure(DiagnosisId.ADDRESS_NOT_AVAILABLE, FATAL)
                    .logPatterns("bind: cannot assign requested address", "listen tcp[^\"]*no such host")
                    .describe("{member} is configured to listen on an address that this host does not have.")
                    .nextStep("Compare the host's addresses (ip -br address) with etcd's URLs ({settings})")
                    .thenStart()
                    .warning(DO_NOT_MODIFY_DATA, NOT_RECOMMENDED),
            failure(DiagnosisId.CERTIFICATE_AND_KEY_SWAPPED, FATAL)
                    .logPatterns("PEM inputs may have been switched")
                    .describe("The certificate and key files of {member} are swapped.")
                    .nextStep("Swap --cert-file and --key-file: {settings}")
                    .thenStart()
                    .warning(DO_NOT_DISABLE_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.NO_CERTIFICATE_FOR_HTTPS, FATAL)
                    .kind(EXIT)
                    .provenBy(ExitEvidence::exitedBeforeOpeningData, ExitEvidence::httpsWithoutCertificate)
                    .describe("{member} is configured to listen with https, but has no certificate for it.")
                    .explain("In a config file the keys are cert-file and key-file, without a prefix, under both"
                            + " client-transport-security and peer-transport-security. etcd ignores other names.")
                    .nextStep("Set the certificate and the key: {settings}")
                    .thenStart()
                    .warning(DO_NOT_REPLACE_INTACT_DATA, NOT_RECOMMENDED),
            failure(DiagnosisId.WAL_DIR_IS_MOUNT_POINT, FATAL)
                    .logPatterns(
                            "(?:create wal error|failed to create WAL|temporary WAL directory).*: device or resource"
                                    + " busy")
                    .describe("The directory for the log of {member} is itself a mount point.")
                    .explain("etcd creates it under another name and renames it, which a mount point does not allow.")
                    .nextStep("Set ETCD_WAL_DIR to a directory inside the volume ({settings})")
                    .thenStart()
                    .warning("Do not replace the member: nothing was written yet.", NOT_RECOMMENDED),
            failure(DiagnosisId.TLS_FILES, FATAL)
                    .logPatterns(
                            "open [^\"]*\\.(?:pem|crt|cert|key|cer)\\b[^\"]*: (?:no such file or directory|permission"
                                    + " denied)")
                    .logPatterns("tls: private key does not match public key")
                    .logPatterns("tls: failed to find any PEM data")
                    .logPatterns("could not get certs")
                    .describe("A certificate or key file of etcd is missing, unreadable or does not match.")
                    .nextStep(
                            "See which files etcd is configured to use ({settings}); make them readable for its user.")
                    .thenStart()
                    .warning(DO_NOT_DISABLE_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.NAME_NOT_IN_INITIAL_CLUSTER, FATAL)
                    .logPatterns("couldn't find local name \\\\?\"[^\"]*\\\\?\" in the initial cluster configuration")
                    .describe("ETCD_NAME is not among the names in ETCD_INITIAL_CLUSTER.")
                    .nextStep("Make the two agree ({settings}); the members' names: etcd-agentctl members")
                    .thenStart()
                    .warning(DO_NOT_REPLACE_FOR_SETTINGS, NOT_RECOMMENDED),
            failure(DiagnosisId.PEER_URL_NOT_IN_INITIAL_CLUSTER, FATAL)
                    .logPatterns("--initial-cluster has .* but missing from --initial-advertise-peer-urls")
                    .logPatterns("--initial-advertise-peer-urls has .* but missing from --initial-cluster")
                    .logPatterns("failed to resolve .* to match --initial-cluster")
                    .describe(
                            "ETCD_INITIAL_ADVERTISE_PEER_URLS differs from this member's entry in ETCD_INITIAL_CLUSTER.")
                    .nextStep(
                            "Make the two agree ({settings}); the members' URLs, on another node: etcdctl member list")
                    .thenStart()
                    .warning(DO_NOT_REPLACE_FOR_SETTINGS, NOT_RECOMMENDED),
            failure(DiagnosisId.HOST_NOT_FOUND, BLOCKING)
                    .logPatterns("failed to resolve URL Host", "failed resolving host .*no such host")
                    .describe("A host name in the peer URLs of {member} does not resolve, so etcd waits.")
                    .explain("Before it joins, etcd keeps trying to resolve the names in its peer URLs.")
                    .nextStep("getent hosts NAME; fix DNS or /etc/hosts, or the URL ({settings})")
                    .warning(DO_NOT_MODIFY_DATA, NOT_RECOMMENDED),
            failure(DiagnosisId.V2_LEFTOVERS, FATAL)
                    .logPatterns("detected disallowed v2 WAL")
                    .logPatterns("detected disallowed custom content in v2store")
                    .logPatterns("illegal v2store content")
                    .describe("This version does not start, because the log of {member} has data of the old v2 API.")
                    .explain("etcd 3.6 dropped the v2 store and rejects what it cannot migrate.")
                    .nextStep(
                            "If a rolling restart is upgrading the cluster, end it first: etcd-agentctl rollout abort")
                    .nextStep("Reinstall the previous etcd version on this host; it starts with the same data.")
                    .thenStart()
                    .warning(
                            "Do not upgrade any member until the v2 keys are deleted and every member has taken a"
                                    + " snapshot since; see etcd's guide to upgrading to 3.6.",
                            NOT_RECOMMENDED),
            failure(DiagnosisId.VERSION_TOO_OLD, FATAL)
                    .logPatterns("invalid downgrade; .*lower than determined cluster version")
                    .logPatterns("cluster cannot be downgraded")
                    .logPatterns("incompatible with current running cluster")
                    .describe("The etcd installed here is older than the version that the cluster has agreed on.")
                    .explain("A cluster is downgraded to an older minor version only on request.")
                    .nextStep(
                            "Compare: etcd --version; etcd-agentctl members. Install the version that the others run.")
                    .thenStart()
                    .warning("Do not wipe or replace the member: its program is the cause.", NOT_RECOMMENDED),

            // --- Membership ---
            failure(DiagnosisId.REMOVAL_APPLIED_TWICE, FATAL)
                    .logPatterns("unexpected removal of unknown (?:remote )?peer")
                    .describe("This version of etcd crashes when it applies the removal of a member a second time.")
                    .explain("This is a bug of 3.3 and 3.5.0 (etcd-io/etcd#13119); the data is intact.")
                    .nextStep("Install a newer patch version, which starts with the same data.")
                    .thenStart()
                    .warning("Do not replace the member before you have tried that.", OPERATOR_DECISION),
            failure(DiagnosisId.REMOVED, FATAL)
                    .logPatterns("the member has been permanently removed from the cluster")
                    .logPatterns("data-dir used by this member must be removed")
                    .definedBy(Evidence::notServing, not(Evidence::listed))
                    .describe("{member} was removed from the cluster, and can never rejoin with the same ID.")
                    .explain("etcd exits with status 0 when it learns this, and is restarted again and again.")
                    .nextStep("If it was removed on purpose: systemctl disable --now {unit}")
                    .warning("Do not start it again on the same data: a removed ID stays removed.", RECOMMENDED),
            failure(DiagnosisId.INITIAL_CLUSTER_MISMATCH, FATAL)
                    .logPatterns("error validating peerURLs .*member count is unequal")
                    .describe("ETCD_INITIAL_CLUSTER does not name exactly the members that the cluster has.")
                    .explain("A joining member compares the two; members that were added but never joined count too.")
                    .nextStep("Compare: etcd-agentctl members; {settings}")
                    .nextStep("Name every member there, or remove one that is gone: {etcdctl} member remove ID")
                    .warning("Do not add the member a second time.", OPERATOR_DECISION),
            failure(DiagnosisId.PEER_URL_MISMATCH, FATAL)
                    .logPatterns("PeerURLs: no match found for existing member")
                    .logPatterns("unmatched member while checking PeerURLs")
                    .logPatterns("error validating peerURLs ")
                    .describe("A peer URL in ETCD_INITIAL_CLUSTER is not the one that the cluster knows.")
                    .explain("A joining member compares them one by one, after it has resolved the names.")
                    .nextStep("Compare: {settings}; {etcdctl} member list")
                    .nextStep("Correct the settings, or the member's entry: {etcdctl} member update ID --peer-urls=URL")
                    .warning("Do not add the member a second time.", OPERATOR_DECISION),
            failure(DiagnosisId.BOOTSTRAP_PEERS_UNREACHABLE, FATAL)
                    .logPatterns("cannot fetch cluster info from peer urls")
                    .logPatterns("could not retrieve cluster information from the given (?i:urls)")
                    .describe("{member} has to ask the other members before it joins, but cannot reach any.")
                    .explain("It has no log of its own, so it depends on theirs.")
                    .nextStep("Are they up, and is no firewall in the way? On their hosts: etcd-agentctl health")
                    .nextStep("From here: curl -k https://PEER:2380/members, and the log: {log}")
                    .warning(
                            "Do not create a new cluster: leave ETCD_INITIAL_CLUSTER_STATE at existing.",
                            NOT_RECOMMENDED),
            failure(DiagnosisId.TWO_CLUSTERS, BLOCKING)
                    .provenBy(ClusterEvidence::twoClusters)
                    .unless(DiskEvidence::stray)
                    .describe("Clients may write to either of two clusters, and their data diverges.")
                    .nextStep(ClusterEvidence::splitRemedy)
                    .warning("Do not restart members until only one cluster is left.", OPERATOR_DECISION),
            failure(DiagnosisId.LOST_WRITES, BLOCKING)
                    .provenBy(ClusterEvidence::lostWrites)
                    .describe("The cluster has older data than it had acknowledged.")
                    .nextStep(ACCEPT_RESTORE)
                    .warning(
                            "Do not wipe a member that is down: it may have the last copy of those writes.",
                            OPERATOR_DECISION),
            failure(DiagnosisId.CA_NOT_RELOADED, BLOCKING)
                    .provenBy(ClusterEvidence::staleCa)
                    .describe("The running etcd trusts another CA than the one on disk.")
                    .nextStep(ClusterEvidence::staleCaRemedy)
                    .warning("Do not restart only one member: the others would reject it.", NOT_RECOMMENDED),
            failure(DiagnosisId.CLUSTER_ID_MISMATCH, BLOCKING)
                    .logPatterns("request cluster ID mismatch")
                    .logPatterns("request sent was ignored .*cluster ID mismatch")
                    .preconditions(Evidence::anyMemberUnidentified)
                    .provenBy(DiskEvidence::clusterIdMismatch)
                    .unless(DiskEvidence::stray)
                    .describe("This etcd, or a member that connects to it, belongs to another cluster.")
                    .explain("The cluster ID is derived from the first members and the token. Data of another cluster"
                            + " has another ID, and so has a member started with ETCD_INITIAL_CLUSTER_STATE=new.")
                    .nextStep(NextSteps::findOtherCluster)
                    .warning("Do not touch the members that form the quorum.", OPERATOR_DECISION),
            failure(DiagnosisId.MEMBER_ID_MISMATCH, BLOCKING)
                    .kind(DATA)
                    .logPatterns("ignored streaming request; ID mismatch")
                    .logPatterns("streaming request ignored \\(ID mismatch")
                    .logPatterns("(?:rejected Raft|cannot process) message to mismatch member")
                    .preconditions(Evidence::anyMemberUnidentified)
                    .provenBy(Evidence::notServing, DiskEvidence::memberIdMismatch)
                    .describe("The other members expect a different member at this node's peer URL.")
                    .explain("A member that was removed and added again has a new ID; with its old data, or with"
                            + " another member's, etcd starts with the wrong ID.")
                    .nextStep("Compare the ids: etcd-agentctl members; {log}")
                    .nextStep(
                            "If the data is not this node's: restore its own, or replace the member: {stop}; etcd-agentctl recover --override data-unusable --reason 'wrong data'")
                    .warning("Do not run two members on copies of the same data.", OPERATOR_DECISION),
            failure(DiagnosisId.MEMBER_NOT_STARTED, IMPAIRING)
                    .logPatterns("re-configuration failed due to not enough started members")
                    .logPatterns("rejecting member (?:add|remove|promote).*not enough healthy members")
                    .logPatterns("not enough started members, rejecting")
                    .logPatterns("started member will be less than quorum")
                    .definedBy(Evidence::unstartedMember)
                    .describe("A member was added but never started, which blocks restarts and recoveries.")
                    .nextStep(NextSteps::resolveUnstarted)
                    .warning("Do not stop another member meanwhile.", OPERATOR_DECISION),

            // --- Certificates that are rejected ---
            failure(DiagnosisId.CERTIFICATE_EXPIRED, BLOCKING)
                    .logPatterns("certificate has expired or is not yet valid", "tls: expired certificate")
                    .preconditions(Evidence::anyRunningMemberNotServing)
                    .provenBy(Evidence::certificateInvalid)
                    .describe("A certificate has expired, or is not valid yet.")
                    .nextStep("See which, on each host ({settings}): openssl x509 -in FILE -noout -dates; date")
                    .nextStep("Renew it. etcd loads a renewed certificate at the next connection, without a restart.")
                    .nextStep(
                            "If the CA itself has expired, replace all files, then on all hosts at once: systemctl restart {unit}")
                    .warning(DO_NOT_DISABLE_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.CERTIFICATE_AUTHORITY, BLOCKING)
                    .logPatterns("certificate signed by unknown authority", "tls: unknown certificate authority")
                    .preconditions(Evidence::anyRunningMemberNotServing)
                    .unless(ClusterEvidence::staleCa)
                    .describe("A certificate was issued by a CA that the other side does not trust.")
                    .explain("etcd keeps using its trusted CA file as it was when etcd started.")
                    .nextStep("Compare on each host ({settings}): openssl verify -CAfile TRUSTED-CA CERT")
                    .nextStep("If the CA was replaced, put back the previous files on all hosts. "
                            + TlsAdvice.CA_ROTATION_STEPS)
                    .warning(DO_NOT_DISABLE_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.CERTIFICATE_NAMES, BLOCKING)
                    .logPatterns("x509: certificate is valid for .*, not ")
                    .logPatterns("x509: certificate is not valid for any names")
                    .logPatterns("x509: cannot validate certificate for .* because it doesn't contain any IP SANs")
                    .logPatterns("tls: .* does not match any of DNSNames")
                    .preconditions(Evidence::anyRunningMemberNotServing)
                    .describe("A certificate is not valid for the name or address that others use for its owner.")
                    .nextStep("openssl x509 -in FILE -noout -ext subjectAltName; renew it with every name and address")
                    .warning(DO_NOT_DISABLE_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.TLS_REJECTED, IMPAIRING)
                    .logPatterns("rejected connection.*(?:tls|x509|remote error)")
                    .logPatterns("remote error: tls: ")
                    .logPatterns("tls: first record does not look like a TLS handshake")
                    .preconditions(Evidence::anyRunningMemberNotServing)
                    .unless(ClusterEvidence::staleCa)
                    .describe("TLS connections between members, or of clients, fail.")
                    .explain("One side refuses the other's certificate; its own log has the reason.")
                    .nextStep("Read the others' logs, and check the dates of all certificates: openssl x509 -in FILE"
                            + " -noout -dates")
                    .warning(DO_NOT_DISABLE_TLS, NOT_RECOMMENDED),

            // --- The cluster as a whole, and what slows it down ---
            failure(DiagnosisId.NO_QUORUM, BLOCKING)
                    .logPatterns("failed to publish local member to cluster through raft")
                    .logPatterns("etcdserver: request timed out")
                    .logPatterns("etcdserver: no leader")
                    .logPatterns("stepped down to follower since quorum is not active")
                    .definedBy(Evidence::noQuorum)
                    .describe("The cluster has no quorum, or this node cannot reach it: nothing can be written.")
                    .nextStep(NextSteps::restoreQuorum)
                    .warning(
                            "Do not use --force-new-cluster, wipe a member, or start one that has no data.",
                            NOT_RECOMMENDED),
            failure(DiagnosisId.QUORUM_UNKNOWN, BLOCKING)
                    .provenBy(Evidence::quorumUnknown)
                    .unless(ClusterEvidence::staleCa)
                    .describe("Cannot determine whether the cluster has a quorum: no voter serves this agent.")
                    .explain("A member that rejects this agent, or that it cannot reach, may still serve clients.")
                    .nextStep(
                            "If members reject this agent, check its certificate and login: etcd-agent --check-config")
                    .nextStep(NextSteps::restoreQuorum)
                    .warning("Do not rebuild the cluster before you know that its quorum is lost.", NOT_RECOMMENDED),
            failure(DiagnosisId.CORRUPT, BLOCKING)
                    .logPatterns("etcdserver: corrupt cluster")
                    .logPatterns("alarm CORRUPT raised", "alarm raised.*CORRUPT")
                    .logPatterns("same compact revision then hashes must match")
                    .logPatterns("revision from follower must be less than or equal to leader's")
                    .logPatterns("[Dd]etected compaction hash mismatch")
                    .logPatterns("mismatched hashes \\d+ and \\d+ for revision")
                    .definedBy(alarm("CORRUPT"))
                    .unless(Evidence::noVoterServes)
                    .describe("Members have different data; etcd rejects writes until somebody decides which is right.")
                    .nextStep("Compare the members: {etcdctl} endpoint hashkv")
                    .nextStep("If one differs from a majority, on its host: {stop}")
                    .nextStep("When all running members agree: {etcdctl} alarm disarm")
                    .nextStep(
                            "Then, on its host: etcd-agentctl recover --override data-unusable --reason 'hash mismatch'")
                    .nextStep("If no majority agrees, stop all but the member that you trust, and on its host:"
                            + " etcd-agentctl rebuild --dry-run")
                    .warning("Do not disarm the alarm while the odd member runs.", OPERATOR_DECISION),
            failure(DiagnosisId.NO_SPACE, BLOCKING)
                    .logPatterns("mvcc: database space exceeded")
                    .logPatterns("exceeded backend quota")
                    .logPatterns("alarm NOSPACE raised", "alarm raised.*NOSPACE")
                    .definedBy(alarm("NOSPACE"))
                    .unless(Evidence::noVoterServes)
                    .describe("The data has reached etcd's quota; etcd accepts reads and deletes, but no puts.")
                    .nextStep(NextSteps::repairOthersFirst)
                    .nextStep("See how to free space, one member at a time: etcd-agentctl alarms clear --dry-run")
                    .nextStep("Do it: etcd-agentctl alarms clear")
                    .warning("Do not raise the quota before you know what fills it.", NOT_RECOMMENDED),
            failure(DiagnosisId.CLOCK_DRIFT, HINT)
                    .logPatterns("prober found high clock drift", "the clock difference against peer .* is too high")
                    .describe("The clocks of this host and of another member's host differ by more than a second.")
                    .nextStep("On both hosts: timedatectl; chronyc tracking")
                    .warning("Do not step the clock of the leader.", NOT_RECOMMENDED),
            failure(DiagnosisId.PEER_UNREACHABLE, HINT)
                    .logPatterns(
                            "prober detected unhealthy status", "health check for peer [0-9a-f]+ could not connect")
                    .preconditions(Evidence::otherMemberNotServing)
                    .unless(Evidence::noVoterServes)
                    .describe("etcd cannot reach another member.")
                    .nextStep("On that member's host: etcd-agentctl diagnose")
                    .warning("Do not restart this member: it is not the cause.", NOT_RECOMMENDED),
            failure(DiagnosisId.SLOW_DISK, HINT)
                    .logPatterns("failed to send out heartbeat on time")
                    .logPatterns("slow fdatasync")
                    .logPatterns("sync duration of .*, expected less than")
                    .logPatterns("apply request took too long")
                    .logPatterns("took too long \\(.*\\) to execute")
                    .unless(Evidence::noVoterServes)
                    .describe("The disk or the processor of this host is too slow for etcd.")
                    .nextStep("iostat -x 1 5; move other writers off this disk, or etcd to a faster one")
                    .warning("Do not restart members because of this: elections make it worse.", NOT_RECOMMENDED),

            // --- Exits that none of the above explains ---
            failure(DiagnosisId.SETTINGS_REJECTED, FATAL)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::exitedBeforeOpeningData)
                    .describe("etcd exited before it opened its data, so the cause is its settings or its host.")
                    .nextStep("Correct what the line names: {settings}")
                    .thenStart()
                    .warning(DO_NOT_REPLACE_INTACT_DATA, NOT_RECOMMENDED),
            failure(DiagnosisId.CRASHED_LOADING_DATA, FATAL)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::crashedWhileLoadingData)
                    .describe("etcd crashed while it loaded the data of {member}, so that data is the likely cause.")
                    .nextStep(
                            "If etcd was just upgraded, reinstall the previous version instead of replacing the member.")
                    .nextStep("Check the backend file: etcd-agentctl db check --file {data}/member/snap/db")
                    .nextStep(
                            "Replace the member: etcd-agentctl recover --override data-unusable --reason 'crash at start'")
                    .warning(DO_NOT_WIPE, OPERATOR_DECISION),
            failure(DiagnosisId.UNKNOWN_ERROR, FATAL)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::exited)
                    .unless(ExitEvidence::exitedBeforeOpeningData, ExitEvidence::crashedWhileLoadingData)
                    .describe("{member} exited with an error that this agent does not know.")
                    .nextStep("Correct what the line names, if it is a setting: {settings}")
                    .nextStep("Read the lines before it: {log}")
                    .nextStep("Search etcd's issues for the line; a newer patch version may start with the same data.")
                    .thenStart()
                    .warning("Do not wipe {data} before you know the cause.", OPERATOR_DECISION));

    /** etcd rejects strangers every day, which is not a failure. Since 3.5 its message says whether it was a client. */
    private static final String REJECTED_CLIENT = "rejected connection on client endpoint";

    private FailureCatalog() {}

    private static Builder failure(DiagnosisId id, Severity severity) {
        return new Builder(id, severity);
    }

    /** A line of etcd's log that mentions a failure, with the range of the characters that matched. */
    record Mention(Failure failure, int from, int to) {}

    static Optional<Mention> findMention(String line) {
        if (!line.contains(REJECTED_CLIENT)) {
            for (Failure failure : ALL) {
                for (Pattern pattern : failure.logPatterns()) {
                    Matcher matcher = pattern.matcher(line);
                    if (matcher.find()) {
                        return Optional.of(new Mention(failure, matcher.start(), matcher.end()));
                    }
                }
            }
        }
        return Optional.empty();
    }
}
