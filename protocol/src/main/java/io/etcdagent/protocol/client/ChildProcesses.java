package io.etcdagent.protocol.client;

import java.util.List;

/** Prepares child processes that act for the user, such as ssh, which also forwards the locale to the other host. */
public final class ChildProcesses {

    /**
     * The system property with the caller's {@code LC_ALL}, which is empty if that was not set. The launchers of
     * etcd-agentctl replace the variable, because only a locale can make Java encode file names as UTF-8.
     */
    private static final String CALLER_LC_ALL = "io.etcdagent.callerLcAll";

    private ChildProcesses() {}

    /** Returns a builder with the environment that the caller has given this program. */
    public static ProcessBuilder withCallerEnvironment(List<String> command) {
        ProcessBuilder builder = new ProcessBuilder(command);
        String locale = System.getProperty(CALLER_LC_ALL);
        if (locale == null) {
            return builder;
        }
        if (locale.isEmpty()) {
            builder.environment().remove("LC_ALL");
        } else {
            builder.environment().put("LC_ALL", locale);
        }
        return builder;
    }
}
