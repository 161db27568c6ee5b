package io.etcdagent.ctl;

/** A removable shutdown hook that runs when the process is interrupted with Ctrl-C. */
final class InterruptHook {

    private final Thread thread;

    InterruptHook(Runnable action) {
        thread = new Thread(action, "interrupt-hook");
        Runtime.getRuntime().addShutdownHook(thread);
    }

    void remove() {
        try {
            Runtime.getRuntime().removeShutdownHook(thread);
        } catch (IllegalStateException ignored) {
            // The JVM is already shutting down and will run the hook.
        }
    }
}
