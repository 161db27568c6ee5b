package io.etcdagent.simulation.host;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.protocol.GuardRequest;
import io.etcdagent.protocol.GuardRequest.Job;
import io.etcdagent.protocol.GuardResponse;
import io.etcdagent.protocol.GuardResponse.Decision;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/** One systemd job for etcd, and the run of etcd-agent-guard that delays it. */
public final class SimulatedGuard {

    /** The {@code GUARD_TIMEOUT} setting. */
    static final Duration TIMEOUT = Duration.ofMinutes(5);

    /** The only way to get a record of the kind {@code REBOOT_LOCK}. */
    public static final GuardRequest REBOOT_REQUEST = new GuardRequest(Job.REBOOT, false);

    private static final Duration RETRY_DELAY = Duration.ofSeconds(1);

    public enum State {
        WAITING,
        PROCEEDED,
        CANCELED
    }

    private final Scheduler scheduler;
    private final SimulatedHost host;
    private final Job job;
    private final SimulatedTime process;
    private final Consumer<State> listener;

    private State state = State.WAITING;

    /** The delay between the guard's approval and the stop, during which systemd stops other units. */
    private Duration stopDelay = Duration.ZERO;

    private SimulatedGuard(Scheduler scheduler, SimulatedHost host, Job job, Consumer<State> listener) {
        this.listener = listener;
        this.scheduler = scheduler;
        this.host = host;
        this.job = job;
        process = scheduler.newProcess("guard on " + host.name());
    }

    /** Queues the job on a host whose agent is running, and returns without waiting. */
    public static SimulatedGuard submit(Scheduler scheduler, SimulatedHost host, Job job) {
        return submit(scheduler, host, job, state -> {});
    }

    /** Queues the job. The listener is called when the guard has decided, before the job stops etcd. */
    public static SimulatedGuard submit(Scheduler scheduler, SimulatedHost host, Job job, Consumer<State> listener) {
        SimulatedGuard guard = new SimulatedGuard(scheduler, host, job, listener);
        scheduler.record("systemctl " + job.wireName() + " on " + host.name());
        host.unit().setJobWaiting(true);
        guard.process.start("wait", guard::awaitPermission);
        return guard;
    }

    /** Sends one request, and returns {@code WAIT} if the agent does not respond. */
    public static Decision ask(SimulatedHost host, GuardRequest request) {
        try {
            Optional<GuardResponse> response = host.call(api -> api.guard().decide(request, "root"));
            return response.map(GuardResponse::decision).orElse(Decision.WAIT);
        } catch (ApiException e) {
            throw new IllegalStateException(e);
        }
    }

    public State state() {
        return state;
    }

    public void delayStop(Duration delay) {
        stopDelay = delay;
    }

    /** Blocks until the job has proceeded or was canceled. */
    public State awaitEnd() {
        scheduler.waitUntil(() -> state != State.WAITING, TIMEOUT.multipliedBy(5), "await job on", host.name());
        return state;
    }

    /** Kills the guard. Its {@code ExecStopPost=} then cancels a restart. */
    public void kill() {
        if (state == State.WAITING && job != Job.REBOOT) {
            abandon();
            scheduler.yieldToOthers("yield");
        }
    }

    /** Runs {@code systemctl cancel} for a job that is still waiting. Does not yield. */
    public void abandon() {
        if (state == State.WAITING) {
            cancel();
            process.kill();
        }
    }

    private void awaitPermission() {
        long deadline = scheduler.deadlineAfter(TIMEOUT);
        while (host.unit().activeState() == ActiveState.ACTIVE) {
            boolean lastAttempt = job != Job.REBOOT && scheduler.nanos() >= deadline;
            Decision decision = ask(host, new GuardRequest(job, lastAttempt));
            if (decision == Decision.PROCEED || (decision == Decision.WAIT && lastAttempt)) {
                break;
            }
            if (decision == Decision.REFUSE) {
                listener.accept(State.CANCELED);
                cancel();
                return;
            }
            scheduler.sleep(RETRY_DELAY, "retry delay");
        }
        scheduler.sleep(stopDelay, "stop other units");
        proceed();
    }

    private void cancel() {
        scheduler.record("the job on " + host.name() + " is canceled");
        state = State.CANCELED;
        host.unit().setJobWaiting(false);
    }

    private void proceed() {
        listener.accept(State.PROCEEDED);
        state = State.PROCEEDED;
        if (job == Job.REBOOT) {
            host.reboot();
            return;
        }
        host.unit().stopManually();
        host.unit().startManually();
        host.unit().setJobWaiting(false);
    }
}
