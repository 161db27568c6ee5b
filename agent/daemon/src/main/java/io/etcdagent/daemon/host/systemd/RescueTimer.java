package io.etcdagent.daemon.host.systemd;

/**
 * A dead man's switch that starts etcd a few minutes after it was last armed. It runs independently of the agent, so
 * etcd is restarted even if the agent dies after stopping it.
 */
public interface RescueTimer {

    /** Arms the timer, or resets it if it is already armed. */
    void arm() throws UnitException;

    /**
     * Verifies that the timer is armed.
     *
     * @throws UnitException if it is not armed, or its state cannot be read
     */
    void requireArmed() throws UnitException;

    /** Disarms the timer. Does nothing if it is not armed. */
    void disarm() throws UnitException;

    /** Returns a one-sentence description for operators. */
    String description();
}
