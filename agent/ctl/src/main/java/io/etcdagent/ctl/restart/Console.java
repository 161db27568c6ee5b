package io.etcdagent.ctl.restart;

import io.etcdagent.protocol.GateView;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** The caller's terminal, signals and clock. */
public interface Console {

    void showProgress(String message);

    /** Shows the failed gates of each host that stands in the way of the whole task. */
    void showRefusal(Map<Agent, List<GateView>> failedGates);

    /** Returns whether a signal has arrived, after which no member may be stopped and no host rebooted. */
    boolean isInterrupted();

    /** Sleeps, but not beyond a signal. */
    void sleep(Duration duration) throws InterruptedException;

    /** Returns the monotonic time since an arbitrary origin. */
    Duration elapsed();
}
