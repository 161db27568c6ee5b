package io.etcdagent.testkit;

import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Runs etcdctl against one endpoint. */
public record Etcdctl(URI endpoint) {

    private static final Pattern REVISION = Pattern.compile("\"revision\":(\\d+)");
    private static final Pattern MEMBER_ADDED = Pattern.compile("Member +([0-9a-f]+) added");

    /**
     * Runs a command and returns its output.
     *
     * @throws IllegalStateException if the command fails; the message includes the output
     */
    public String run(String... arguments) {
        List<String> command = new ArrayList<>(List.of(
                "env",
                // etcdctl 3.3 needs this variable, and 3.6 warns about it.
                EtcdBinaries.minorVersion() < 4 ? "ETCDCTL_API=3" : "--unset=ETCDCTL_API",
                EtcdBinaries.etcdctl().toString(),
                "--endpoints=" + endpoint,
                "--dial-timeout=30s",
                "--command-timeout=60s"));
        command.addAll(List.of(arguments));
        return Commands.run(command);
    }

    /** Returns the current revision of the store. */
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

    /** Returns the concatenated values under a prefix. */
    public String values(String prefix) {
        return run("get", prefix, "--prefix", "--print-value-only");
    }

    public List<String> leases() {
        // Skip the "found N leases" line.
        return run("lease", "list").lines().skip(1).toList();
    }

    /**
     * Adds a learner and returns its ID. Retries, because etcd refuses until all members have been connected for five
     * seconds.
     */
    public String addLearner(String name, String peerUrl, Duration timeout) {
        String output = Await.until(
                "etcd accepts the learner",
                timeout,
                () -> run("member", "add", name, "--learner", "--peer-urls=" + peerUrl),
                result -> !result.isEmpty());
        Matcher id = MEMBER_ADDED.matcher(output);
        if (!id.find()) {
            throw new IllegalStateException("no member ID in " + output);
        }
        return id.group(1);
    }

    /** Removes a member. Retries, because etcd refuses until the other members have been connected for 5 s. */
    public void removeMember(String id, Duration timeout) {
        Await.until(
                "etcd accepts the removal",
                timeout,
                () -> run("member", "remove", id).contains("removed"));
    }
}
