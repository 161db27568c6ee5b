package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.ClusterView.ForeignCluster;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.PortState;
import io.etcdagent.daemon.etcd.TlsFailure;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Asks every member directly, all in parallel, for no longer than {@link #WHOLE}. It asks the local member at the local
 * endpoint, whatever that member advertises, and the others at their client URLs. If a member of another cluster than
 * the recorded one answers, the probe reports that and otherwise ignores the answer.
 *
 * <p>Not thread-safe, except {@link #moveTo}.
 */
public final class ClusterProbe {

    private static final Logger log = LoggerFactory.getLogger(ClusterProbe.class);

    /**
     * How long one call to one member may take; its client URLs share this time. It is twice etcd's default election
     * timeout, so that an election does not look like an outage.
     */
    private static final Duration CALL = Duration.ofSeconds(2);

    /** How long a connection attempt to a port of a member that did not respond may take. */
    private static final Duration PORT_TIMEOUT = Duration.ofMillis(500);

    /** How long a probe of all members may take. A member that has not answered by then counts as unreachable. */
    static final Duration WHOLE = Duration.ofSeconds(6);

    /**
     * The members to ask for a member list while this agent has never reached its own member, for example because it
     * was installed after that member had failed. etcd's settings name the other members only by their peer URLs. The
     * agent guesses that they serve clients on the same port as the local member. It accepts a member list from there
     * only if the list contains one of those peer URLs.
     *
     * @param ownName etcd's {@code --name} on this node
     * @param ownPeerUrls the peer URLs of this node
     * @param peerUrls the peer URLs of all members, according to the settings of this node
     * @param clientUrls the URLs where the other members may serve clients
     */
    public record BootstrapPeers(String ownName, List<URI> ownPeerUrls, List<URI> peerUrls, List<URI> clientUrls) {

        /** No other members are known. */
        public static final BootstrapPeers NONE = new BootstrapPeers("", List.of(), List.of(), List.of());

        /** Whether the list belongs to the cluster in the settings: one of the other members must be in both. */
        private boolean matches(MemberList list) {
            return list.members().stream()
                    .filter(member -> !isOwn(member))
                    .anyMatch(member -> member.peerUrls().stream().anyMatch(peerUrls::contains));
        }

        /** Whether this is this node's own entry: both its name and its peer URL match. */
        private boolean isOwn(Member member) {
            return member.name().equals(ownName) && member.peerUrls().stream().anyMatch(ownPeerUrls::contains);
        }
    }

    /**
     * A member to ask.
     *
     * @param expected the member that must answer; empty if any member may
     * @param endpoints tried one after the other
     */
    record Question(Optional<MemberId> expected, List<URI> endpoints) {

        private static Question to(Member member) {
            return new Question(Optional.of(member.id()), member.clientUrls());
        }

        private Answer answerIn(Map<Question, Answer> answers) {
            return answers.getOrDefault(this, silence(Optional.of("not probed")));
        }

        private Answer silence(Optional<String> why) {
            return silence(why, Optional.empty(), Set.of());
        }

        private Answer silence(Optional<String> reason, Optional<TlsFailure> tlsFailure, Set<URI> misdirected) {
            return new Answer(
                    endpoints.stream().findFirst(),
                    Optional.empty(),
                    Optional.empty(),
                    reason,
                    Optional.empty(),
                    tlsFailure,
                    misdirected);
        }
    }

    /**
     * The answer of one member. The other fields are the same as in {@link MemberObservation}.
     *
     * @param list the member list that this member returned after the linearizable read
     * @param misdirected the endpoints that lead to another member of the same cluster, as {@code localhost} may
     */
    record Answer(
            Optional<URI> endpoint,
            Optional<MemberStatus> status,
            Optional<String> readFailure,
            Optional<String> statusFailure,
            Optional<MemberList> list,
            Optional<TlsFailure> tlsFailure,
            Set<URI> misdirected) {

        private MemberObservation of(Member member) {
            Liveness liveness = status.isPresent() || tlsFailure.isPresent() ? Liveness.ALIVE : Liveness.UNKNOWN;
            return new MemberObservation(member, endpoint, status, readFailure, statusFailure, liveness, tlsFailure);
        }

        /**
         * The list, if the member served a linearizable read before it. By then it had applied everything that was
         * committed before the read, including membership changes, so a quorum stands behind the list. The separate
         * read is necessary because etcd before 3.5 has no linearizable request for the member list.
         */
        Optional<MemberList> confirmedList() {
            boolean read = readFailure.isEmpty()
                    && status.filter(told -> !told.learner()).isPresent();
            return read ? list : Optional.empty();
        }
    }

    private record Alarms(List<Alarm> active, Optional<String> failure) {}

    private final EtcdConnections connections;
    private final URI localEndpoint;
    private final MemberCache known;
    private final ExecutorService executor;
    private final Time time;
    private final Supplier<DataLoss> loss;
    private final BootstrapPeers bootstrapPeers;

    private Optional<ClusterView> last = Optional.empty();

    /** The cluster that this agent belongs to from the next probe on; empty for no change. */
    private final AtomicReference<Optional<MemberList>> moved = new AtomicReference<>(Optional.empty());

    /**
     * Does not connect to any member yet.
     *
     * @param localEndpoint where the local member serves clients, according to its own configuration
     * @param executor runs the calls; it needs one thread per member, or a member that hangs delays the others
     * @param loss returns the known losses of data
     * @param bootstrapPeers the members to ask while no member list is known
     */
    public ClusterProbe(
            EtcdConnections connections,
            URI localEndpoint,
            MemberCache known,
            ExecutorService executor,
            Time time,
            Supplier<DataLoss> loss,
            BootstrapPeers bootstrapPeers) {
        this.connections = connections;
        this.localEndpoint = localEndpoint;
        this.known = known;
        this.executor = executor;
        this.time = time;
        this.loss = loss;
        this.bootstrapPeers = bootstrapPeers;
    }

    /** From the next probe on, the agent belongs to the cluster of these members, whatever is recorded. Thread-safe. */
    public void moveTo(MemberList members) {
        moved.set(Optional.of(members));
    }

    /** Probes all members now, and always asks for the alarms. For decisions. */
    public ClusterView observe() throws InterruptedException {
        return probe(true);
    }

    /**
     * Probes all members now, but asks for the alarms only if the members' statuses do not exclude them. For display.
     * etcd writes a log entry for every request for alarms, and an idle cluster should not have to do that every few
     * seconds.
     */
    public ClusterView glance() throws InterruptedException {
        return probe(false);
    }

    /**
     * Probes all members now, with only one call to each as long as nothing is wrong. If all members report the same
     * leader and term as in the last probe, a quorum has followed that leader ever since: a leader without a quorum
     * steps down, and its followers then report no leader. This keeps the load on an idle cluster low.
     */
    public ClusterView routine() throws InterruptedException {
        Optional<ClusterView> unchanged =
                last.isPresent() && last.get().allIsWell() ? statusesOnly(last.get()) : Optional.empty();
        return unchanged.isPresent() ? unchanged.get() : glance();
    }

    /** The last view with new statuses; empty if a status is missing or shows a change. */
    private Optional<ClusterView> statusesOnly(ClusterView before) throws InterruptedException {
        List<Callable<MemberStatus>> calls = before.observations().stream()
                .<Callable<MemberStatus>>map(seen ->
                        () -> connections.to(seen.endpoint().orElseThrow()).status(CALL))
                .toList();
        List<Future<MemberStatus>> answers = executor.invokeAll(calls, WHOLE.toNanos(), TimeUnit.NANOSECONDS);
        List<MemberObservation> now = new ArrayList<>();
        for (MemberObservation seen : before.observations()) {
            try {
                MemberStatus status = answers.get(now.size()).get();
                if (!status.isUnchangedSince(seen.status().orElseThrow())) {
                    return Optional.empty();
                }
                now.add(seen.with(status));
            } catch (ExecutionException | CancellationException e) {
                // The caller probes again at once, and that probe reports the reason.
                return Optional.empty();
            }
        }
        return Optional.of(before.with(now, time.nanos(), loss.get()));
    }

    private ClusterView probe(boolean withAlarms) throws InterruptedException {
        moved.getAndSet(Optional.empty()).ifPresent(known::moveTo);
        Deadline deadline = time.after(WHOLE);
        Question local = localQuestion();
        Map<Question, Answer> answers = new LinkedHashMap<>();
        ask(Stream.concat(Stream.of(local), others(known.list())), answers, deadline);
        Optional<ForeignCluster> foreign = local.answerIn(answers).status().flatMap(this::foreign);
        // A member of another cluster must not speak for ours, so only the fact that it answered is kept.
        foreign.ifPresent(other -> answers.put(
                local,
                local.silence(Optional.of("member " + other.member().hex() + " of another cluster ("
                        + other.found().hex() + ") responds at the local endpoint"))));
        Answer here = local.answerIn(answers);
        here.status().map(MemberStatus::memberId).ifPresent(known::rememberLocal);

        Optional<MemberList> newest = newestList(here, answers.values());
        Optional<MemberList> list = newest.isPresent() ? newest : askBootstrapPeers(deadline);
        // The members may have changed since. Usually they have not, and then this asks nobody.
        ask(others(list), answers, deadline);

        boolean confirmed =
                list.filter(told -> isConfirmed(told, answers.values())).isPresent();
        if (list.isPresent() && (confirmed || known.list().isEmpty())) {
            known.rememberList(list.get());
        }
        List<MemberObservation> observations = new ArrayList<>();
        for (Member member : list.map(MemberList::members).orElse(List.of())) {
            observations.add(questionTo(member).answerIn(answers).of(member));
        }
        Alarms alarms = list.isPresent()
                ? alarms(observations, withAlarms, deadline)
                : new Alarms(List.of(), here.statusFailure());
        probePorts(observations, answers, deadline);
        ClusterView seen = new ClusterView(
                list,
                confirmed ? Duration.ZERO : known.listAge(),
                known.local(),
                List.copyOf(observations),
                alarms.active(),
                alarms.failure(),
                time.nanos(),
                foreign,
                loss.get());
        last = Optional.of(seen);
        return seen;
    }

    private Question localQuestion() {
        return new Question(Optional.empty(), List.of(localEndpoint));
    }

    private Question questionTo(Member member) {
        return isLocal(member) ? localQuestion() : Question.to(member);
    }

    /**
     * Determines the liveness of the members that did not respond, in parallel, and updates their observations. An etcd
     * that starts without a quorum listens, but serves no client.
     */
    private void probePorts(List<MemberObservation> observations, Map<Question, Answer> answers, Deadline deadline)
            throws InterruptedException {
        List<MemberObservation> silent = observations.stream()
                .filter(observation -> observation.liveness() == Liveness.UNKNOWN)
                .toList();
        if (silent.isEmpty()) {
            return;
        }
        List<Callable<Liveness>> probes = new ArrayList<>();
        for (MemberObservation observation : silent) {
            Question question = questionTo(observation.member());
            Set<URI> misdirected = question.answerIn(answers).misdirected();
            List<URI> urls = Stream.concat(observation.member().peerUrls().stream(), question.endpoints().stream())
                    .filter(url -> !misdirected.contains(url))
                    .toList();
            probes.add(() -> liveness(urls, deadline));
        }
        List<Future<Liveness>> results =
                executor.invokeAll(probes, deadline.remaining().toNanos(), TimeUnit.NANOSECONDS);
        for (int i = 0; i < silent.size(); i++) {
            MemberObservation observation = silent.get(i);
            try {
                observations.set(
                        observations.indexOf(observation),
                        observation.with(results.get(i).get()));
            } catch (ExecutionException | CancellationException e) {
                log.debug("Cannot probe the ports of {}", observation.member().label(), e);
            }
        }
    }

    private Liveness liveness(List<URI> urls, Deadline deadline) {
        boolean allRefused = !urls.isEmpty();
        for (URI url : urls) {
            PortState state = connections.probePort(url, deadline.atMost(PORT_TIMEOUT));
            if (state == PortState.OPEN) {
                return Liveness.ALIVE;
            }
            allRefused &= state == PortState.REFUSED;
        }
        return allRefused ? Liveness.DEAD : Liveness.UNKNOWN;
    }

    private boolean isLocal(Member member) {
        return known.local().equals(Optional.of(member.id()));
    }

    /** All members except the local one, which is asked at the local endpoint. */
    private Stream<Question> others(Optional<MemberList> list) {
        return list.map(MemberList::members).orElse(List.of()).stream()
                .filter(member -> !isLocal(member))
                .map(Question::to);
    }

    /**
     * The best member list available. A list that a quorum confirmed comes first, then the local member's list, then
     * the remembered one. The list of another member comes last, because that member may have been cut off for a long
     * time.
     */
    private Optional<MemberList> newestList(Answer here, Collection<Answer> all) {
        return Stream.of(
                        all.stream().map(Answer::confirmedList),
                        Stream.of(here.list(), known.list()),
                        all.stream().map(Answer::list))
                .flatMap(lists -> lists)
                .flatMap(Optional::stream)
                .findFirst();
    }

    /** Whether there are confirmed lists, and all of them are equal to this one. */
    private static boolean isConfirmed(MemberList list, Collection<Answer> all) {
        Set<MemberList> confirmed = all.stream()
                .map(Answer::confirmedList)
                .flatMap(Optional::stream)
                .collect(Collectors.toSet());
        return confirmed.equals(Set.of(list));
    }

    /**
     * Asks the members that etcd's settings name, because no member list is known. Their list also shows which member
     * is this node's.
     */
    private Optional<MemberList> askBootstrapPeers(Deadline deadline) throws InterruptedException {
        Map<Question, Answer> answers = new LinkedHashMap<>();
        ask(
                bootstrapPeers.clientUrls().stream().map(url -> new Question(Optional.empty(), List.of(url))),
                answers,
                deadline);
        Optional<MemberList> told = answers.values().stream()
                .map(Answer::confirmedList)
                .flatMap(Optional::stream)
                .filter(bootstrapPeers::matches)
                .findFirst();
        told.ifPresent(list -> {
            known.rememberList(list);
            list.members().stream()
                    .filter(bootstrapPeers::isOwn)
                    .map(Member::id)
                    .findFirst()
                    .ifPresent(known::rememberLocal);
        });
        return told;
    }

    private Optional<ForeignCluster> foreign(MemberStatus status) {
        return known.cluster()
                .filter(own -> !own.equals(status.clusterId()))
                .map(own -> new ForeignCluster(own, status.memberId(), status.clusterId(), known.file()));
    }

    /** Asks all members that have not been asked yet, in parallel. */
    private void ask(Stream<Question> questions, Map<Question, Answer> answers, Deadline deadline)
            throws InterruptedException {
        List<Question> open = questions
                .filter(question -> !answers.containsKey(question))
                .distinct()
                .toList();
        Optional<ClusterId> recorded = known.cluster();
        List<Callable<Answer>> calls = open.stream()
                .<Callable<Answer>>map(question -> () -> ask(question, recorded, deadline))
                .toList();
        List<Future<Answer>> given =
                executor.invokeAll(calls, deadline.remaining().toNanos(), TimeUnit.NANOSECONDS);
        for (int i = 0; i < open.size(); i++) {
            answers.put(open.get(i), answer(open.get(i), given.get(i)));
        }
    }

    private static Answer answer(Question question, Future<Answer> given) throws InterruptedException {
        try {
            return given.get();
        } catch (CancellationException e) {
            return question.silence(Optional.of("timed out"));
        } catch (ExecutionException e) {
            // A failed call is part of the answer, so this is a defect. The answers of the other members still count.
            log.error("Asking {} failed", question.endpoints(), e.getCause());
            return question.silence(Optional.of("internal error: " + e.getCause()));
        }
    }

    /**
     * Tries one endpoint after the other until the member answers. Several members may advertise an address that means
     * something else on this host, such as {@code localhost}, so an answer counts only if it comes from the expected
     * member.
     *
     * @param recorded the cluster that an expected member must belong to; empty while none is recorded
     */
    Answer ask(Question question, Optional<ClusterId> recorded, Deadline deadline) {
        if (question.endpoints().isEmpty()) {
            return question.silence(Optional.empty());
        }
        Duration share = CALL.dividedBy(question.endpoints().size());
        List<String> failures = new ArrayList<>();
        Optional<TlsFailure> tlsFailure = Optional.empty();
        Set<URI> misdirected = new HashSet<>();
        for (URI endpoint : question.endpoints()) {
            try {
                EtcdConnection connection = connections.to(endpoint);
                MemberStatus status = connection.status(deadline.atMost(share));
                Optional<String> stranger = question.expected().flatMap(id -> stranger(id, recorded, status));
                if (stranger.isEmpty()) {
                    return furtherAnswer(connection, status, deadline);
                }
                failures.add(stranger.get() + " responds at " + endpoint);
                if (recorded.equals(Optional.of(status.clusterId()))) {
                    misdirected.add(endpoint);
                }
            } catch (EtcdException e) {
                failures.add(e.getMessage());
                tlsFailure = tlsFailure.or(e::tlsFailure);
            }
        }
        return question.silence(Optional.of(String.join("; ", failures)), tlsFailure, misdirected);
    }

    /** Describes the member that answers instead of the expected one; empty if the expected one answers. */
    private static Optional<String> stranger(MemberId expected, Optional<ClusterId> recorded, MemberStatus status) {
        if (recorded.filter(cluster -> !cluster.equals(status.clusterId())).isPresent()) {
            return Optional.of("member " + status.memberId().hex() + " of another cluster ("
                    + status.clusterId().hex() + ")");
        }
        return expected.equals(status.memberId())
                ? Optional.empty()
                : Optional.of("member " + status.memberId().hex());
    }

    /**
     * Asks a member for everything except its status. The order matters: the list is certain only if a linearizable
     * read comes between the status and the member list.
     */
    private static Answer furtherAnswer(EtcdConnection connection, MemberStatus status, Deadline deadline) {
        Optional<String> readFailure = Optional.empty();
        // A learner rejects linearizable reads, but its member list is still useful.
        if (!status.learner()) {
            try {
                connection.linearizableRead(deadline.atMost(CALL));
            } catch (EtcdException e) {
                readFailure = Optional.of(e.getMessage());
            }
        }
        Optional<MemberList> list = Optional.empty();
        try {
            // etcd may have been restarted with other data between the two calls.
            list = Optional.of(connection.members(deadline.atMost(CALL)))
                    .filter(told -> told.clusterId().equals(status.clusterId()));
        } catch (EtcdException e) {
            log.warn("{} returned its status, but no member list: {}", connection.endpoint(), e.getMessage());
        }
        return new Answer(
                Optional.of(connection.endpoint()),
                Optional.of(status),
                readFailure,
                Optional.empty(),
                list,
                Optional.empty(),
                Set.of());
    }

    /**
     * Asks one healthy member after the other until one answers. Only a member with a quorum can.
     *
     * @param always asks even if the members' statuses exclude alarms
     */
    private Alarms alarms(List<MemberObservation> observations, boolean always, Deadline deadline) {
        boolean excluded = observations.stream()
                .allMatch(seen -> seen.healthy() && seen.status().orElseThrow().excludesAlarms());
        if (excluded && !always) {
            return new Alarms(List.of(), Optional.empty());
        }
        String failure = "no healthy member could be asked";
        for (MemberObservation seen : observations) {
            if (deadline.passed()
                    || !seen.healthy()
                    || seen.status().orElseThrow().learner()) {
                continue;
            }
            try {
                EtcdConnection connection = connections.to(seen.endpoint().orElseThrow());
                return new Alarms(connection.alarms(deadline.atMost(CALL)), Optional.empty());
            } catch (EtcdException e) {
                failure = seen.member().label() + ": " + e.getMessage();
            }
        }
        return new Alarms(List.of(), Optional.of(failure));
    }
}
