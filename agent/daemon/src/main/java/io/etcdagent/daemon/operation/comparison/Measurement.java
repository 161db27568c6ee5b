package io.etcdagent.daemon.operation.comparison;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.operation.preflight.MemberSetup;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What works on the local member at one time. What is null or missing is unknown, and is not compared.
 *
 * @param version that of the local etcd
 * @param members empty unless the member list is known
 * @param alarms the alarms that block writes
 * @param hasV2Data whether the v2 API has keys or users. Without any, nobody misses it
 * @param setup what the running etcd was started with
 * @param nextStart how its next start would differ
 */
@Json
public record Measurement(
        @Nullable String clusterId,
        @Nullable String version,
        List<Peer> members,
        @Nullable List<ActiveAlarm> alarms,
        List<Probe> probes,
        boolean hasV2Data,
        @Nullable MemberSetup setup,
        @Nullable Outlook nextStart) {
    public static final Measurement UNKNOWN =
            new Measurement(null, null, List.of(), null, List.of(), false, null, null);

    /**
     * An entry of the member list.
     *
     * @param version null if the member has not responded
     */
    @Json
    public record Peer(
            String id,
            String name,
            boolean local,
            boolean learner,
            @Nullable String version) {}

    /** An alarm, with the name of the member that has raised it. */
    @Json
    public record ActiveAlarm(String kind, String member) {}

    /**
     * How etcd's next start would differ from the running process.
     *
     * @param program what the unit executes, which may be a wrapper
     * @param reloadNeeded whether systemd has not loaded the unit's files
     * @param changedSettings by flag name
     * @param blockers the findings of the preflight that would refuse a restart
     */
    @Json
    public record Outlook(
            String unit, String program, boolean reloadNeeded, List<String> changedSettings, List<Blocker> blockers) {}

    /**
     * A finding of the preflight.
     *
     * @param kind the name of its kind, so that a file stays readable when a kind is removed
     */
    @Json
    public record Blocker(String kind, String message) {}

    List<Probe> probes(Probe.Kind kind) {
        return probes.stream().filter(probe -> probe.kind() == kind).toList();
    }

    Optional<Probe> probe(Probe.Kind kind) {
        return probes(kind).stream().findFirst();
    }

    boolean works(Probe.Kind kind) {
        return probes(kind).stream().anyMatch(Probe::works);
    }

    boolean hasBlocker(String kind) {
        return nextStart != null
                && nextStart.blockers().stream()
                        .anyMatch(blocker -> blocker.kind().equals(kind));
    }

    Optional<EtcdVersion> localVersion() {
        return Optional.ofNullable(version).flatMap(EtcdVersion::parse);
    }

    /** Returns the oldest version among the members that have responded. etcd's cluster version follows it. */
    Optional<EtcdVersion> oldestVersion() {
        return members.stream()
                .flatMap(member -> Stream.ofNullable(member.version()))
                .flatMap(text -> EtcdVersion.parse(text).stream())
                .min(Comparator.naturalOrder());
    }
}
