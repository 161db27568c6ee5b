package io.etcdagent.ctl.core;

/** A removable shutdown hook that runs when the process is interrupted with Ctrl-C. */
public final class InterruptHook {

    private final Thread thread;

    public InterruptHook(Runnable action) {
        thread = new Thread(action, "interrupt-hook");
        Runtime.getRuntime().addShutdownHook(thread);
    }

    public void remove() {
        try {
            Runtime.getRuntime().removeShutdownHook(thread);
        } catch (IllegalStateException ignored) {
            // The JVM is already shutting down and will run the hook.
        }
    }
}
