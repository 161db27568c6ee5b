package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import java.util.List;
import java.util.Optional;

/** The agent of one host. Every call has a timeout, and throws {@link CommandException} if it gets no result. */
public interface Agent {

    /** Returns the member and the host, as of the beginning of the command. */
    NodeHealth node();

    /** Runs a health check. */
    HealthReport health() throws CommandException;

    /** Returns the restart lock and the disruption record, or empty if the agent cannot read them. */
    Optional<LockView> lock() throws CommandException;

    /** Returns the recent operations, latest first. */
    List<OperationView> operations() throws CommandException;

    /** Runs an operation at most once, and returns its final state. A signal cancels it if that is still possible. */
    OperationView run(OperationRequest request) throws CommandException, InterruptedException;

    /** Like {@link #run}, for a member that is down. Waits for the agent, which the command may have restarted. */
    OperationView runPatiently(OperationRequest request) throws CommandException, InterruptedException;

    /** Shows the agent that this process lives, even after an agent restart, until the returned action is run. */
    Runnable connectAsOwner(String requestId);

    /** Records a rollout that this process is going to run, or checks that it could. */
    RolloutView startRollout(RolloutRequest request) throws CommandException;

    /** Reports on that rollout. Fails with {@link ExitCode#REFUSED} if another has taken its place. Thread-safe. */
    RolloutView report(RolloutReport report) throws CommandException;

    /** Creates and verifies a backup on this host before the upgrade to that version, and returns its name. */
    String backUp(String version) throws CommandException, InterruptedException;

    /** Shows the result of an operation, with its steps as they work on the caller's machine. */
    void showResult(OperationView operation);

    /** Shows a failure that no operation has reported, likewise. */
    void showFailure(Notice notice);
}
