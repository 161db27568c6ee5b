package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisId.Basis;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.RepairAction;
import java.net.URI;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A symptom of one member. Only its clues hold free text, so the rest can be read from etcd and shown next to a command.
 *
 * @param member the affected member; for a connection, the one from whose host it was made
 * @param peers the members at the other end of the connections, which can include {@code member}
 * @param action the next action on the member's host, if that needs no judgment
 */
public record Finding(
        Symptom symptom,
        MemberId member,
        List<MemberId> peers,
        Detail detail,
        RepairAction action,
        Source source,
        Clues clues) {

    private static final Pattern PLACEHOLDER = Pattern.compile("[{](\\w+)[}]");

    private static final Set<Symptom> SLOWNESS =
            Set.of(Symptom.SLOW_DISK, Symptom.CPU_STARVED, Symptom.SLOW_NETWORK, Symptom.PACKET_LOSS);

    /**
     * Where a finding comes from.
     *
     * @param age the time since the member's agent published it; empty if this agent has made the finding
     * @param clientPort whether it is about this agent's own connections as a client
     * @param host the name that the reporting host has given itself, for a member that has none on the member list
     */
    public record Source(Optional<Duration> age, boolean clientPort, Optional<String> host) {

        public static final Source LOCAL = new Source(Optional.empty(), false, Optional.empty());
        static final Source CLIENT = new Source(Optional.empty(), true, Optional.empty());
    }

    /**
     * What a finding is based on. Only the items are published.
     *
     * @param details sentences without secrets
     * @param logLine a line of etcd's log, which may contain secrets
     * @param undo for a change, the one instruction that undoes all of it, if there is one
     */
    public record Clues(List<ConfigItem> items, List<String> details, Optional<String> logLine, Optional<String> undo) {
        public Clues(List<ConfigItem> items, List<String> details, Optional<String> logLine) {
            this(items, details, logLine, Optional.empty());
        }

        public static Clues of(List<ConfigItem> items) {
            return new Clues(items, List.of(), Optional.empty());
        }
    }

    public static Finding of(Symptom symptom, MemberId member, List<MemberId> peers, Detail detail) {
        return new Finding(symptom, member, peers, detail, RepairAction.NONE, Source.LOCAL, Clues.of(List.of()));
    }

    public static Finding of(Symptom symptom, MemberId member, List<MemberId> peers) {
        return of(symptom, member, peers, new Detail.None());
    }

    public static Finding of(Symptom symptom, MemberId member, Detail detail) {
        return of(symptom, member, List.of(), detail);
    }

    public static Finding of(Symptom symptom, MemberId member) {
        return of(symptom, member, new Detail.None());
    }

    /** Returns a finding about a connection from the host of a member to the port of a URL. */
    public static Finding ofConnection(Symptom symptom, MemberId from, MemberId to, URI url, boolean client) {
        return of(symptom, from, List.of(to), new Detail.Port(UrlHost.port(url), client));
    }

    public Finding withAction(RepairAction newAction) {
        return new Finding(symptom, member, peers, detail, newAction, source, clues);
    }

    public Finding from(Source newSource) {
        return new Finding(symptom, member, peers, detail, action, newSource, clues);
    }

    public Finding withClues(Clues newClues) {
        return new Finding(symptom, member, peers, detail, action, source, newClues);
    }

    /** What a finding states. It is equal for the findings of several agents about the same thing. */
    public record Fact(Symptom symptom, DiagnosisId id, MemberId member, Set<MemberId> peers, long number) {}

    public Fact fact() {
        MemberId subject = symptom.isIndependentOfObserver() ? MemberId.NONE : member;
        return new Fact(symptom, id(), subject, Set.copyOf(peers), detail.number());
    }

    /** Returns whether it is about connections to a client port. */
    public boolean isAboutClientPort() {
        return source.clientPort() || (detail instanceof Detail.Port port && port.client());
    }

    /** Returns whether the member is at either end of it. */
    public boolean involves(MemberId id) {
        return member.equals(id) || peers.contains(id);
    }

    /** Combines one host's findings about its connections to several peers, and keeps the largest number. */
    public static List<Finding> merge(Stream<Finding> findings) {
        Map<List<Object>, Finding> merged = new LinkedHashMap<>();
        findings.forEach(finding -> merged.merge(
                List.of(finding.symptom, finding.isAboutClientPort()),
                finding,
                (first, next) -> of(
                                first.symptom,
                                first.member,
                                Stream.concat(first.peers.stream(), next.peers.stream())
                                        .toList(),
                                next.detail.number() > first.detail.number() ? next.detail : first.detail)
                        .withAction(first.action)
                        .from(first.source)));
        return List.copyOf(merged.values());
    }

    public boolean is(Symptom.Category category) {
        return symptom.category() == category;
    }

    /** Returns whether another agent has published this finding. */
    public boolean isReported() {
        return source.age().isPresent();
    }

    /** Returns whether this host has failed to connect to a peer port, which may be its own. */
    public boolean isLocalPeerFailure() {
        return is(Symptom.Category.CONNECTION) && !isReported() && !isAboutClientPort();
    }

    /** Returns whether this host has failed to connect to the peer port of another member. */
    public boolean isOutboundFailure() {
        return isLocalPeerFailure() && !peers.equals(List.of(member));
    }

    /** Returns whether this leaves the cluster healthy. Nobody uses the peer port of a sole member until a host joins. */
    public boolean isWarning(ClusterView view) {
        return is(Symptom.Category.WARNING)
                || (isLocalPeerFailure() && view.observations().size() == 1);
    }

    public DiagnosisId id() {
        return detail instanceof Detail.Cause cause ? cause.id() : symptom.diagnosis();
    }

    /** Returns how etcd has last exited, or {@link ServiceResult#NONE} if this is not about its exits. */
    public ServiceResult lastExit() {
        return detail instanceof Detail.Exits exits ? exits.last() : ServiceResult.NONE;
    }

    /** Returns the members at whose end the fault most likely is. A host that reaches nobody is the one to blame. */
    public List<MemberId> suspects(ClusterView view) {
        long others = peers.stream().filter(peer -> !peer.equals(member)).count();
        boolean affectsAll = others > 1 && others == view.observations().size() - 1;
        return switch (symptom) {
            case CERTIFICATE_UNUSABLE,
                    CERTIFICATE_EXPIRED,
                    CERTIFICATE_NOT_YET_VALID,
                    CERTIFICATE_NAMES,
                    CERTIFICATE_USAGE,
                    CERTIFICATE_INVALID,
                    CA_NOT_RELOADED,
                    NOT_TLS,
                    NOT_A_PEER_PORT -> peers;
            case CERTIFICATE_REJECTED, ETCD_CANNOT_CONNECT, DIVERGED -> List.of(member);
            case DISCONNECTED, DIVERGED_WITHOUT_MAJORITY ->
                Stream.concat(Stream.of(member), peers.stream()).toList();
            case ELECTIONS -> List.of();
            default -> peers.isEmpty() || affectsAll ? List.of(member) : peers;
        };
    }

    /**
     * Returns whether this is a likely cause if the member is unhealthy. A lack of resources is, but not if the whole host
     * has stopped responding since.
     */
    public boolean explainsOutageOf(Member other, ClusterView view) {
        if (symptom.isEvidence()
                || (!member.equals(other.id()) && !suspects(view).contains(other.id()))) {
            return false;
        }
        return switch (symptom) {
            case FLAPPING, ELECTIONS, CRASHED, CLOCK_SKEW -> false;
            case DISCONNECTED ->
                view.observation(other.id()).filter(MemberObservation::isReady).isEmpty();
            case CRASHING -> true;
            default -> is(Symptom.Category.FAULT) || view.liveness(other) == Liveness.ALIVE;
        };
    }

    /** Returns the findings in the order of their {@link Rank}. */
    static List<Finding> rank(List<Finding> findings, ClusterView view) {
        Comparator<Finding> byRank = Comparator.comparing(finding -> finding.rank(view));
        return findings.stream().sorted(byRank.thenComparing(Finding::symptom)).toList();
    }

    /** Returns whether this slows down the leader of a cluster whose members all respond. */
    boolean slowsLeader(ClusterView view) {
        return SLOWNESS.contains(symptom)
                && view.observations().stream()
                        .allMatch(observed -> observed.status().isPresent())
                && suspects(view).stream()
                        .anyMatch(id ->
                                view.status(id).filter(MemberStatus::isLeader).isPresent());
    }

    /** Returns its rank, which does not depend on other findings. */
    public Rank rank(ClusterView view) {
        if (is(Symptom.Category.FAULT) || explainsAnyOutage(view)) {
            return Rank.of(id(), Rank.Harm.OUTAGE);
        }
        return Rank.of(id(), isWarning(view) ? Rank.Harm.NONE : Rank.Harm.IMPAIRMENT);
    }

    /** Returns false while too few voters run, because the remaining ones then fail for that reason alone. */
    private boolean explainsAnyOutage(ClusterView view) {
        return !view.waitsForOthers()
                && view.allMembers().stream()
                        .filter(other -> !view.isServing(other))
                        .anyMatch(other -> explainsOutageOf(other, view) || slowsLeader(view));
    }

    /**
     * Returns whether a finding of lower rank adds nothing to this one: it is inferred from a probe of the same member,
     * is a connection that the member cannot accept, or is the same failure as seen from another host.
     */
    public boolean explains(Finding other, ClusterView view) {
        if (Collections.disjoint(suspects(view), other.suspects(view)) || other.is(Symptom.Category.FAULT)) {
            return false;
        }
        if (symptom == Symptom.OPEN_FILES
                || (other.rank(view).basis() == Basis.INFERRED && rank(view).basis() != Basis.INFERRED)) {
            return true;
        }
        return other.is(Symptom.Category.CONNECTION)
                && isAboutClientPort() == other.isAboutClientPort()
                && suspects(view).containsAll(other.suspects(view))
                && (symptom.isOwnAddress() || symptom == other.symptom);
    }

    /** Returns the items of this change, without a directive whose effect on etcd's settings is among them. */
    public List<ConfigItem> changedItems() {
        boolean hasSetting = clues.items().stream().anyMatch(item -> item.kind() == ConfigItem.Kind.SETTING);
        return clues.items().stream()
                .filter(item -> !hasSetting || !item.passesSettings())
                .toList();
    }

    /** Returns whether this change makes etcd look for its data in another place. */
    public boolean movesData() {
        return clues.items().stream().anyMatch(ConfigItem::locatesData);
    }

    /**
     * Like {@link #couldExplain(DiagnosisId)}. No certificate or tuning keeps TCP from connecting, and few changes can
     * cut one link while the others work.
     */
    public boolean couldExplain(Finding fault) {
        return switch (fault.symptom) {
            case UNREACHABLE -> changedItems().stream().anyMatch(ConfigItem::affectsAddresses);
            case DISCONNECTED -> changedItems().stream().anyMatch(ConfigItem::selectsPeers);
            default -> couldExplain(fault.id());
        };
    }

    /** Returns false if this change has nothing to do with a fault of the host, and so gives way to it. */
    public boolean couldExplain(DiagnosisId fault) {
        List<ConfigItem> items = changedItems();
        return switch (fault.explainedBy()) {
            case DATA_ACCESS -> items.stream().anyMatch(ConfigItem::affectsDataAccess);
            case ADDRESSES -> items.stream().anyMatch(ConfigItem::affectsAddresses);
            case READ_AT_START -> !items.stream().allMatch(ConfigItem::isReloaded);
            case OUTSIDE_ETCD -> !items.stream().allMatch(ConfigItem::isOfEtcd);
            case NONE -> false;
            case ANY -> true;
        };
    }

    /** Returns the finding as a sentence without a final period. */
    public String describe(ClusterView view) {
        return PLACEHOLDER
                .matcher(symptom.template())
                .replaceAll(match -> Matcher.quoteReplacement(describe(match.group(1), view)));
    }

    private String describe(String placeholder, ClusterView view) {
        return switch (placeholder) {
            case "member" -> name(member, view);
            case "peers" ->
                peers.stream().map(peer -> name(peer, view)).sorted().collect(Collectors.joining(", "));
            case "peerUrl" ->
                peers.stream()
                        .flatMap(peer -> view.find(peer).stream())
                        .flatMap(peer -> peer.peerUrls().stream())
                        .map(URI::toString)
                        .findFirst()
                        .orElse("");
            case "value" -> Long.toString(detail.number());
            case "state" -> view.find(member).filter(view::isServing).isPresent() ? "unhealthy" : "down";
            case "cause" -> {
                Optional<OsError> error = detail instanceof Detail.Cause cause ? cause.error() : Optional.empty();
                // With such an error, the host is as likely to be at fault as the settings.
                boolean mayBeHost = error.isPresent() && id() == DiagnosisId.SETTINGS_REJECTED;
                yield (mayBeHost ? "etcd cannot start" : id().cause()) + OsError.toSuffix(error);
            }
            case "named" -> clues.items().isEmpty() ? "" : "; the error concerns " + ConfigItem.describe(clues.items());
            case "details" -> String.join(" ", clues.details());
            case "items" -> ConfigItem.describe(clues.items());
            case "caSetting" -> isAboutClientPort() ? "its ETCD_TRUSTED_CA_FILE" : "its ETCD_PEER_TRUSTED_CA_FILE";
            case "exit" -> describeExit();
            case "rejection" ->
                detail instanceof Detail.Rejections rejections ? rejections.describe() : Rejection.OTHER.describe();
            case "requests" ->
                detail instanceof Detail.FailedRequests failed
                        ? failed.failure().describe()
                        : "requests a minute";
            default -> throw new IllegalArgumentException(placeholder);
        };
    }

    /** Like {@link #describe}, but as a complete sentence that includes the source. */
    public String describeWithSource(ClusterView view) {
        return describe(view)
                + source.age()
                        .map(age -> " (reported by " + name(member, view) + ", "
                                + Durations.format(age.truncatedTo(ChronoUnit.SECONDS)) + " ago)")
                        .orElse("")
                + ".";
    }

    /** Returns the hosts that {@link #describeWithSource} names. */
    public List<String> namedHosts(ClusterView view) {
        String template = symptom.template();
        return Stream.concat(
                        Stream.of(member).filter(id -> template.contains("{member}") || isReported()),
                        peers.stream().filter(id -> template.contains("{peers}")))
                .map(id -> name(id, view))
                .distinct()
                .toList();
    }

    /** Describes a change on this host with its old and new values, as complete sentences. */
    public String describeValues(ClusterView view) {
        return "Changed on " + name(member, view) + " since it last worked: " + String.join(" ", clues.details());
    }

    private String name(MemberId id, ClusterView view) {
        Optional<Member> listed = view.find(id);
        return source.host()
                .filter(host ->
                        id.equals(member) && listed.filter(Member::isStarted).isEmpty())
                .or(() -> listed.map(Member::hostName))
                .orElse("this host");
    }

    private String describeExit() {
        return switch (lastExit()) {
            case OOM_KILL -> "out of memory";
            case SIGNAL -> "killed by a signal";
            case CORE_DUMP -> "core dump";
            case EXIT_CODE -> "error status";
            case TIMEOUT, WATCHDOG -> "timeout";
            default -> "cause unknown";
        };
    }
}
