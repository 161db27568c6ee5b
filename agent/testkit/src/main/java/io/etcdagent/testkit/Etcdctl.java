package io.etcdagent.testkit;

import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Runs etcd's own client, as an operator without agents does. */
public record Etcdctl(URI endpoint) {

    private static final Pattern REVISION = Pattern.compile("\"revision\":(\\d+)");
    private static final Pattern MEMBER_ADDED = Pattern.compile("Member +([0-9a-f]+) added");

    /** Returns the output of the command. If it fails, an {@link IllegalStateException} contains the output. */
    public String run(String... arguments) {
        List<String> command = new ArrayList<>(List.of(
                "env",
                "ETCDCTL_API=3",
                EtcdBinaries.etcdctl().toString(),
                "--endpoints=" + endpoint,
                "--dial-timeout=30s",
                "--command-timeout=60s"));
        command.addAll(List.of(arguments));
        return Commands.run(command);
    }

    /** The revision of the store. Every write increases it, whichever client makes it. */
    public long revision() {
        String output = run("get", "any", "--consistency=l", "--write-out=json");
        Matcher revision = REVISION.matcher(output);
        if (!revision.find()) {
            throw new IllegalStateException("no revision in " + output);
        }
        return Long.parseLong(revision.group(1));
    }

    public List<String> keys(String prefix) {
        return run("get", prefix, "--prefix", "--keys-only")
                .lines()
                .filter(line -> !line.isBlank())
                .toList();
    }

    /** All values under a prefix, one after the other. */
    public String values(String prefix) {
        return run("get", prefix, "--prefix", "--print-value-only");
    }

    public List<String> leases() {
        // The first line is their number.
        return run("lease", "list").lines().skip(1).toList();
    }

    /**
     * Adds a learner. Tries again while etcd refuses, which it does until all members have been connected for five
     * seconds.
     *
     * @return its id
     */
    public String addLearner(String name, String peerUrl, Duration timeout) {
        String output = Await.until(
                "etcd accepts the learner",
                timeout,
                () -> run("member", "add", name, "--learner", "--peer-urls=" + peerUrl),
                result -> !result.isEmpty());
        Matcher id = MEMBER_ADDED.matcher(output);
        if (!id.find()) {
            throw new IllegalStateException("no id in " + output);
        }
        return id.group(1);
    }

    /**
     * Removes a member. Tries again while etcd refuses, which it does until the others have been connected for five
     * seconds.
     */
    public void removeMember(String id, Duration timeout) {
        Await.until(
                "etcd accepts the removal",
                timeout,
                () -> run("member", "remove", id).contains("removed"));
    }
}
