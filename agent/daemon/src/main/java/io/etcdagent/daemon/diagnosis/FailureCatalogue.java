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
import io.etcdagent.daemon.diagnosis.Failure.Draft;
import io.etcdagent.daemon.diagnosis.Failure.Severity;
import io.etcdagent.protocol.DiagnosisId;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The failures of etcd that need advice of their own. Any other exit is explained by how far etcd got (see {@link
 * EtcdRun}), so an error that only needs to be quoted gets no entry. To add one, write down what etcd logs, what else must hold, what it
 * means and what to do; {@link Failure} explains each part. {@code printed.txt} among the tests has the lines as each
 * version prints them.
 *
 * <p>The order matters: a line counts for the first failure whose {@code logs} it matches, and of equally severe
 * failures the first is taken as the cause.
 */
final class FailureCatalogue {

    private static final String NO_FORCE =
            "Do not keep restarting it, and never use --force-new-cluster: it would create a separate cluster.";
    private static final String NO_WIPE =
            "Do not delete anything under {data}: the member would rejoin with an ID that has already voted.";
    private static final String DATA_IS_GOOD = "Do not touch {data}: the data is not the cause.";
    private static final String SETTINGS_ARE_THE_CAUSE =
            "Do not wipe or replace the member: its settings are the cause.";
    private static final String DATA_IS_FINE = "Do not wipe or replace the member: its data is fine.";
    private static final String ACCEPT_RESTORE =
            "If the restore was intended, and the restored members are running: " + RollbackDetector.ACCEPT_COMMAND;
    private static final String KEEP_TLS = "Do not turn off TLS or replace members because of this.";

    static final List<Failure> ALL = List.of(
            // --- The unit: etcd is not run, or not allowed to run ---
            failure(DiagnosisId.STOPPED_FOR_MAINTENANCE, FATAL)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::stoppedOnPurpose)
                    .means("{member} is down because it was stopped on purpose, through this agent.")
                    .because("The agent's own record says so; it lasts until somebody starts the member again.")
                    .next("Finish the maintenance.")
                    .thenStart()
                    .avoid("Do not start {unit} by hand: its disruption record would stay.", NOT_RECOMMENDED),
            failure(DiagnosisId.UNIT_MASKED, FATAL)
                    .provenBy(unitFailure("is masked"))
                    .means("{unit} is masked, so nobody can start it.")
                    .next("Find out who masked it and why; then: systemctl unmask {unit}")
                    .thenStart()
                    .avoid("Do not unmask it while somebody works on its data.", NOT_RECOMMENDED),
            failure(DiagnosisId.UNIT_UNUSABLE, FATAL)
                    .provenBy(unitFailure("systemd has no unit", "systemd could not load"))
                    .means("systemd has no usable unit {unit}.")
                    .next("systemctl status {unit}")
                    .next("If another unit runs it, set ETCD_AGENT_UNIT in /etc/default/etcd-agent; restart etcd-agent")
                    .avoid("Do not start etcd beside its unit.", NOT_RECOMMENDED),
            // Before everything that only another start can disprove, because this member must not be started.
            failure(DiagnosisId.WIPED, FATAL)
                    .logs("tocommit\\(\\d+\\) is out of range \\[lastIndex\\(0\\)\\]")
                    .logs("member [0-9a-f]+ has already been bootstrapped")
                    .needs(Evidence::notServing, DiskEvidence::noHistory, not(Evidence::calledByAnotherId))
                    .provenBy(Evidence::notServing, not(DiskEvidence::dataPresent), Evidence::hasJoined)
                    .unless(ExitEvidence::needsDataDirectorySetting)
                    .means("The data of {member} is gone.")
                    .because("Its directory was emptied, its volume is not mounted, or its settings point elsewhere.")
                    .next("If its volume is only not mounted, mount it and diagnose again: findmnt --target {data}")
                    .avoid(
                            "Do not start etcd: without its data it could bootstrap an empty cluster, or vote twice.",
                            RECOMMENDED),
            failure(DiagnosisId.UNIT_SETUP_FAILED, FATAL)
                    .provenBy(Evidence::unitNotSetUp)
                    .means("systemd could not run etcd at all, so etcd has logged nothing.")
                    .next("Correct that setting, or create what it names: systemctl cat {unit}")
                    .next("Reload the unit: systemctl daemon-reload")
                    .thenStart()
                    .avoid(DATA_IS_GOOD, NOT_RECOMMENDED),
            failure(DiagnosisId.KILLED, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::unitKilled)
                    .means("{member} is down because somebody or the kernel killed its process.")
                    .because("SIGKILL comes from another process, or from the kernel when memory runs out.")
                    .next("Find out who: journalctl -k --grep 'out of memory|oom' -n 20; {status}")
                    .thenStart()
                    .avoid("Do not touch {data}: it is not damaged when etcd is killed.", NOT_RECOMMENDED),
            failure(DiagnosisId.START_TIMED_OUT, IMPAIRING)
                    .kind(UNIT_STATE)
                    .provenBy(unitResult("timeout"))
                    .means("systemd gave up waiting for {unit} to be ready.")
                    .because("With Type=notify it is ready once its member has a quorum; systemd waits 90 s for that.")
                    .next("If other members are down too, on their hosts: etcd-agentctl diagnose")
                    .thenStart()
                    .avoid("Do not wipe anything because of this.", NOT_RECOMMENDED),
            failure(DiagnosisId.START_LIMIT, IMPAIRING)
                    .kind(UNIT_STATE)
                    .provenBy(unitResult("start-limit-hit"))
                    .means("systemd no longer starts {unit}: it exited too often in too short a time.")
                    .because("This is a consequence, not the cause.")
                    .next("Fix the cause: {log}")
                    .thenStart()
                    .avoid("Do not raise StartLimitBurst= to get past it.", NOT_RECOMMENDED),
            failure(DiagnosisId.STOPPED, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(Evidence::unitStopped, not(Evidence::stoppedOnPurpose))
                    .means("{member} is down because {unit} was stopped, or never started, and not by this agent.")
                    .next("Find out who stopped it: {status}")
                    .thenStart()
                    .avoid("Do not replace a member that only has to be started.", NOT_RECOMMENDED),
            failure(DiagnosisId.CHANGED_SINCE_EXIT, BLOCKING)
                    .kind(UNIT_STATE)
                    .provenBy(ExitEvidence::changedSinceExit)
                    .means("{member} is down, and has not been started since its settings or files changed.")
                    .next("See why it exited before the change: {log}")
                    .thenStart()
                    .avoid("Do not replace the member because of what etcd logged before the change.", NOT_RECOMMENDED),

            // --- The member's data and its disk ---
            failure(DiagnosisId.STRAY_MEMBER, FATAL)
                    .kind(DATA)
                    .provenBy(DiskEvidence::stray, Evidence::quorumWithoutMember)
                    .means(
                            "This host is the stray one: its etcd has the data of another cluster than the other members.")
                    .because("Restoring a snapshot on one host creates a separate cluster. What clients wrote to it"
                            + " is not in the real cluster, and remains only in the old data.")
                    .next(NextSteps::replaceStray)
                    .avoid("Do not touch the members that form the quorum.", OPERATOR_DECISION),
            failure(DiagnosisId.DATA_DIR_NOT_SET, FATAL)
                    .kind(EXIT)
                    .provenBy(Evidence::notServing, ExitEvidence::needsDataDirectorySetting)
                    .means("No data directory is set, so etcd looks for {data}, which it cannot create.")
                    .next("Set ETCD_DATA_DIR (data-dir in a config file) to the member's data directory: {settings}")
                    .thenStart()
                    .avoid(SETTINGS_ARE_THE_CAUSE, NOT_RECOMMENDED),
            failure(DiagnosisId.DATA_DIR_MISSING, FATAL)
                    .kind(EXIT)
                    .provenBy(Evidence::notServing, ExitEvidence::cannotCreateDataDirectory)
                    .unless(ExitEvidence::needsDataDirectorySetting)
                    .means("etcd cannot create {data}.")
                    .next(
                            "Mount its volume, correct ETCD_DATA_DIR, or create the directory for etcd's user: {settings}")
                    .thenStart()
                    .avoid("Do not run etcd as root to work around this.", NOT_RECOMMENDED),
            failure(DiagnosisId.ROLLED_BACK, FATAL)
                    .logs("tocommit\\(\\d+\\) is out of range \\[lastIndex\\([1-9]\\d*\\)\\]")
                    .needs(Evidence::notServing, DiskEvidence::dataPresent, not(Evidence::calledByAnotherId))
                    .provenBy(DiskEvidence::rolledBack)
                    // No member can be replaced then, and stopping them all would end the quorum.
                    .unless(ClusterEvidence::lostWrites)
                    .means("The data of {member} is older than what it has already acknowledged: its disk was restored"
                            + " to an earlier state, or the end of its log is missing.")
                    .because("Its log ends before an entry that it had acknowledged. The usual causes are a restored"
                            + " disk snapshot or backup, or a log that was cut off or not synced.")
                    .next("If the host or its disk was restored: do not restore a second member the same way.")
                    .next(ACCEPT_RESTORE)
                    .avoid(NO_FORCE, RECOMMENDED),
            failure(DiagnosisId.WAL_INCONSISTENT, FATAL)
                    .logs("state\\.commit \\d+ is out of range \\[", "cannot use none as id")
                    .needs(Evidence::notServing, DiskEvidence::dataPresent)
                    .provenBy(Evidence::notServing, DiskEvidence::walContradictory)
                    .means("The log of {member} contradicts itself: entries that it records as committed are missing.")
                    .because("etcd checks this when it starts; it happens only if files were lost or cut off.")
                    .avoid(NO_FORCE, RECOMMENDED),
            failure(DiagnosisId.WAL_CORRUPT, FATAL)
                    .logs("\\b(?:wal|walpb): crc mismatch")
                    .logs("failed to read WAL, cannot be repaired")
                    .logs("failed to repair WAL")
                    .logs("(?:read wal|WAL) error \\(.*\\) (?:and )?cannot be repaired")
                    .logs("wal: max entry size limit exceeded")
                    .logs("wal: slice bounds out of range")
                    .logs("\"discovery failed\".*\"error\":\"(?:proto: |unexpected EOF)")
                    .logs("etcdmain: (?:proto: |unexpected EOF)")
                    .needs(Evidence::notServing, DiskEvidence::dataPresent)
                    .provenBy(Evidence::notServing, DiskEvidence::walDamaged)
                    .means("The log of {member} on its disk is damaged.")
                    .because("Its checksums do not match; etcd can only repair an incomplete last write.")
                    .next("Find out what damaged it; the disk may be failing: dmesg -T | tail -50")
                    .next("See what is left of it: etcd-agentctl wal summary --dir {data}")
                    .avoid(NO_WIPE, RECOMMENDED),
            failure(DiagnosisId.WAL_MISSING, FATAL)
                    .logs("(?:failed to open WAL|open wal error: )(?!.*file already locked)", "wal: file not found")
                    .needs(Evidence::notServing, DiskEvidence::dataPresent)
                    .provenBy(Evidence::notServing, DiskEvidence::walIncomplete)
                    .means("A segment of the log of {member} is missing.")
                    .because("etcd finds no segment that continues from its newest snapshot.")
                    .next("Ask whoever cleaned up {data}/member/wal whether the files can be restored.")
                    .avoid(NO_WIPE, RECOMMENDED),
            failure(DiagnosisId.DATABASE_BEHIND_SNAPSHOT, FATAL)
                    .logs("failed to recover v3 backend from snapshot")
                    .logs("failed to find database snapshot file")
                    .logs("recovering backend from snapshot error: database snapshot file path error")
                    .logs("database file \\(.* index \\d+\\) does not match with snapshot \\(index \\d+\\)")
                    .logs("database file \\(.*\\) of the backend is missing")
                    .needs(Evidence::notServing, DiskEvidence::dataPresent)
                    .means("The backend file of {member} is missing, or older than its newest snapshot.")
                    .because("The usual causes are a power failure, or a file that was removed or restored.")
                    .next("See its revision: etcd-agentctl db meta --file {data}/member/snap/db")
                    .avoid("Do not delete *.snap files to work around this: entries would be lost.", RECOMMENDED),
            failure(DiagnosisId.DATA_UNREADABLE, FATAL)
                    .logs("open [^\"]*/member/[^\"]*: permission denied")
                    .logs("cannot access (?:data|member) directory")
                    .logs("cannot write to (?:member|WAL) directory")
                    .logs("failed to (?:list data directory|create snapshot directory)")
                    .logs("error listing data dir")
                    .logs("create snapshot directory error")
                    .logs("directory .*,? .*does(?:n't| not) have (?:the )?expected permission.*refus")
                    .provenBy(Evidence::notServing, DiskEvidence::unreadable)
                    .unless(ExitEvidence::cannotCreateDataDirectory)
                    .means("etcd has no permission to read or write {data}.")
                    .because("Owner, mode or a security module forbids it; files that root copied belong to root.")
                    .next("Compare owner and user: ls -lnR {data} | head -30; systemctl show -p User {unit}")
                    .next("Give them back to etcd's user with chown -R.")
                    .thenStart()
                    .avoid("Do not run etcd as root to work around this.", NOT_RECOMMENDED),
            failure(DiagnosisId.DISK_FULL, FATAL)
                    .logs("no space left on device", "disk quota exceeded")
                    .needs(DiskEvidence::full)
                    .provenBy(Evidence::notServing, DiskEvidence::full)
                    .means("The file system of {data} is full.")
                    .next("Delete files that are not etcd's: df -h {data}")
                    .thenStart()
                    .avoid("Do not delete files under {data}.", NOT_RECOMMENDED),
            failure(DiagnosisId.DISK_FAILING, FATAL)
                    .logs("input/output error", "read-only file system", "structure needs cleaning")
                    .unless(ExitEvidence::cannotCreateDataDirectory)
                    .means("The disk that holds {data} is failing.")
                    .next("dmesg -T | tail -50; repair or replace the disk first, then: etcd-agentctl diagnose")
                    .avoid("Do not recover onto a failing disk.", OPERATOR_DECISION),
            failure(DiagnosisId.DATABASE_LOCKED, BLOCKING)
                    .logs("db file is flocked by another process, or taking too long")
                    .logs("another etcd process is using \".*\" and holds the file lock")
                    .logs("fileutil: file already locked")
                    .means("Another process holds the backend file of {member}: a second etcd, or a tool.")
                    .because("etcd waits for the lock on it, for as long as it takes.")
                    .next("Find it: fuser -v {data}/member/snap/db; then stop it")
                    .avoid("Do not move or delete the file: the lock ends with the process.", NOT_RECOMMENDED),
            failure(DiagnosisId.DATABASE_CORRUPT, FATAL)
                    .logs("freepages: failed to get all reachable pages")
                    .logs("page \\d+ already freed")
                    .logs("assertion failed: Page expected to be")
                    .logs("(?:failed to open database|cannot open database at).*(?:invalid database|version"
                            + " mismatch|checksum error|file size too small)")
                    .logs("unexpected fault address 0x")
                    .needs(Evidence::notServing, DiskEvidence::dataPresent)
                    .provenBy(Evidence::notServing, DiskEvidence::dataPresent, DiskEvidence::backendDamaged)
                    .means("The backend file of {member} is damaged.")
                    .next("Find out what damaged it; the disk may be failing: dmesg -T | tail -50")
                    .next("See what is left of it: etcd-agentctl db check --file {data}/member/snap/db")
                    .avoid("Do not run bbolt surgery on a member that can be replaced.", RECOMMENDED),
            failure(DiagnosisId.CORRUPT_AT_START, FATAL)
                    .logs("checkInitialHashKV failed", "found data inconsistency with peers")
                    .means("{member} does not start, because its data differs from the others' at the same revision.")
                    .because("etcd compares hashes before it serves (--experimental-initial-corrupt-check).")
                    .next("Compare the other members, with one --rev for all: {etcdctl} endpoint hashkv")
                    .next("If they agree: etcd-agentctl recover --override data-unusable --reason 'hash mismatch'")
                    .avoid("Do not turn off the check to get it started.", OPERATOR_DECISION),

            // --- The program, its settings and its addresses ---
            failure(DiagnosisId.PORT_IN_USE, FATAL)
                    .logs("bind: address already in use")
                    .means("Another process already listens on an address of {member}.")
                    .next("Find it: ss -ltnp; then stop it, or correct etcd's URLs ({settings})")
                    .thenStart()
                    .avoid(DATA_IS_GOOD, NOT_RECOMMENDED),
            failure(DiagnosisId.ADDRESS_NOT_AVAILABLE, FATAL)
                    .logs("bind: cannot assign requested address", "listen tcp[^\"]*no such host")
                    .means("{member} is configured to listen on an address that this host does not have.")
                    .next("Compare the host's addresses (ip -br address) with etcd's URLs ({settings})")
                    .thenStart()
                    .avoid(DATA_IS_GOOD, NOT_RECOMMENDED),
            failure(DiagnosisId.CERTIFICATE_AND_KEY_SWAPPED, FATAL)
                    .logs("PEM inputs may have been switched")
                    .means("The certificate and key files of {member} are swapped.")
                    .next("Swap --cert-file and --key-file: {settings}")
                    .thenStart()
                    .avoid(KEEP_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.NO_CERTIFICATE_FOR_HTTPS, FATAL)
                    .kind(EXIT)
                    .provenBy(ExitEvidence::exitedBeforeOpeningData, ExitEvidence::httpsWithoutCertificate)
                    .means("{member} is configured to listen with https, but has no certificate for it.")
                    .because("In a config file the keys are cert-file and key-file, without a prefix, under both"
                            + " client-transport-security and peer-transport-security. etcd ignores other names.")
                    .next("Set the certificate and the key: {settings}")
                    .thenStart()
                    .avoid(DATA_IS_FINE, NOT_RECOMMENDED),
            failure(DiagnosisId.WAL_DIR_IS_MOUNT_POINT, FATAL)
                    .logs("(?:create wal error|failed to create WAL|temporary WAL directory).*: device or resource"
                            + " busy")
                    .means("The directory for the log of {member} is itself a mount point.")
                    .because("etcd creates it under another name and renames it, which a mount point does not allow.")
                    .next("Set ETCD_WAL_DIR to a directory inside the volume ({settings})")
                    .thenStart()
                    .avoid("Do not replace the member: nothing was written yet.", NOT_RECOMMENDED),
            failure(DiagnosisId.TLS_FILES, FATAL)
                    .logs("open [^\"]*\\.(?:pem|crt|cert|key|cer)\\b[^\"]*: (?:no such file or directory|permission"
                            + " denied)")
                    .logs("tls: private key does not match public key")
                    .logs("tls: failed to find any PEM data")
                    .logs("could not get certs")
                    .means("A certificate or key file of etcd is missing, unreadable or does not match.")
                    .next("See which files etcd is configured to use ({settings}); make them readable for its user.")
                    .thenStart()
                    .avoid(KEEP_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.NAME_NOT_IN_INITIAL_CLUSTER, FATAL)
                    .logs("couldn't find local name \\\\?\"[^\"]*\\\\?\" in the initial cluster configuration")
                    .means("ETCD_NAME is not among the names in ETCD_INITIAL_CLUSTER.")
                    .next("Make the two agree ({settings}); the members' names: etcd-agentctl members")
                    .thenStart()
                    .avoid(SETTINGS_ARE_THE_CAUSE, NOT_RECOMMENDED),
            failure(DiagnosisId.PEER_URL_NOT_IN_INITIAL_CLUSTER, FATAL)
                    .logs("--initial-cluster has .* but missing from --initial-advertise-peer-urls")
                    .logs("--initial-advertise-peer-urls has .* but missing from --initial-cluster")
                    .logs("failed to resolve .* to match --initial-cluster")
                    .means("ETCD_INITIAL_ADVERTISE_PEER_URLS differs from this member's entry in ETCD_INITIAL_CLUSTER.")
                    .next("Make the two agree ({settings}); the members' URLs, on another node: etcdctl member list")
                    .thenStart()
                    .avoid(SETTINGS_ARE_THE_CAUSE, NOT_RECOMMENDED),
            failure(DiagnosisId.HOST_NOT_FOUND, BLOCKING)
                    .logs("failed to resolve URL Host", "failed resolving host .*no such host")
                    .means("A host name in the peer URLs of {member} does not resolve, so etcd waits.")
                    .because("Before it joins, etcd keeps trying to resolve the names in its peer URLs.")
                    .next("getent hosts NAME; fix DNS or /etc/hosts, or the URL ({settings})")
                    .avoid(DATA_IS_GOOD, NOT_RECOMMENDED),
            failure(DiagnosisId.V2_LEFTOVERS, FATAL)
                    .logs("detected disallowed v2 WAL")
                    .logs("detected disallowed custom content in v2store")
                    .logs("illegal v2store content")
                    .means("This version does not start, because the log of {member} has data of the old v2 API.")
                    .because("etcd 3.6 dropped the v2 store and rejects what it cannot migrate.")
                    .next("If a rolling restart is upgrading the cluster, end it first: etcd-agentctl rollout abort")
                    .next("Reinstall the previous etcd version on this host; it starts with the same data.")
                    .thenStart()
                    .avoid(
                            "Do not upgrade any member until the v2 keys are deleted and every member has taken a"
                                    + " snapshot since; see etcd's guide to upgrading to 3.6.",
                            NOT_RECOMMENDED),
            failure(DiagnosisId.VERSION_TOO_OLD, FATAL)
                    .logs("invalid downgrade; .*lower than determined cluster version")
                    .logs("cluster cannot be downgraded")
                    .logs("incompatible with current running cluster")
                    .means("The etcd installed here is older than the version that the cluster has agreed on.")
                    .because("A cluster is downgraded to an older minor version only on request.")
                    .next("Compare: etcd --version; etcd-agentctl members. Install the version that the others run.")
                    .thenStart()
                    .avoid("Do not wipe or replace the member: its program is the cause.", NOT_RECOMMENDED),

            // --- Membership ---
            failure(DiagnosisId.REMOVAL_APPLIED_TWICE, FATAL)
                    .logs("unexpected removal of unknown (?:remote )?peer")
                    .means("This version of etcd crashes when it applies the removal of a member a second time.")
                    .because("This is a bug of 3.3 and 3.5.0 (etcd-io/etcd#13119); the data is intact.")
                    .next("Install a newer patch version, which starts with the same data.")
                    .thenStart()
                    .avoid("Do not replace the member before you have tried that.", OPERATOR_DECISION),
            failure(DiagnosisId.REMOVED, FATAL)
                    .logs("the member has been permanently removed from the cluster")
                    .logs("data-dir used by this member must be removed")
                    .exactlyIf(Evidence::notServing, not(Evidence::listed))
                    .means("{member} was removed from the cluster, and can never rejoin with the same ID.")
                    .because("etcd exits with status 0 when it learns this, and is restarted again and again.")
                    .next("If it was removed on purpose: systemctl disable --now {unit}")
                    .avoid("Do not start it again on the same data: a removed ID stays removed.", RECOMMENDED),
            failure(DiagnosisId.INITIAL_CLUSTER_MISMATCH, FATAL)
                    .logs("error validating peerURLs .*member count is unequal")
                    .means("ETCD_INITIAL_CLUSTER does not name exactly the members that the cluster has.")
                    .because("A joining member compares the two; members that were added but never joined count too.")
                    .next("Compare: etcd-agentctl members; {settings}")
                    .next("Name every member there, or remove one that is gone: {etcdctl} member remove ID")
                    .avoid("Do not add the member a second time.", OPERATOR_DECISION),
            failure(DiagnosisId.PEER_URL_MISMATCH, FATAL)
                    .logs("PeerURLs: no match found for existing member")
                    .logs("unmatched member while checking PeerURLs")
                    .logs("error validating peerURLs ")
                    .means("A peer URL in ETCD_INITIAL_CLUSTER is not the one that the cluster knows.")
                    .because("A joining member compares them one by one, after it has resolved the names.")
                    .next("Compare: {settings}; {etcdctl} member list")
                    .next("Correct the settings, or the member's entry: {etcdctl} member update ID --peer-urls=URL")
                    .avoid("Do not add the member a second time.", OPERATOR_DECISION),
            failure(DiagnosisId.BOOTSTRAP_PEERS_UNREACHABLE, FATAL)
                    .logs("cannot fetch cluster info from peer urls")
                    .logs("could not retrieve cluster information from the given (?i:urls)")
                    .means("{member} has to ask the other members before it joins, but cannot reach any.")
                    .because("It has no log of its own, so it depends on theirs.")
                    .next("Are they up, and is no firewall in the way? On their hosts: etcd-agentctl health")
                    .next("From here: curl -k https://PEER:2380/members, and the log: {log}")
                    .avoid(
                            "Do not create a new cluster: leave ETCD_INITIAL_CLUSTER_STATE at existing.",
                            NOT_RECOMMENDED),
            failure(DiagnosisId.TWO_CLUSTERS, BLOCKING)
                    .provenBy(ClusterEvidence::twoClusters)
                    .unless(DiskEvidence::stray)
                    .means("Clients may write to either of two clusters, and their data diverges.")
                    .next(ClusterEvidence::keepOneCluster)
                    .avoid("Do not restart members until only one cluster is left.", OPERATOR_DECISION),
            failure(DiagnosisId.LOST_WRITES, BLOCKING)
                    .provenBy(ClusterEvidence::lostWrites)
                    .means("The cluster has older data than it had acknowledged.")
                    .next(ACCEPT_RESTORE)
                    .avoid(
                            "Do not wipe a member that is down: it may have the last copy of those writes.",
                            OPERATOR_DECISION),
            failure(DiagnosisId.CA_NOT_RELOADED, BLOCKING)
                    .provenBy(ClusterEvidence::staleCa)
                    .means("The running etcd trusts another CA than the one on disk.")
                    .next(ClusterEvidence::reloadCa)
                    .avoid("Do not restart only one member: the others would reject it.", NOT_RECOMMENDED),
            failure(DiagnosisId.CLUSTER_ID_MISMATCH, BLOCKING)
                    .logs("request cluster ID mismatch")
                    .logs("request sent was ignored .*cluster ID mismatch")
                    .needs(Evidence::anyMemberUnidentified)
                    .provenBy(DiskEvidence::ofAnotherCluster)
                    .unless(DiskEvidence::stray)
                    .means("This etcd, or a member that connects to it, belongs to another cluster.")
                    .because("The cluster ID is derived from the first members and the token. Data of another cluster"
                            + " has another ID, and so has a member started with ETCD_INITIAL_CLUSTER_STATE=new.")
                    .next(NextSteps::findOtherCluster)
                    .avoid("Do not touch the members that form the quorum.", OPERATOR_DECISION),
            failure(DiagnosisId.MEMBER_ID_MISMATCH, BLOCKING)
                    .kind(DATA)
                    .logs("ignored streaming request; ID mismatch")
                    .logs("streaming request ignored \\(ID mismatch")
                    .logs("(?:rejected Raft|cannot process) message to mismatch member")
                    .needs(Evidence::anyMemberUnidentified)
                    .provenBy(Evidence::notServing, DiskEvidence::walOfAnotherMember)
                    .means("The other members expect a different member at this node's peer URL.")
                    .because("A member that was removed and added again has a new ID; with its old data, or with"
                            + " another member's, etcd starts with the wrong ID.")
                    .next("Compare the ids: etcd-agentctl members; {log}")
                    .next(
                            "If the data is not this node's: restore its own, or replace the member: {stop}; etcd-agentctl recover --override data-unusable --reason 'wrong data'")
                    .avoid("Do not run two members on copies of the same data.", OPERATOR_DECISION),
            failure(DiagnosisId.MEMBER_NOT_STARTED, IMPAIRING)
                    .logs("re-configuration failed due to not enough started members")
                    .logs("rejecting member (?:add|remove|promote).*not enough healthy members")
                    .logs("not enough started members, rejecting")
                    .logs("started member will be less than quorum")
                    .exactlyIf(Evidence::unstartedMember)
                    .means("A member was added but never started, which blocks restarts and recoveries.")
                    .next(NextSteps::resolveUnstarted)
                    .avoid("Do not stop another member meanwhile.", OPERATOR_DECISION),

            // --- Certificates that are rejected ---
            failure(DiagnosisId.CERTIFICATE_EXPIRED, BLOCKING)
                    .logs("certificate has expired or is not yet valid", "tls: expired certificate")
                    .needs(Evidence::anyRunningMemberNotServing)
                    .provenBy(Evidence::certificateNotValid)
                    .means("A certificate has expired, or is not valid yet.")
                    .next("See which, on each host ({settings}): openssl x509 -in FILE -noout -dates; date")
                    .next("Renew it. etcd loads a renewed certificate at the next connection, without a restart.")
                    .next(
                            "If the CA itself has expired, replace all files, then on all hosts at once: systemctl restart {unit}")
                    .avoid(KEEP_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.CERTIFICATE_AUTHORITY, BLOCKING)
                    .logs("certificate signed by unknown authority", "tls: unknown certificate authority")
                    .needs(Evidence::anyRunningMemberNotServing)
                    .unless(ClusterEvidence::staleCa)
                    .means("A certificate was issued by a CA that the other side does not trust.")
                    .because("etcd keeps using its trusted CA file as it was when etcd started.")
                    .next("Compare on each host ({settings}): openssl verify -CAfile TRUSTED-CA CERT")
                    .next("If the CA was replaced, put back the previous files on all hosts. "
                            + TlsAdvice.CA_ROTATION_STEPS)
                    .avoid(KEEP_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.CERTIFICATE_NAMES, BLOCKING)
                    .logs("x509: certificate is valid for .*, not ")
                    .logs("x509: certificate is not valid for any names")
                    .logs("x509: cannot validate certificate for .* because it doesn't contain any IP SANs")
                    .logs("tls: .* does not match any of DNSNames")
                    .needs(Evidence::anyRunningMemberNotServing)
                    .means("A certificate is not valid for the name or address that others use for its owner.")
                    .next("openssl x509 -in FILE -noout -ext subjectAltName; renew it with every name and address")
                    .avoid(KEEP_TLS, NOT_RECOMMENDED),
            failure(DiagnosisId.TLS_REJECTED, IMPAIRING)
                    .logs("rejected connection.*(?:tls|x509|remote error)")
                    .logs("remote error: tls: ")
                    .logs("tls: first record does not look like a TLS handshake")
                    .needs(Evidence::anyRunningMemberNotServing)
                    .unless(ClusterEvidence::staleCa)
                    .means("TLS connections between members, or of clients, fail.")
                    .because("One side refuses the other's certificate; its own log has the reason.")
                    .next("Read the others' logs, and check the dates of all certificates: openssl x509 -in FILE"
                            + " -noout -dates")
                    .avoid(KEEP_TLS, NOT_RECOMMENDED),

            // --- The cluster as a whole, and what slows it down ---
            failure(DiagnosisId.NO_QUORUM, BLOCKING)
                    .logs("failed to publish local member to cluster through raft")
                    .logs("etcdserver: request timed out")
                    .logs("etcdserver: no leader")
                    .logs("stepped down to follower since quorum is not active")
                    .exactlyIf(Evidence::noQuorum)
                    .means("The cluster has no quorum, or this node cannot reach it: nothing can be written.")
                    .next(NextSteps::restoreQuorum)
                    .avoid(
                            "Do not use --force-new-cluster, wipe a member, or start one that has no data.",
                            NOT_RECOMMENDED),
            failure(DiagnosisId.QUORUM_UNKNOWN, BLOCKING)
                    .provenBy(Evidence::quorumUnknown)
                    .unless(ClusterEvidence::staleCa)
                    .means("Cannot determine whether the cluster has a quorum: no voter serves this agent.")
                    .because("A member that rejects this agent, or that it cannot reach, may still serve clients.")
                    .next("If members reject this agent, check its certificate and login: etcd-agent --check-config")
                    .next(NextSteps::restoreQuorum)
                    .avoid("Do not rebuild the cluster before you know that its quorum is lost.", NOT_RECOMMENDED),
            failure(DiagnosisId.CORRUPT, BLOCKING)
                    .logs("etcdserver: corrupt cluster")
                    .logs("alarm CORRUPT raised", "alarm raised.*CORRUPT")
                    .logs("same compact revision then hashes must match")
                    .logs("revision from follower must be less than or equal to leader's")
                    .logs("[Dd]etected compaction hash mismatch")
                    .logs("mismatched hashes \\d+ and \\d+ for revision")
                    .exactlyIf(alarm("CORRUPT"))
                    .unless(Evidence::noVoterServes)
                    .means("Members have different data; etcd rejects writes until somebody decides which is right.")
                    .next("Compare the members: {etcdctl} endpoint hashkv")
                    .next("If one differs from a majority, on its host: {stop}")
                    .next("When all running members agree: {etcdctl} alarm disarm")
                    .next("Then, on its host: etcd-agentctl recover --override data-unusable --reason 'hash mismatch'")
                    .next("If no majority agrees, stop all but the member that you trust, and on its host:"
                            + " etcd-agentctl rebuild --dry-run")
                    .avoid("Do not disarm the alarm while the odd member runs.", OPERATOR_DECISION),
            failure(DiagnosisId.NO_SPACE, BLOCKING)
                    .logs("mvcc: database space exceeded")
                    .logs("exceeded backend quota")
                    .logs("alarm NOSPACE raised", "alarm raised.*NOSPACE")
                    .exactlyIf(alarm("NOSPACE"))
                    .unless(Evidence::noVoterServes)
                    .means("The data has reached etcd's quota; etcd accepts reads and deletes, but no puts.")
                    .next(NextSteps::repairOthersFirst)
                    .next("See how to free space, one member at a time: etcd-agentctl alarms clear --dry-run")
                    .next("Do it: etcd-agentctl alarms clear")
                    .avoid("Do not raise the quota before you know what fills it.", NOT_RECOMMENDED),
            failure(DiagnosisId.CLOCK_DRIFT, HINT)
                    .logs("prober found high clock drift", "the clock difference against peer .* is too high")
                    .means("The clocks of this host and of another member's host differ by more than a second.")
                    .next("On both hosts: timedatectl; chronyc tracking")
                    .avoid("Do not step the clock of the leader.", NOT_RECOMMENDED),
            failure(DiagnosisId.PEER_UNREACHABLE, HINT)
                    .logs("prober detected unhealthy status", "health check for peer [0-9a-f]+ could not connect")
                    .needs(Evidence::otherMemberNotServing)
                    .unless(Evidence::noVoterServes)
                    .means("etcd cannot reach another member.")
                    .next("On that member's host: etcd-agentctl diagnose")
                    .avoid("Do not restart this member: it is not the cause.", NOT_RECOMMENDED),
            failure(DiagnosisId.SLOW_DISK, HINT)
                    .logs("failed to send out heartbeat on time")
                    .logs("slow fdatasync")
                    .logs("sync duration of .*, expected less than")
                    .logs("apply request took too long")
                    .logs("took too long \\(.*\\) to execute")
                    .unless(Evidence::noVoterServes)
                    .means("The disk or the processor of this host is too slow for etcd.")
                    .next("iostat -x 1 5; move other writers off this disk, or etcd to a faster one")
                    .avoid("Do not restart members because of this: elections make it worse.", NOT_RECOMMENDED),

            // --- Exits that none of the above explains ---
            failure(DiagnosisId.SETTINGS_REJECTED, FATAL)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::exitedBeforeOpeningData)
                    .means("etcd exited before it opened its data, so the cause is its settings or its host.")
                    .next("Correct what the line names: {settings}")
                    .thenStart()
                    .avoid(DATA_IS_FINE, NOT_RECOMMENDED),
            failure(DiagnosisId.CRASHED_LOADING_DATA, FATAL)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::crashedWhileLoadingData)
                    .means("etcd crashed while it loaded the data of {member}, so that data is the likely cause.")
                    .next("If etcd was just upgraded, reinstall the previous version instead of replacing the member.")
                    .next("Check the backend file: etcd-agentctl db check --file {data}/member/snap/db")
                    .next(
                            "Replace the member: etcd-agentctl recover --override data-unusable --reason 'crash at start'")
                    .avoid(NO_WIPE, OPERATOR_DECISION),
            failure(DiagnosisId.UNKNOWN_ERROR, FATAL)
                    .kind(FALLBACK)
                    .provenBy(ExitEvidence::exited)
                    .unless(ExitEvidence::exitedBeforeOpeningData, ExitEvidence::crashedWhileLoadingData)
                    .means("{member} exited with an error that this agent does not know.")
                    .next("Correct what the line names, if it is a setting: {settings}")
                    .next("Read the lines before it: {log}")
                    .next("Search etcd's issues for the line; a newer patch version may start with the same data.")
                    .thenStart()
                    .avoid("Do not wipe {data} before you know the cause.", OPERATOR_DECISION));

    /** etcd rejects strangers every day, which is not a failure. Since 3.5 its message says whether it was a client. */
    private static final String REFUSED_CLIENT = "rejected connection on client endpoint";

    private FailureCatalogue() {}

    private static Draft failure(DiagnosisId id, Severity severity) {
        return new Draft(id, severity);
    }

    /** A line of etcd's log that mentions a failure, with the range of the characters that matched. */
    record Mention(Failure failure, int from, int to) {}

    static Optional<Mention> mentionedIn(String line) {
        if (!line.contains(REFUSED_CLIENT)) {
            for (Failure failure : ALL) {
                for (Pattern pattern : failure.logs()) {
                    Matcher found = pattern.matcher(line);
                    if (found.find()) {
                        return Optional.of(new Mention(failure, found.start(), found.end()));
                    }
                }
            }
        }
        return Optional.empty();
    }
}
