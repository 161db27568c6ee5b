package io.etcdagent.daemon.operation.rollout;

import static io.etcdagent.daemon.operation.rollout.RolloutNextSteps.ABORT;

import io.etcdagent.daemon.decision.gates.RequestRefusedException;
import io.etcdagent.daemon.decision.gates.RequestRefusedException.Reason;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.rollout.AuthorizationLedger.Status;
import io.etcdagent.daemon.operation.rollout.ClusterKey.UnusableKeyException;
import io.etcdagent.daemon.operation.rollout.Rollout.Authorization;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Authorizes and verifies rollouts that run a hook. Hooks run as root, and any client of etcd may be able to write a
 * rollout.
 *
 * <p>The agent that receives the request to start or resume a rollout adds a serial number and a MAC over all of the
 * rollout's parameters. Progress is not authenticated. Instead, each host checks the progress against its own
 * {@link AuthorizationLedger}, so forged progress can prevent a hook from running but cannot make it run twice.
 */
public final class RolloutAuthorizer {

    private final ClusterKey.Source keySource;
    private final AuthorizationLedger ledger;
    private final Time time;

    public RolloutAuthorizer(ClusterKey.Source keySource, AuthorizationLedger ledger, Time time) {
        this.keySource = keySource;
        this.ledger = ledger;
        this.time = time;
    }

    ClusterKey.Source keySource() {
        return keySource;
    }

    AuthorizationLedger ledger() {
        return ledger;
    }

    /** Authorizes a rollout that was built from an API request. A rollout without a hook is returned unchanged. */
    Rollout authorizeStart(Rollout rollout) throws RequestRefusedException {
        return rollout.hasHook() ? sign(rollout, requireKey(rollout, "started")) : rollout;
    }

    /**
     * Authorizes a rollout that was read from etcd and that an operator has resumed. The existing MAC is verified
     * first, because the new MAC would otherwise authenticate forged parameters.
     */
    Rollout authorizeResume(Rollout rollout) throws RequestRefusedException {
        if (!rollout.hasHook()) {
            return rollout;
        }
        ClusterKey key = requireKey(rollout, "resumed");
        Authorization previous =
                verify(rollout, key).orElseThrow(() -> refusal(rollout, "resumed", describeInvalidMac("this host")));
        // The ledger may not contain this authorization yet, and the new serial number must be higher.
        ledger.record(rollout.id(), previous.serial(), RolloutState.PAUSED);
        Status status = ledger.status(rollout.id(), previous.serial());
        if (status == Status.ENDED || status == Status.SUPERSEDED) {
            throw refusal(rollout, "resumed", describe(status, "this host").orElseThrow());
        }
        return sign(rollout, key);
    }

    /**
     * Records the current rollout of this cluster in the ledger. Anything other than the running, authorized rollout
     * suspends the authorization. Otherwise, an attacker could substitute a decoy rollout, let the operator abort it,
     * and then restore the original.
     */
    void observe(Optional<Rollout> current) {
        Optional<Authorization> authorization = current.filter(Rollout::hasHook)
                .flatMap(rollout -> keySource.find().flatMap(key -> verify(rollout, key)));
        if (authorization.isPresent()) {
            Rollout rollout = current.orElseThrow();
            ledger.record(
                    rollout.id(), authorization.get().serial(), rollout.view().state());
        } else {
            ledger.suspend();
        }
    }

    /**
     * Returns why this host must not act on an {@linkplain #observe observed} rollout, or empty if it may.
     *
     * @param host the name of this host in the message, which is shown on all hosts
     */
    Optional<Notice> findRejection(Rollout rollout, String host) {
        if (!rollout.hasHook()) {
            return Optional.empty();
        }
        try {
            Optional<Authorization> authorization = verify(rollout, keySource.read());
            return authorization.isEmpty()
                    ? Optional.of(describeInvalidMac(host))
                    : describe(ledger.status(rollout.id(), authorization.get().serial()), host);
        } catch (UnusableKeyException e) {
            return Optional.of(Notice.of("Cannot authenticate the rollout on " + host + ".")
                    .withDetail(e.notice().summary())
                    .withDetail("If an operator started it, copy the key to that host. Otherwise, abort it.")
                    .withNext(ABORT.optional()));
        }
    }

    /** Returns whether an operator started this rollout and the ledger does not record it as ended or superseded. */
    boolean isAuthentic(Rollout rollout) {
        return keySource
                .find()
                .flatMap(key -> verify(rollout, key))
                .map(authorization -> ledger.status(rollout.id(), authorization.serial()))
                .filter(status -> status == Status.VALID || status == Status.SUSPENDED)
                .isPresent();
    }

    private static Notice describeInvalidMac(String host) {
        return Notice.of("The rollout is not signed with the cluster key on " + host + ".")
                .withDetail("Either the hosts have different keys, or a client of etcd wrote or modified the rollout.")
                .withNext(ABORT);
    }

    private static Optional<Notice> describe(Status status, String host) {
        return switch (status) {
            case VALID -> Optional.empty();
            case SUSPENDED ->
                Optional.of(Notice.of("The rollout was interrupted on " + host + ", and no operator has resumed it.")
                        .withDetail("The cluster key was changed, or the rollout was modified or restored in etcd."));
            case ENDED ->
                Optional.of(Notice.of("The rollout has already ended on " + host + ", but was restored in etcd.")
                        .withNext(ABORT));
            case SUPERSEDED ->
                Optional.of(Notice.of("The rollout is older than the latest one on " + host + ".")
                        .withDetail("Either it was restored in etcd, or the clocks differ. Start a new rollout there.")
                        .withNext(ABORT));
            case UNKNOWN ->
                Optional.of(
                        Notice.of("The rollout is older than the agent's state on " + host + ".")
                                .withDetail(
                                        "The hook may already have run on that host. To run it anyway, resume the rollout from that host."));
        };
    }

    private ClusterKey requireKey(Rollout rollout, String action) throws RequestRefusedException {
        try {
            return keySource.read();
        } catch (UnusableKeyException e) {
            throw refusal(rollout, action, e.notice());
        }
    }

    private static RequestRefusedException refusal(Rollout rollout, String action, Notice cause) {
        return new RequestRefusedException(
                Reason.CONFLICT, cause.asCauseOf(rollout.title() + " cannot be " + action + "."));
    }

    private Rollout sign(Rollout rollout, ClusterKey key) {
        long serial = ledger.nextSerial(time.now());
        return rollout.withAuthorization(new Authorization(serial, key.mac(signedContent(rollout, serial))));
    }

    /** Returns the rollout's authorization if its MAC is valid. */
    private static Optional<Authorization> verify(Rollout rollout, ClusterKey key) {
        return Optional.ofNullable(rollout.authorization())
                .filter(authorization ->
                        key.verify(signedContent(rollout, authorization.serial()), authorization.mac()));
    }

    /**
     * Encodes everything that does not change during a rollout. Each field is prefixed with its length, so that
     * different rollouts never have the same encoding. The encoding must be identical across agent versions.
     */
    private static String signedContent(Rollout rollout, long serial) {
        RolloutView view = rollout.view();
        Stream<String> parameters = Stream.of(
                "rollout v1" + (view.overrides() == null ? "" : " overriding " + String.join(",", view.overrides())),
                rollout.clusterId(),
                view.id(),
                Long.toString(serial),
                view.kind().wireName(),
                view.hook(),
                view.requestedBy(),
                view.createdAt(),
                view.reason(),
                Long.toString(view.settleMillis()),
                Integer.toString(view.failureBudget()),
                null,
                view.window(),
                rollout.window());
        Stream<String> members = view.members().stream().flatMap(member -> Stream.of(member.id(), member.name()));
        return Stream.concat(parameters, members)
                .map(field -> field == null ? "-" : field.length() + ":" + field)
                .collect(Collectors.joining());
    }
}
