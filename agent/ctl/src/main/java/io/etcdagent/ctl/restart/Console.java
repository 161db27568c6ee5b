package io.etcdagent.ctl.restart;

import java.time.Duration;

/** The caller's terminal, signals and clock. */
public interface Console {

    void showProgress(String message);

    /** Returns whether a signal has arrived, after which no member may be stopped and no host rebooted. */
    boolean isInterrupted();

    /** Sleeps, but not beyond a signal. */
    void sleep(Duration duration) throws InterruptedException;

    /** Returns the monotonic time since an arbitrary origin. */
    Duration elapsed();
}
