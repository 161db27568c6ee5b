package io.etcdagent.protocol;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The problems and warnings, each with all that does not depend on its evidence: its rank, its urgency and its words. Wire
 * names are stable across versions. Messages carry them as strings, so that a client can still display a diagnosis that was
 * added in a later version of the agent.
 */
public enum DiagnosisId implements WireEnum {
    // The unit
    STOPPED_FOR_MAINTENANCE(stated("it is stopped for maintenance")),
    UNIT_MASKED(stated("its unit is masked")),
    UNIT_UNUSABLE(stated("its unit is missing or has a bad setting")),
    WIPED(inferred("its data is missing")),
    UNIT_SETUP_FAILED(stated("systemd cannot run etcd")),
    KILLED(stated("etcd was killed").explainedBy(Changes.READ_AT_START)),
    START_TIMED_OUT(inferred("its start timed out")),
    START_LIMIT(inferred("etcd has exited too often")),
    STOPPED(inferred("etcd is stopped")),
    CHANGED_SINCE_EXIT(changed("etcd is stopped")),
    CAUSE_GONE(stated("etcd has failed, for a reason that has since gone").explainedBy(Changes.NONE)),

    // Data and disk
    CLONED_HOST(proven("its host is a copy of another")),
    STRAY_MEMBER(proven("it is in another cluster")),
    DATA_DIR_NOT_SET(stated("etcd cannot create its data directory")),
    DATA_DIR_MISSING(stated("etcd cannot create its data directory")),
    ROLLED_BACK(proven("its data was rolled back").incident()),
    WAL_INCONSISTENT(proven("its WAL is damaged")),
    WAL_CORRUPT(proven("its WAL is damaged")),
    WAL_MISSING(proven("its WAL is damaged")),
    DATABASE_BEHIND_SNAPSHOT(stated("its database file is damaged")),
    DATA_UNREADABLE(stated("its data is unreadable or unwritable").explainedBy(Changes.DATA_ACCESS)),
    DISK_FULL(stated("its disk is full").explainedBy(Changes.DATA_ACCESS)),
    DISK_FAILING(stated("its disk has failed").explainedBy(Changes.DATA_ACCESS)),
    DATABASE_LOCKED(stated("its database file was locked").explainedBy(Changes.DATA_ACCESS)),
    DATABASE_CORRUPT(proven("its database file is damaged")),
    CORRUPT_AT_START(stated("its data may differ from that of its peers").explainedBy(Changes.NONE)),
    SUSPECTED_CORRUPT(stated("its data may differ from that of its peers").explainedBy(Changes.NONE)),
    DIVERGED(proven("its data differs from the others'")),

    // Binary, settings and addresses
    PORT_IN_USE(stated("its port was in use").explainedBy(Changes.ADDRESSES)),
    ADDRESS_NOT_AVAILABLE(stated("its host did not have its listen address").explainedBy(Changes.ADDRESSES)),
    CHANGED(changed("its setup has changed since it last worked")),
    URL_MISMATCH(stated("it does not serve one of its URLs")),
    NO_CERTIFICATE_FOR_HTTPS(stated("it has no certificate for an HTTPS URL")),
    WAL_DIR_IS_MOUNT_POINT(stated("its WAL directory is a mount point")),
    TLS_FILES(stated("etcd cannot load its TLS files")),
    NAME_NOT_IN_INITIAL_CLUSTER(stated("its ETCD_NAME is not in ETCD_INITIAL_CLUSTER")),
    PEER_URL_NOT_IN_INITIAL_CLUSTER(stated("its peer URL is not in initial-cluster")),
    HOST_NOT_FOUND(stated("a host name did not resolve")),
    V2_LEFTOVERS(stated("its version of etcd cannot use its data")),
    VERSION_TOO_OLD(stated("its version of etcd cannot use its data")),

    // Membership
    REMOVAL_APPLIED_TWICE(stated("its version of etcd cannot use its data")),
    REMOVED(proven("its data belongs to a removed member").urgency(14)),
    INITIAL_CLUSTER_MISMATCH(stated("its initial-cluster does not match the member list")),
    PEER_URL_MISMATCH(stated("a peer URL in its settings differs from the member list")),
    SETTINGS_UNLIKE_DATA(proven("its settings lack the peer URL that its data has")),
    PEER_URL_MOVED(stated("the member list has its former address").explainedBy(Changes.NONE)),
    BOOTSTRAP_PEERS_UNREACHABLE(stated("it finds no cluster that it can join")),
    TWO_CLUSTERS(proven("two clusters accept writes").losesWrites().ofCluster().incident()),
    LOST_WRITES(proven("the cluster has lost acknowledged writes")
            .losesWrites()
            .ofCluster()
            .incident()),
    CA_NOT_RELOADED(stated("etcd has not loaded the new CA")),
    CLUSTER_ID_MISMATCH(stated("it is in another cluster")),
    MEMBER_ID_MISMATCH(stated("its data belongs to another member")),
    MEMBER_NOT_STARTED(stated("it was added but has not joined").ofCluster()),

    // TLS
    CERTIFICATE_EXPIRED(stated("its certificate has expired")),
    CERTIFICATE_AUTHORITY(stated("its certificate is from a CA that is not trusted")),
    CERTIFICATE_NAMES(stated("its certificate does not cover its address")),
    TLS_REJECTED(stated("its TLS connections fail")),

    // Cluster state and performance
    MEMBER_STALLED(inferred("it does not follow the leader, and may have writes that the cluster lacks")),
    NO_QUORUM(inferred("too few members respond").ofCluster()),
    QUORUM_UNKNOWN(inferred("its agent cannot query it").ofCluster()),
    CORRUPT(stated("the alarm CORRUPT is active").ofCluster().incident()),
    NO_SPACE(stated("the alarm NOSPACE is active").ofCluster().incident()),
    MEMBER_ABSENT(inferred("its host has long been unreachable")),
    MEMBER_FLAPPING(inferred("it keeps losing contact with the cluster")),
    CLOCK_DRIFT(stated("the clocks differ")),
    PEER_UNREACHABLE(inferred("connections between the members fail")),
    SLOW_DISK(inferred("its disk is slow")),
    DISK_HUNG(stated("its disk hangs").explainedBy(Changes.NONE)),
    PROCESS_FROZEN(stated("its process is suspended").explainedBy(Changes.NONE)),
    CRASHED(inferred("etcd has exited unexpectedly")),
    CPU_STARVED(inferred("etcd waits for a CPU")),
    OVERLOADED(inferred("clients overload it")),
    SLOW_NETWORK(inferred("the network is slow")),
    PACKET_LOSS(stated("the network loses packets").explainedBy(Changes.NONE)),
    FREQUENT_ELECTIONS(inferred("the leadership is unstable")),
    MEMORY_LIMIT(inferred("etcd nears its memory limit").urgency(9)),
    OPEN_FILES(stated("etcd is running out of file descriptors")
            .explainedBy(Changes.OUTSIDE_ETCD)
            .urgency(8)
            .warnsOthers("etcd is low on file descriptors", Brevity.PERCENT)),
    DISK_FREE(inferred("its disk is nearly full").urgency(6).warnsOthers("Little disk space is left", Brevity.PERCENT)),
    CERTIFICATE_EXPIRY(inferred("a certificate expires soon")
            .urgency(7)
            .warnsOthers("A certificate expires soon", Brevity.MESSAGE)),
    REJECTED_CONNECTIONS(stated("etcd rejects connections").urgency(12)),
    REPEATED_WARNING(stated("etcd keeps logging a warning")),
    FAILING_REQUESTS(stated("etcd refuses requests").urgency(13)),

    // Exits without a more specific diagnosis
    SETTINGS_REJECTED(stated("etcd rejects its settings")),
    CRASHED_LOADING_DATA(stated("etcd crashes while it loads its data")),
    UNKNOWN_ERROR(stated("etcd has exited with an error")),

    // Reported by the preflight
    PREFLIGHT(stated("its settings or its data do not allow a start")
            .urgency(3)
            .warnsOthers("etcd's next start may fail", Brevity.MESSAGE)),
    START_BLOCKED(stated("its data is being replaced")),
    VOLUME_NOT_MOUNTED(stated("its volume is not mounted").incident()),

    // Seen in the responses of the members and systemd
    MEMBER_DOWN(inferred("it does not serve")),
    MEMBER_UNKNOWN(inferred("a host is not on the member list")),
    OTHER_CLUSTER(proven("another cluster answers at its address").incident()),
    NO_LEADER(inferred("the members have no common leader")),
    LEARNER_BEHIND(inferred("it is a learner that has not caught up")),
    ALARM(inferred("an alarm is active or cannot be read")),
    MIXED_VERSIONS(inferred("the members' versions differ")),
    STALE_MEMBER_LIST(inferred("the member list is stale")),
    UNIT_STATE(inferred("its unit is not active")),
    UNIQUE_WRITES(stated("it may have writes that the cluster lacks")),

    // The agents and their work
    MAINTENANCE(inferred("it is under maintenance")),
    ROLLOUT_PAUSED(stated("a rollout is paused").urgency(1)),
    ROLLOUT_UNFINISHED(stated("a rollout is unfinished").urgency(2)),
    PENDING_WORK(stated("the agent has unfinished work").urgency(0)),
    AGENT_SETUP(inferred("the agent's setup is faulty")),
    AGENT_DOWN(stated("its agent is not running").urgency(16).warnsOthers("The agent is not running", Brevity.MESSAGE)),
    STALE_REPORT(inferred("the agent's report is stale")),

    // The other checks
    QUOTA_USAGE(inferred("the database nears its quota")
            .urgency(5)
            .warnsOthers("The database nears its quota", Brevity.PERCENT_ABOVE_THRESHOLD)),
    COMPACTION(stated("a compaction is overdue").warnsOthers("A compaction is overdue", Brevity.SUMMARY)),
    FRAGMENTATION(stated("the database is fragmented")),
    START_AT_BOOT(stated("etcd will not start at boot")
            .urgency(20)
            .warnsOthers("etcd will not start at boot", Brevity.SUMMARY)),
    RESTART_PENDING(stated("a change awaits a restart")
            .urgency(21)
            .warnsOthers("A change awaits a restart of etcd", Brevity.MESSAGE)),
    JSON_GATEWAY(stated("its JSON gateway does not work")
            .urgency(10)
            .warnsOthers("etcd's JSON gateway does not work", Brevity.MESSAGE)),
    LOOPBACK_ONLY(stated("etcd takes clients only from its own host")
            .urgency(22)
            .warnsOthers("etcd takes clients only from its own host", Brevity.MESSAGE)),
    V2_DATA(stated("it has data of the v2 API").warnsOthers("Backups omit the data of the v2 API", Brevity.SUMMARY)),
    V2_API_OFF(stated("its v2 API is off")
            .urgency(11)
            .warnsOthers("etcd has v2 keys, but its v2 API is off", Brevity.MESSAGE)),
    DATA_LOCATION(stated("its data is in an unsuitable place")
            .urgency(4)
            .warnsOthers("etcd's data is in an unsuitable place", Brevity.MESSAGE)),
    AGENT_LOGIN(stated("the agent's login lacks the root role")
            .urgency(17)
            .warnsOthers("The agent's login lacks the root role", Brevity.MESSAGE)),
    BACKUP_ERRORS(stated("a backup or its hook has failed")
            .urgency(18)
            .warnsOthers("A backup or its hook has a problem", Brevity.MESSAGE)),
    BACKUP_AGE(stated("a backup is overdue").urgency(19).warnsOthers("A scheduled backup is overdue", Brevity.SUMMARY)),
    BACKUP_SCHEDULE(stated("no backup is scheduled").urgency(Row.DEFAULT_URGENCY + 1)),
    GUARD(stated("the guard has refused a restart").warnsOthers("The guard has refused a restart", Brevity.MESSAGE)),
    SLOW_STOP(stated("etcd was slow to stop")),
    VOTERS(stated("the cluster has only two voters").urgency(15)),
    DEFECTIVE_VERSION(stated("its version of etcd can corrupt data").urgency(22)),
    DIFFERENCES(stated("the members' settings differ"));

    /** The kind of evidence for a cause, best first. It orders the causes that do the same harm. */
    public enum Basis {
        /** Proven from the data or the cluster. */
        PROVEN,
        /** Stated by etcd, systemd or the kernel, or measured at its limit. */
        STATED,
        /** Something has changed since the member last worked. */
        CHANGED,
        /** Inferred from a failed probe, an absence, or a measurement that has reached no limit. */
        INFERRED
    }

    /** The changes of etcd's setup that could be behind a cause. Any other change gives way to it. */
    public enum Changes {
        ANY,
        DATA_ACCESS,
        ADDRESSES,
        /** All but those of files that a running etcd reloads. */
        READ_AT_START,
        /** All but those of etcd's own settings and files. */
        OUTSIDE_ETCD,
        NONE
    }

    /** What the first screen shows of a warning about the agent's own host. */
    public enum Brevity {
        /** The whole message, which names a file or a setting. */
        MESSAGE,
        SUMMARY,
        /** The summary, with the measured value. */
        PERCENT,
        /** Likewise, but below the threshold only the message tells why there is a warning. */
        PERCENT_ABOVE_THRESHOLD
    }

    private final Basis basis;
    private final String cause;
    private final boolean losesWrites;
    private final boolean ofCluster;
    private final boolean incident;
    private final Changes explainedBy;
    private final int urgency;
    private final @Nullable String hostWarning;
    private final Brevity brevity;

    DiagnosisId(Row row) {
        basis = row.basis;
        cause = row.cause;
        losesWrites = row.losesWrites;
        ofCluster = row.ofCluster;
        incident = row.incident;
        explainedBy = row.explainedBy;
        urgency = row.urgency;
        hostWarning = row.hostWarning;
        brevity = row.brevity;
    }

    public Basis basis() {
        return basis;
    }

    /** Returns a clause that can follow a member's name and "because". The other hosts and the alerts say it so. */
    public String cause() {
        return cause;
    }

    /** Returns whether it outranks every outage, even while all members serve. */
    public boolean losesWrites() {
        return losesWrites;
    }

    /** Returns whether every agent can see it, so that it is never published as the fault of one member. */
    public boolean isOfCluster() {
        return ofCluster;
    }

    /** Returns whether the history records it even if no member is down and nothing was measured. */
    public boolean isIncident() {
        return incident || hostWarning != null;
    }

    public Changes explainedBy() {
        return explainedBy;
    }

    /** Returns its place among the warnings: the lower, the more urgent. */
    public int urgency() {
        return urgency;
    }

    /** Returns the words of a warning that only its own host can measure, and that is therefore published. */
    public Optional<String> hostWarning() {
        return Optional.ofNullable(hostWarning);
    }

    public Brevity brevity() {
        return brevity;
    }

    private static Row proven(String cause) {
        return new Row(Basis.PROVEN, cause);
    }

    private static Row stated(String cause) {
        return new Row(Basis.STATED, cause);
    }

    private static Row changed(String cause) {
        return new Row(Basis.CHANGED, cause);
    }

    private static Row inferred(String cause) {
        return new Row(Basis.INFERRED, cause);
    }

    /** Collects the properties of a constant. Its accessors describe them. */
    private static final class Row {

        private static final int DEFAULT_URGENCY = 23;

        private final Basis basis;
        private final String cause;
        private boolean losesWrites;
        private boolean ofCluster;
        private boolean incident;
        private Changes explainedBy = Changes.ANY;
        private int urgency = DEFAULT_URGENCY;
        private @Nullable String hostWarning;
        private Brevity brevity = Brevity.MESSAGE;

        Row(Basis basis, String cause) {
            this.basis = basis;
            this.cause = cause;
        }

        Row losesWrites() {
            losesWrites = true;
            return this;
        }

        Row ofCluster() {
            ofCluster = true;
            return this;
        }

        Row incident() {
            incident = true;
            return this;
        }

        Row explainedBy(Changes changes) {
            explainedBy = changes;
            return this;
        }

        Row urgency(int place) {
            urgency = place;
            return this;
        }

        Row warnsOthers(String summary, Brevity shown) {
            hostWarning = summary;
            brevity = shown;
            return this;
        }
    }
}
