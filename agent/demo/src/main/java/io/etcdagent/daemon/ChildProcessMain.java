package io.etcdagent.daemon;

/** Runs the agent on a {@link ChildProcessPlatform}. Tests and the quickstart use this entry point. */
public final class ChildProcessMain {

    private ChildProcessMain() {}

    public static void main(String[] arguments) throws InterruptedException {
        Main.runAndExit(arguments, new ChildProcessPlatform(System.getenv()));
    }
}
