package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.gates.Gate;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import java.io.IOException;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Recovers this node's member automatically for the diagnoses that the operator has allowed: once a diagnosis has
 * persisted for a while, with the same lock and gates as a manual recovery, and at most once a day.
 */
public final class AutoRecovery implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(AutoRecovery.class);

    private static final Duration LOOK_EVERY = Duration.ofSeconds(15);
    private static final Duration AT_MOST_EVERY = Duration.ofDays(1);

    /** The part of {@link Operations} that this class needs; tests replace it. */
    public interface Requests {

        Optional<OperationView> current();

        PendingWork pendingWork();

        void refuseRegardlessOfGates(OperationRequest request) throws RequestRefused;

        List<GateView> closedGates(OperationRequest request);

        OperationView submit(
                OperationRequest request, String requestedBy, Duration patience, Optional<IdempotencyKey> key)
                throws RequestRefused;
    }

    /** A diagnosis that has persisted since it was first seen. */
    private record Standing(String id, Deadline due) {}

    private final Set<String> allowed;
    private final Duration persistsFor;
    private final BooleanSupplier healthy;
    private final Supplier<DiagnosisReport> diagnosis;
    private final Requests requests;
    private final AtomicFile lastTime;
    private final Time time;
    private final Loop loop;

    // Used only by the loop's thread.
    private Optional<Standing> standing = Optional.empty();
    private String told = "";

    /**
     * Does nothing before {@link #start}.
     *
     * @param allowed the IDs of the allowed diagnoses; if there are none, nothing is ever recovered
     * @param persistsFor how long every look must show a diagnosis before the member is recovered
     * @param healthy whether this node's member was healthy when it was last seen; then nothing is diagnosed
     * @param diagnosis makes a new diagnosis at each call
     */
    public AutoRecovery(
            Set<String> allowed,
            Duration persistsFor,
            BooleanSupplier healthy,
            Supplier<DiagnosisReport> diagnosis,
            Requests requests,
            AtomicFile lastTime,
            Time time) {
        this.allowed = Set.copyOf(allowed);
        this.persistsFor = persistsFor;
        this.healthy = healthy;
        this.diagnosis = diagnosis;
        this.requests = requests;
        this.lastTime = lastTime;
        this.time = time;
        this.loop = new Loop("auto-recovery", this::round, time);
    }

    public void start() {
        if (!allowed.isEmpty()) {
            log.info(
                    "a member with the diagnosis {} is recovered automatically if that persists for {} s",
                    String.join(" or ", allowed.stream().sorted().toList()),
                    persistsFor.toSeconds());
            loop.start();
        }
    }

    private Duration round() {
        look();
        return LOOK_EVERY.compareTo(persistsFor) < 0 ? LOOK_EVERY : persistsFor.dividedBy(4);
    }

    /** Looks once, on the loop's thread. */
    void look() {
        Optional<Standing> before = standing;
        // A diagnosis persists only if every look shows it, so a look that fails ends it.
        standing = Optional.empty();
        // An operator who keeps the member down may be working on its data.
        if (healthy.getAsBoolean()
                || requests.current().isPresent()
                || requests.pendingWork() instanceof PendingWork.StoppedOnPurpose) {
            return;
        }
        Optional<String> found = diagnosis.get().findings().stream()
                .findFirst()
                .filter(cause -> cause.recovery() == RecoveryAdvice.MENDS && allowed.contains(cause.id()))
                .map(FindingView::id);
        if (found.isEmpty()) {
            return;
        }
        if (before.map(Standing::id).equals(found)) {
            standing = before;
            if (before.get().due().passed()) {
                recover(found.get());
            }
        } else {
            standing = Optional.of(new Standing(found.get(), time.after(persistsFor)));
            log.warn(
                    "diagnosis {}; if it persists for {} s, this member is recovered automatically",
                    found.get(),
                    persistsFor.toSeconds());
        }
    }

    private void recover(String id) {
        String notRecovered = "diagnosis " + id + " persists, but the member is not recovered";
        Optional<String> tooSoon = tooSoon();
        if (tooSoon.isPresent()) {
            tell(notRecovered + ": " + tooSoon.get() + "; by hand: etcd-agentctl recover");
            return;
        }
        OperationRequest request = OperationRequest.of(OperationKind.RECOVER)
                .withReason("automatic: diagnosis " + id + " has persisted for " + persistsFor.toSeconds() + " s");
        try {
            requests.refuseRegardlessOfGates(request);
            List<GateView> closed = requests.closedGates(request);
            if (!closed.isEmpty()) {
                tell(notRecovered + ": blocked by " + Gate.summary(closed));
                return;
            }
            // Saved before it begins: one recovery too few is better than one too many.
            lastTime.write(time.now() + "\n");
            String operation = requests.submit(
                            request, "etcd-agent (ETCD_AGENT_AUTO_RECOVER)", Duration.ZERO, Optional.empty())
                    .id();
            log.warn("recovering this member automatically, operation {}: diagnosis {}", operation, id);
            standing = Optional.empty();
        } catch (IOException failure) {
            tell(notRecovered + ", because that could not be recorded: " + failure.getMessage());
            standing = Optional.empty();
        } catch (RequestRefused refused) {
            tell(notRecovered + ": " + refused.words());
        }
    }

    /**
     * Why it is too soon for another recovery; empty if it is not. A clock that was set back, or a file that cannot be
     * understood, counts as too soon.
     */
    private Optional<String> tooSoon() {
        try {
            Optional<String> text = lastTime.read();
            if (text.isEmpty()) {
                return Optional.empty();
            }
            Instant last = Instant.parse(text.get().strip());
            boolean longAgo = !last.isAfter(time.now().minus(AT_MOST_EVERY));
            return longAgo
                    ? Optional.empty()
                    : Optional.of("the last automatic recovery began at " + last + ", and one a day is allowed");
        } catch (IOException | DateTimeException unreadable) {
            return Optional.of(lastTime.path() + " has no valid time of the last recovery; delete it to allow another");
        }
    }

    private void tell(String words) {
        if (!words.equals(told)) {
            told = words;
            log.warn("{}", words);
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
