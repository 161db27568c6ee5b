package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.function.Supplier;

/** The log of one etcd invocation, in the JSON format of etcd 3.5. Only the lines that the agent reads are written. */
final class ProcessLog {

    private static final DateTimeFormatter TIMESTAMP = DateTimeFormatter.ofPattern(
                    "uuuu-MM-dd'T'HH:mm:ss.SSSSSS'Z'", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

    private final Supplier<Instant> clock;
    private final List<String> lines = new ArrayList<>();

    ProcessLog(Supplier<Instant> clock) {
        this.clock = clock;
    }

    List<String> lines() {
        return Collections.unmodifiableList(lines);
    }

    void info(String message) {
        lines.add(format("info", message));
    }

    void raftStarted(EtcdData data) {
        info("newRaft " + data.memberId() + " [peers: [], term: " + data.term() + ", commit: " + data.lastIndex()
                + ", applied: 0, lastindex: " + data.lastIndex() + ", lastterm: " + data.lastTerm() + "]");
    }

    void membershipChanged(Membership before, Membership after) {
        int growth = after.members().size() - before.members().size();
        if (growth != 0) {
            info(growth > 0 ? "added member" : "removed member");
        }
    }

    void exited(EtcdExit exit) {
        switch (exit.cause()) {
            case REMOVED -> {
                lines.add(format("warn", "server error", "error", exit.message()));
                lines.add(format("warn", "data-dir used by this member must be removed"));
            }
            case LOG_BEHIND, NO_VOTERS -> {
                lines.add(format("panic", exit.message()));
                lines.add("panic: " + exit.message());
            }
            case VERSION_TOO_OLD -> lines.add(format("fatal", exit.message()));
            default -> {
                lines.add(format("warn", "failed to start etcd", "error", exit.message()));
                lines.add(format("fatal", "discovery failed", "error", exit.message()));
            }
        }
    }

    /** Returns the warning that etcd repeats for as long as it waits for a quorum after its start. */
    String publishFailed() {
        return format(
                "warn",
                "failed to publish local member to cluster through raft",
                "error",
                "etcdserver: request timed out");
    }

    /** Returns the warning that etcd repeats for as long as a process of another cluster has a peer's URL. */
    String clusterIdMismatch(EtcdData local, MemberId peer, ClusterId remoteCluster) {
        return format(
                "warn",
                "request sent was ignored by remote peer due to cluster ID mismatch",
                "remote-peer-id",
                peer.hex(),
                "remote-peer-cluster-id",
                remoteCluster.hex(),
                "local-member-id",
                local.memberId().hex(),
                "local-member-cluster-id",
                local.clusterId().hex(),
                "error",
                "cluster ID mismatch");
    }

    /** Returns the warning that etcd repeats for as long as a member of another cluster dials it. */
    String foreignRequest(EtcdData local, EtcdData remote) {
        return format(
                "warn",
                "request cluster ID mismatch",
                "local-member-id",
                local.memberId().hex(),
                "local-member-cluster-id",
                local.clusterId().hex(),
                "remote-peer-server-name",
                remote.memberId().hex(),
                "remote-peer-cluster-id",
                remote.clusterId().hex());
    }

    /** Formats a line. The fields are alternating names and values. */
    private String format(String level, String message, String... fields) {
        StringBuilder line = new StringBuilder("{\"level\":\"" + level + "\",\"ts\":\"" + TIMESTAMP.format(clock.get())
                + "\",\"msg\":\"" + message + '"');
        for (int i = 0; i < fields.length; i += 2) {
            line.append(",\"")
                    .append(fields[i])
                    .append("\":\"")
                    .append(fields[i + 1].replace("\"", "\\\""))
                    .append('"');
        }
        return line.append('}').toString();
    }
}
