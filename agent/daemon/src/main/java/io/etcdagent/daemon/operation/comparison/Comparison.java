package io.etcdagent.daemon.operation.comparison;

import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.operation.comparison.Loss.Kind;
import io.etcdagent.daemon.operation.comparison.Measurement.ActiveAlarm;
import io.etcdagent.daemon.operation.comparison.Measurement.Outlook;
import io.etcdagent.daemon.operation.comparison.Probe.Outcome;
import io.etcdagent.daemon.operation.preflight.MemberSetup;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.protocol.FileSize;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The one list of what an operation must not lose, and must achieve. A change that the operator has asked for is no loss,
 * and neither is a problem that the member had before. Performs no I/O.
 *
 * @param name the member's name, for the messages
 * @param stoppedServices the services that depend on etcd, ran before, and no longer do
 */
record Comparison(String name, Goal goal, Measurement before, Measurement after, List<String> stoppedServices) {
    /** Outlasts an election, and the restart of the next member of a cluster that cannot spare one. */
    private static final Duration WRITE_GRACE_PERIOD = Duration.ofSeconds(30);

    private static final Duration CONNECT_GRACE_PERIOD = Duration.ofSeconds(5);

    /**
     * What the operator has asked for.
     *
     * @param clusterId the cluster that must answer, if it is not the one from before
     * @param version the version that must run
     * @param preflightOverridden whether the operator has seen the preflight's findings, and has gone on
     */
    record Goal(
            Aim aim, @Nullable String clusterId, @Nullable String version, boolean preflightOverridden) {}

    /** Returns the losses, with the greatest harm first. */
    List<Loss> losses() {
        return Stream.of(
                        otherCluster(),
                        writes(),
                        newAlarms(),
                        roles(),
                        urls(Probe.Kind.ADVERTISED_URL),
                        urls(Probe.Kind.LISTEN_URL),
                        urls(Probe.Kind.METRICS_URL),
                        remoteClients(),
                        largeRequests(),
                        lost(Probe.Kind.WATCH, Kind.API, "no longer serves a client that watches", WRITE_GRACE_PERIOD),
                        lostApi(Probe.Kind.JSON_GATEWAY, "the JSON gateway, which Patroni needs"),
                        remoteHttp(),
                        metrics(),
                        v2Api(),
                        minorVersion(),
                        targetVersion(),
                        unappliedSettings(),
                        changedSettings(),
                        nextStart(),
                        services())
                .flatMap(losses -> losses)
                .distinct()
                .toList();
    }

    /** Returns how the setup that runs differs from the one before, which is the likely cause of a loss. */
    List<MemberSetup.Change> changes() {
        return before.setup() == null || after.setup() == null
                ? List.of()
                : before.setup().findChanges(after.setup());
    }

    // What must not be lost

    private Stream<Loss> otherCluster() {
        String expected = goal.aim().createsMember() ? goal.clusterId() : before.clusterId();
        return expected == null || after.clusterId() == null || expected.equals(after.clusterId())
                ? Stream.empty()
                : loss(Kind.CLUSTER_ID, name + " is in cluster " + after.clusterId() + ", not " + expected + ".");
    }

    private Stream<Loss> writes() {
        return after.probe(Probe.Kind.WRITE).stream()
                .filter(write -> !write.works() && isWriteExpected(write))
                .map(write -> new Loss(
                        Kind.WRITES,
                        name + " accepts no writes: " + write.error() + ".",
                        gracePeriod(write, WRITE_GRACE_PERIOD)));
    }

    /** A member that was down, or is new, had no write to compare with. Only an older cause excuses it. */
    private boolean isWriteExpected(Probe failed) {
        Outcome earlier = before.probe(Probe.Kind.WRITE).map(Probe::outcome).orElse(Outcome.NO_ANSWER);
        if (earlier != Outcome.NO_ANSWER) {
            return earlier == Outcome.WORKS;
        }
        boolean hasOldAlarm = alarms(after).size() > findNewAlarms().size();
        return failed.outcome() != Outcome.DENIED && !hasOldAlarm;
    }

    private Stream<Loss> newAlarms() {
        return findNewAlarms().stream()
                .map(alarm -> new Loss(Kind.ALARM, Alarm.describeRaised(alarm.member(), alarm.kind())));
    }

    /** An alarm stops the writes of all members, so one more of the same kind loses nothing. */
    private List<ActiveAlarm> findNewAlarms() {
        if (before.alarms() == null && goal.aim() != Aim.REPLACE) {
            // Nobody could read the alarms without a quorum.
            return List.of();
        }
        List<String> oldKinds = alarms(before).stream().map(ActiveAlarm::kind).toList();
        return alarms(after).stream()
                .filter(alarm -> !oldKinds.contains(alarm.kind()))
                .toList();
    }

    private static List<ActiveAlarm> alarms(Measurement measurement) {
        return Objects.requireNonNullElse(measurement.alarms(), List.of());
    }

    /** The start gates have compared which members there are. A replacement promotes its own member on purpose. */
    private Stream<Loss> roles() {
        return after.members().stream()
                .filter(member -> !(member.local() && goal.aim().createsMember()))
                .filter(member -> before.members().stream()
                        .anyMatch(earlier -> earlier.id().equals(member.id()) && earlier.learner() != member.learner()))
                .map(member -> new Loss(
                        Kind.ROLES,
                        member.name()
                                + (member.learner()
                                        ? " is a learner, and was a voter"
                                        : " is a voter, and was a learner")
                                + ", which changes the quorum."));
    }

    /**
     * Only the URLs that are configured now are tried, because the operator has asked for those. A new one must answer
     * if no other does: it may take the place of one that this host could never reach, as behind NAT.
     */
    private Stream<Loss> urls(Probe.Kind kind) {
        List<String> worked = before.probes(kind).stream()
                .filter(Probe::works)
                .map(Probe::url)
                .toList();
        boolean lostAll = !worked.isEmpty() && !after.works(kind);
        return after.probes(kind).stream()
                .filter(probe -> !probe.works() && (lostAll || worked.contains(probe.url())))
                .map(probe -> new Loss(
                        kind == Probe.Kind.METRICS_URL ? Kind.API : Kind.CLIENT_URL,
                        name + " does not answer at "
                                + (kind == Probe.Kind.METRICS_URL ? probe.url() : "one of its client URLs") + ": "
                                + probe.error() + ".",
                        gracePeriod(probe, CONNECT_GRACE_PERIOD)));
    }

    /** etcd's default URL works, but only for this host. It is what remains if the settings are no longer read. */
    private Stream<Loss> remoteClients() {
        List<Probe> advertised = after.probes(Probe.Kind.ADVERTISED_URL);
        boolean lost =
                before.probes(Probe.Kind.ADVERTISED_URL).stream().anyMatch(url -> url.works() && !isLoopback(url))
                        && !advertised.isEmpty()
                        && advertised.stream().allMatch(Comparison::isLoopback);
        return lost
                ? loss(
                        Kind.CLIENT_URL,
                        name + " advertises only " + advertised.get(0).url() + ", which other hosts cannot use.")
                : Stream.empty();
    }

    private static boolean isLoopback(Probe probe) {
        return EtcdSettings.parseUrl(probe.url())
                .filter(url -> EtcdSettings.isLoopbackOrWildcard(List.of(url)))
                .isPresent();
    }

    private Stream<Loss> largeRequests() {
        String size = FileSize.format(MemberMeter.LARGE_REQUEST_BYTES);
        return lost(Probe.Kind.LARGE_REQUEST, Kind.WRITES, "refuses a transaction of " + size, WRITE_GRACE_PERIOD);
    }

    /** Says nothing if a client URL is lost, which explains it. */
    private Stream<Loss> remoteHttp() {
        return after.probe(Probe.Kind.REMOTE_HTTP).stream()
                .filter(probe -> urls(Probe.Kind.ADVERTISED_URL).findAny().isEmpty())
                .flatMap(probe -> lostApi(probe.kind(), "HTTP clients such as Patroni at " + probe.url()));
    }

    /** Another metrics URL is no loss, but none at all is. */
    private Stream<Loss> metrics() {
        boolean measured = !after.probes(Probe.Kind.LISTEN_URL).isEmpty();
        return measured
                        && before.works(Probe.Kind.METRICS_URL)
                        && after.probes(Probe.Kind.METRICS_URL).isEmpty()
                ? loss(Kind.API, name + " no longer has a metrics URL, which monitoring may use.")
                : Stream.empty();
    }

    /** Overriding the preflight's finding about the v2 keys is the documented way to turn their API off. */
    private Stream<Loss> v2Api() {
        boolean asked = goal.preflightOverridden() && before.hasBlocker(PreflightFinding.Kind.V2_API_OFF.name());
        return before.hasV2Data() && !asked ? lostApi(Probe.Kind.V2_API, "the v2 API, which has keys") : Stream.empty();
    }

    private Stream<Loss> lostApi(Probe.Kind request, String api) {
        return lost(request, Kind.API, "no longer serves " + api, CONNECT_GRACE_PERIOD);
    }

    /** Returns a loss if the request worked before, and no longer does. */
    private Stream<Loss> lost(Probe.Kind request, Kind kind, String predicate, Duration withoutAnswer) {
        return after.probe(request).stream()
                .filter(probe -> !probe.works() && before.works(request))
                .map(probe -> new Loss(
                        kind, name + " " + predicate + ": " + probe.error() + ".", gracePeriod(probe, withoutAnswer)));
    }

    /** An older minor version is no loss: it is the way back, and etcd runs it only if the cluster allows that. */
    private Stream<Loss> minorVersion() {
        EtcdVersion earlier = before.localVersion().orElse(null);
        EtcdVersion current = after.localVersion().orElse(null);
        int voters = (int)
                after.members().stream().filter(member -> !member.learner()).count();
        // A cluster that cannot spare a voter has no upgrade, and gets a new version only by a restart.
        boolean asked = goal.aim() == Aim.UPGRADE || goal.aim().createsMember() || !MemberList.canSpareOneOf(voters);
        if (earlier == null || current == null || asked || !earlier.isOlderThan(current.withoutPatch())) {
            return Stream.empty();
        }
        return loss(
                Kind.MINOR_VERSION,
                name + " has gone from etcd " + earlier + " to " + current
                        + ", without the checks and the backup of an upgrade.");
    }

    private Stream<Loss> services() {
        return stoppedServices.isEmpty()
                ? Stream.empty()
                : loss(
                        Kind.SERVICES,
                        String.join(", ", stoppedServices) + " ran on " + name + " before, but no longer "
                                + (stoppedServices.size() == 1 ? "does." : "do."));
    }

    // What must be achieved

    private Stream<Loss> targetVersion() {
        if (goal.version() == null || after.localVersion().equals(EtcdVersion.parse(goal.version()))) {
            return Stream.empty();
        }
        return Stream.of(after.localVersion()
                .map(version -> new Loss(
                        Kind.TARGET_VERSION,
                        name + " is healthy, but runs etcd " + version + ", not " + goal.version() + "."))
                .orElseGet(() -> new Loss(
                        Kind.TARGET_VERSION,
                        name + " was started, but does not report its version.",
                        CONNECT_GRACE_PERIOD)));
    }

    /** A difference that has survived the restart is one in how the agent reads the unit, since systemd has just applied it. */
    private Stream<Loss> unappliedSettings() {
        Outlook outlook = after.nextStart();
        if (!goal.aim().appliesChanges() || outlook == null) {
            return Stream.empty();
        }
        if (outlook.reloadNeeded()) {
            return loss(
                    Kind.RELOAD_NEEDED, name + " runs without the change to its unit, which systemd has not loaded.");
        }
        List<String> known = before.nextStart() == null
                ? outlook.changedSettings()
                : before.nextStart().changedSettings();
        List<String> names = outlook.changedSettings().stream()
                .filter(setting -> !known.contains(setting))
                .toList();
        return names.isEmpty()
                ? Stream.empty()
                : loss(
                        Kind.SETTINGS_NOT_APPLIED,
                        name + " does not run with the settings on disk, which have changed since its start: "
                                + String.join(", ", names) + ".");
    }

    private Stream<Loss> changedSettings() {
        boolean changed = goal.aim() == Aim.DEFRAGMENT
                && before.setup() != null
                && after.setup() != null
                && !before.setup().hasSameSettings(after.setup());
        return changed
                ? loss(Kind.SETTINGS_CHANGED, name + " was defragmented, but now runs with other settings.")
                : Stream.empty();
    }

    /** The gates could not judge what was changed after the stop, so the preflight does that now. */
    private Stream<Loss> nextStart() {
        if (before.nextStart() == null
                || after.nextStart() == null
                || after.nextStart().reloadNeeded()) {
            return Stream.empty();
        }
        return after.nextStart().blockers().stream()
                .filter(blocker -> !before.hasBlocker(blocker.kind()))
                .map(blocker -> new Loss(
                        Kind.NEXT_START,
                        name + " runs, but with a problem that it did not have before. " + blocker.message(),
                        CONNECT_GRACE_PERIOD));
    }

    private static Stream<Loss> loss(Kind kind, String message) {
        return Stream.of(new Loss(kind, message));
    }

    private static Duration gracePeriod(Probe probe, Duration withoutAnswer) {
        return probe.outcome() == Outcome.NO_ANSWER ? withoutAnswer : Duration.ZERO;
    }
}
