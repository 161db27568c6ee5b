package io.etcdagent.daemon;

/** Runs the agent on a {@link ChildProcessPlatform}. The entry point for tests and the quickstart. */
public final class ChildProcessMain {

    private ChildProcessMain() {}

    public static void main(String[] arguments) throws InterruptedException {
        Main.runAndExit(arguments, new ChildProcessPlatform(System.getenv()));
    }
}
