package io.etcdagent.ctl.restart;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.NodeHealth;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The caller's terminal, shell, signals and clock. */
public interface Console {

    void showProgress(String message);

    /** Shows the failed gates of each host that stands in the way of the whole task. */
    void showRefusal(Map<Agent, List<GateView>> failedGates);

    /** Returns whether a signal has arrived, after which no member may be stopped and no host rebooted. */
    boolean isInterrupted();

    /** Sleeps, but not beyond a signal. */
    void sleep(Duration duration) throws InterruptedException;

    /** Runs the action in the background at this interval, until the returned action is run. */
    Runnable repeat(Duration interval, Runnable action);

    /** Runs one of the caller's {@link Hooks} for a member to its end, and returns its exit status. */
    int runHook(String line, NodeHealth node) throws IOException, InterruptedException;

    /** Returns the name of the caller's machine, if that is known. */
    Optional<String> hostName();

    /** Returns the monotonic time since an arbitrary origin. */
    Duration elapsed();
}
