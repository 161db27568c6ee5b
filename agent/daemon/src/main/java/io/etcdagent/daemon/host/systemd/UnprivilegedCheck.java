package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.ServiceDefinition;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Reruns the current command as the user of the etcd unit. The checks read state files, etcd's data and its config
 * file, and execute the etcd binary. etcd's user may be able to modify all of these files, so the checks must not run
 * as root.
 */
public final class UnprivilegedCheck {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final Duration LOOKUP_TIMEOUT = Duration.ofSeconds(10);
    private static final String ROOT_UID = "0";

    private UnprivilegedCheck() {}

    /**
     * Runs the check in a child process. Its output is untrusted, because etcd's user can trace that process.
     *
     * @param environment the environment of this process. Only the agent's settings, {@code PATH} and
     *     {@code COLUMNS} are passed on
     * @param files the environment files that the child needs even if only root can read them
     * @return empty if the unit runs as root, in which case nothing was run
     * @throws IOException if the user is unknown, or the child cannot be started or times out
     */
    public static Optional<Command.Result> run(
            ServiceDefinition service, Map<String, String> environment, List<Path> files) throws IOException {
        if (service.runsAsRoot() || lookUp("--user", service.user()).equals(ROOT_UID)) {
            return Optional.empty();
        }
        // A command's locale is C, in which a JVM cannot open a file whose name is not ASCII.
        List<String> argv = new ArrayList<>(List.of("env", "LC_ALL=C.UTF-8"));
        // Without a new session, the child could inject input into root's terminal (TIOCSTI).
        argv.addAll(List.of("setsid", "--wait", "setpriv", "--no-new-privs"));
        argv.addAll(credentialOptions(service));
        argv.add("--");
        argv.addAll(currentCommandLine());
        Map<String, String> childEnvironment = new HashMap<>(environment);
        childEnvironment
                .keySet()
                .removeIf(name -> !name.startsWith("ETCD_AGENT_") && !name.equals("PATH") && !name.equals("COLUMNS"));
        files.forEach(file -> childEnvironment.putAll(EnvironmentFile.export(file)));
        return Optional.of(new Command(argv, TIMEOUT, Optional.of(childEnvironment), Optional.of(Path.of("/"))).run());
    }

    /** Returns the setpriv(1) options that select the user and groups that the unit runs as. */
    private static List<String> credentialOptions(ServiceDefinition service) throws IOException {
        String defaultGroup = lookUp("--group", service.user());
        String group = service.group().isEmpty() ? defaultGroup : service.group();
        List<String> groups = new ArrayList<>(List.of(group));
        Stream.of(lookUp("--groups", service.user()).split(" ", -1))
                .filter(gid -> !gid.equals(defaultGroup))
                .forEach(groups::add);
        groups.addAll(service.supplementaryGroups());
        return List.of("--reuid=" + service.user(), "--regid=" + group, "--groups=" + String.join(",", groups));
    }

    private static String lookUp(String option, String user) throws IOException {
        Command.Result result = new Command(List.of("id", option, "--", user), LOOKUP_TIMEOUT).run();
        if (!result.succeeded()) {
            throw new IOException(result.stderr().strip());
        }
        return result.stdout().strip();
    }

    /** Returns the command line of this process, whether it is the native binary or a JVM. */
    private static List<String> currentCommandLine() throws IOException {
        // Each argument is terminated by NUL.
        List<String> argv = new ArrayList<>(
                List.of(Files.readString(Path.of("/proc/self/cmdline")).split("\0", -1)));
        argv.remove(argv.size() - 1);
        argv.set(0, Files.readSymbolicLink(Path.of("/proc/self/exe")).toString());
        return argv;
    }
}
