package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.WireEnum;

/**
 * What an agent can find wrong with a member. The order decides between findings of the same {@link Rank}. See {@link
 * Finding} for the placeholders of the descriptions.
 */
public enum Symptom implements WireEnum {
    /** The member does not serve. */
    DOWN(Category.FAULT, DiagnosisId.UNKNOWN_ERROR, "{member} is {state} because {cause}{named}"),
    FROZEN(Category.FAULT, DiagnosisId.PROCESS_FROZEN, "The etcd process of {member} is suspended by a signal"),
    DISK_HUNG(Category.FAULT, DiagnosisId.DISK_HUNG, "The disk of {member} hangs"),

    /** The member's data differs from the majority's. The finding's peers are that majority. */
    DIVERGED(Category.FAULT, DiagnosisId.DIVERGED, "The data of {member} differs from that of {peers}"),
    /**
     * The members' data differs, and no majority shows whose is right. The member and the peers are all that were
     * compared, and the clues have their revisions.
     */
    DIVERGED_WITHOUT_MAJORITY(
            Category.FAULT,
            DiagnosisId.DIVERGED,
            "The members' data differs, and no majority is proven equal. {details}"),

    /** It makes connections fail in many ways, because etcd also opens its TLS files for each one. */
    OPEN_FILES(Category.IMPAIRMENT, DiagnosisId.OPEN_FILES, "etcd on {member} is out of file descriptors"),

    // A member's own addresses. Its only peer is itself.
    CLIENT_URL_MISMATCH(
            Category.CONNECTION,
            DiagnosisId.URL_MISMATCH,
            "{member} does not serve its client URL on port {value}: ETCD_LISTEN_CLIENT_URLS does not cover ETCD_ADVERTISE_CLIENT_URLS"),
    CLIENT_URL_LOOPBACK(
            Category.CONNECTION,
            DiagnosisId.URL_MISMATCH,
            "Other hosts cannot use the client URL of {member}: ETCD_ADVERTISE_CLIENT_URLS has only a loopback address"),
    PEER_URL_MISMATCH(
            Category.CONNECTION,
            DiagnosisId.URL_MISMATCH,
            "The member list has the peer URL {peerUrl} for {member}, which ETCD_LISTEN_PEER_URLS does not cover"),

    // A restart is the remedy for CA_NOT_RELOADED only if no certificate is at fault.
    CERTIFICATE_UNUSABLE(
            Category.CONNECTION,
            DiagnosisId.TLS_REJECTED,
            "etcd on {peers} cannot load its certificate or key for port {value}"),
    CERTIFICATE_EXPIRED(
            Category.CONNECTION,
            DiagnosisId.CERTIFICATE_EXPIRED,
            "The certificate of {peers} on port {value} has expired"),
    CERTIFICATE_NOT_YET_VALID(
            Category.CONNECTION,
            DiagnosisId.CERTIFICATE_EXPIRED,
            "The certificate of {peers} on port {value} is not yet valid"),
    CA_OUT_OF_DATE(
            Category.CONNECTION,
            DiagnosisId.CERTIFICATE_EXPIRED,
            "The certificate of {peers} on port {value} is from a CA that has expired or is not yet valid"),
    CERTIFICATE_AUTHORITY(
            Category.CONNECTION,
            DiagnosisId.CERTIFICATE_AUTHORITY,
            "The certificate of {peers} on port {value} is from a CA that {member} does not trust"),
    CERTIFICATE_NAMES(
            Category.CONNECTION,
            DiagnosisId.CERTIFICATE_NAMES,
            "The certificate of {peers} on port {value} does not cover its address"),
    CERTIFICATE_USAGE(
            Category.CONNECTION,
            DiagnosisId.TLS_REJECTED,
            "The certificate of {peers} on port {value}, or its CA, lacks the extended key usage serverAuth"),
    CERTIFICATE_INVALID(
            Category.CONNECTION,
            DiagnosisId.TLS_REJECTED,
            "The certificate of {peers} on port {value} is malformed, weakly signed, or not allowed by its CA"),
    CERTIFICATE_REJECTED(
            Category.CONNECTION,
            DiagnosisId.TLS_REJECTED,
            "The certificate of {member} is rejected by {peers} on port {value}"),
    CA_NOT_RELOADED(
            Category.CONNECTION,
            DiagnosisId.CA_NOT_RELOADED,
            "The running etcd of {peers} has not loaded the CA that {member} uses on port {value}; see {caSetting}"),
    NOT_TLS(Category.CONNECTION, DiagnosisId.TLS_REJECTED, "Port {value} of {peers} does not use TLS"),
    NOT_A_PEER_PORT(
            Category.CONNECTION,
            DiagnosisId.URL_MISMATCH,
            "The peer URL {peerUrl} of {peers} leads to another scheme or service"),
    PACKET_LOSS(
            Category.CONNECTION,
            DiagnosisId.PACKET_LOSS,
            "The network loses packets between {member} and port {value} of {peers}"),
    LARGE_PACKETS_LOST(
            Category.CONNECTION,
            DiagnosisId.PACKET_LOSS,
            "Only large packets from {member} to port {value} of {peers} are lost, as with a wrong MTU"),
    HOST_NOT_FOUND(Category.CONNECTION, DiagnosisId.HOST_NOT_FOUND, "{member} cannot resolve the host name of {peers}"),
    UNREACHABLE(
            Category.CONNECTION,
            DiagnosisId.PEER_UNREACHABLE,
            "New connections from {member} to port {value} of {peers} do not get through"),
    REFUSED(
            Category.CONNECTION,
            DiagnosisId.PEER_UNREACHABLE,
            "New connections from {member} to port {value} of {peers} are refused"),
    NO_RESPONSE(
            Category.CONNECTION,
            DiagnosisId.PEER_UNREACHABLE,
            "New connections from {member} to port {value} of {peers} get no response"),

    /** etcd reports that it cannot reach peers that the agent can. Its environment can differ from the agent's. */
    ETCD_CANNOT_CONNECT(
            Category.IMPAIRMENT,
            DiagnosisId.PEER_UNREACHABLE,
            "etcd on {member} cannot connect to {peers}, although its host can"),
    /** The link between two voters is lost, as their own etcd reports it. */
    DISCONNECTED(Category.IMPAIRMENT, DiagnosisId.PEER_UNREACHABLE, "{member} and {peers} cannot reach each other"),

    CRASHING(Category.IMPAIRMENT, DiagnosisId.CRASHED, "etcd on {member} has exited {value} times in 5 min: {exit}"),
    SLOW_DISK(Category.IMPAIRMENT, DiagnosisId.SLOW_DISK, "The disk of {member} is slow: a write takes {value} ms"),
    CPU_STARVED(Category.IMPAIRMENT, DiagnosisId.CPU_STARVED, "etcd on {member} waits for a CPU {value}% of the time"),
    OVERLOADED(
            Category.IMPAIRMENT, DiagnosisId.OVERLOADED, "Clients overload {member}: {value} slow requests a minute"),
    SLOW_NETWORK(
            Category.IMPAIRMENT,
            DiagnosisId.SLOW_NETWORK,
            "The network from {member} to {peers} is slow: a round trip takes {value} ms"),
    FLAPPING(
            Category.IMPAIRMENT,
            DiagnosisId.MEMBER_FLAPPING,
            "{member} keeps losing contact with the cluster: {value} times in 5 min"),
    ELECTIONS(
            Category.IMPAIRMENT,
            DiagnosisId.FREQUENT_ELECTIONS,
            "The leadership is unstable: {value} unplanned elections in 5 min"),

    /** Like {@link #DOWN}, on a host that is not on the member list. */
    UNLISTED(Category.WARNING, DiagnosisId.REMOVED, "{member} is not a member, and its etcd is down because {cause}"),
    CRASHED(Category.WARNING, DiagnosisId.CRASHED, "etcd on {member} has recently exited: {exit}"),
    CLOCK_SKEW(
            Category.WARNING,
            DiagnosisId.CLOCK_DRIFT,
            "The clock of {member} differs from that of {peers} by {value} s"),

    // Evidence. A change is only a suspect, and any client can make etcd log or count an error.
    /**
     * Something that etcd starts with has changed since the member last worked. Reported only while the member is
     * unwell. The action is {@code START} if the files have been reverted since etcd started.
     */
    CHANGED(Category.WARNING, DiagnosisId.CHANGED, "Changed on {member} since it last worked: {items}"),
    REJECTS_CONNECTIONS(
            Category.WARNING,
            DiagnosisId.REJECTED_CONNECTIONS,
            "etcd on {member} has rejected {value} or more connections within a minute, because {rejection}"),
    REPEATED_WARNING(
            Category.WARNING,
            DiagnosisId.REPEATED_WARNING,
            "etcd on {member} has logged the same warning {value} or more times within a minute"),
    FAILING_REQUESTS(Category.WARNING, DiagnosisId.FAILING_REQUESTS, "etcd on {member} refuses {value} {requests}"),

    MEMORY(Category.WARNING, DiagnosisId.MEMORY_LIMIT, "etcd on {member} uses {value}% of its memory limit"),

    /** etcd acknowledges writes that its next start would not find. */
    FILES_REPLACED(
            Category.IMPAIRMENT,
            DiagnosisId.PREFLIGHT,
            "etcd on {member} writes to files that were deleted or replaced"),
    WAL_UNUSABLE(Category.IMPAIRMENT, DiagnosisId.PREFLIGHT, "etcd on {member} could not start again from its WAL"),
    DATABASE_DAMAGED(Category.IMPAIRMENT, DiagnosisId.PREFLIGHT, "The database of {member} is damaged");

    /** How a symptom affects the cluster. */
    public enum Category {
        /** The member does not work. */
        FAULT,
        /** A new connection fails. Established ones may still work, but a restart would close them. */
        CONNECTION,
        /** The member works, but clients notice. */
        IMPAIRMENT,
        /** Clients do not notice yet, or no longer do. It does not affect the verdict. */
        WARNING
    }

    private final Category category;
    private final DiagnosisId diagnosis;
    private final String template;

    Symptom(Category category, DiagnosisId diagnosis, String template) {
        this.category = category;
        this.diagnosis = diagnosis;
        this.template = template;
    }

    public static Symptom of(TlsFailure failure) {
        return switch (failure) {
            case SERVER_UNUSABLE -> CERTIFICATE_UNUSABLE;
            case SERVER_EXPIRED -> CERTIFICATE_EXPIRED;
            case SERVER_UNTRUSTED -> CERTIFICATE_AUTHORITY;
            case SERVER_NOT_YET_VALID -> CERTIFICATE_NOT_YET_VALID;
            case SERVER_CA_OUT_OF_DATE -> CA_OUT_OF_DATE;
            case SERVER_WRONG_NAME -> CERTIFICATE_NAMES;
            case SERVER_WRONG_USAGE -> CERTIFICATE_USAGE;
            case SERVER_INVALID -> CERTIFICATE_INVALID;
            case CLIENT_REJECTED -> CERTIFICATE_REJECTED;
            case STALE_CA -> CA_NOT_RELOADED;
            case NOT_TLS -> NOT_TLS;
        };
    }

    /** {@link #FILES_REPLACED} has another name in the stored format. */
    @Override
    public String wireName() {
        return this == FILES_REPLACED ? "preflight" : WireEnum.super.wireName();
    }

    public Category category() {
        return category;
    }

    /** Returns whether it is what has changed, or what etcd itself says. */
    public boolean isEvidence() {
        return switch (this) {
            case CHANGED, REJECTS_CONNECTIONS, REPEATED_WARNING, FAILING_REQUESTS -> true;
            default -> false;
        };
    }

    /** Returns whether the member serves, but could not start again from the files that it has. */
    public boolean isLossOfFiles() {
        return this == FILES_REPLACED || this == WAL_UNUSABLE || this == DATABASE_DAMAGED;
    }

    /** Returns whether a member's own URLs contradict each other. */
    public boolean isOwnAddress() {
        return this == CLIENT_URL_MISMATCH || this == CLIENT_URL_LOOPBACK || this == PEER_URL_MISMATCH;
    }

    /** Returns whether it makes no difference on which member's host it was found. */
    boolean isIndependentOfObserver() {
        return switch (this) {
            case CERTIFICATE_UNUSABLE,
                    CERTIFICATE_EXPIRED,
                    CERTIFICATE_NOT_YET_VALID,
                    CERTIFICATE_NAMES,
                    CERTIFICATE_USAGE,
                    CERTIFICATE_INVALID,
                    NOT_TLS,
                    NOT_A_PEER_PORT,
                    ELECTIONS -> true;
            default -> false;
        };
    }

    DiagnosisId diagnosis() {
        return diagnosis;
    }

    String template() {
        return template;
    }
}
