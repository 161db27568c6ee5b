package io.etcdagent.daemon.config;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery.DiscoveryResult;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the discovered part of the configuration up to date, so that the agent detects a changed etcd endpoint.
 *
 * <p>Discovery calls systemctl, so it is repeated only for a new etcd process and while etcd does not respond. It is
 * never repeated for a process whose settings have already been read, because changes to the config file take effect
 * only at the next start. Thread-safe.
 */
public final class ConfigTracker {

    private static final Logger log = LoggerFactory.getLogger(ConfigTracker.class);

    static final Duration DISCOVERY_INTERVAL = Duration.ofSeconds(10);

    private static final long NO_CHECK_YET = -1;

    private final AgentConfig initial;
    private final Supplier<ConfigReport> loader;
    private final Time time;

    private volatile AgentConfig current;
    private volatile Optional<TlsFiles> tlsInUse;

    // Guarded by this.
    private long lastPid = NO_CHECK_YET;
    private boolean readFromProcess;
    private Deadline nextDiscovery;
    private Deadline nextTlsLookup;

    /**
     * Creates a tracker.
     *
     * @param loader repeats the discovery and applies the agent's explicit settings, which take precedence
     */
    public ConfigTracker(AgentConfig initial, Supplier<ConfigReport> loader, Time time) {
        this.initial = initial;
        this.loader = loader;
        this.time = time;
        this.current = initial;
        this.tlsInUse = initial.tls();
        this.nextDiscovery = time.after(Duration.ZERO);
        this.nextTlsLookup = nextDiscovery;
    }

    /** Returns the configuration with which the agent has started. */
    public AgentConfig initial() {
        return initial;
    }

    /** Returns the latest configuration. Does not block. */
    public AgentConfig current() {
        return current;
    }

    /**
     * Repeats the discovery if etcd's settings may have changed.
     *
     * @param pid the main process of the unit, or 0 if there is none
     * @param responding whether the member responded to the last health check
     * @param onDemand whether a caller is waiting for the result
     */
    public synchronized void update(long pid, boolean responding, boolean onDemand) {
        boolean retry = !readFromProcess && (pid == 0 || !responding) && (onDemand || nextDiscovery.isExpired());
        if (pid == lastPid && !retry) {
            return;
        }
        ConfigReport report = loader.get();
        lastPid = pid;
        readFromProcess = pid != 0 && report.discoveryResult().running() && isReliable(report.discoveryResult());
        nextDiscovery = time.after(DISCOVERY_INTERVAL);
        if (report.config().isEmpty() || !isReliable(report.discoveryResult())) {
            return;
        }
        AgentConfig latest = report.config().get();
        if (!latest.endpoint().equals(current.endpoint())) {
            log.info("The endpoint of the local member changed from {} to {}", current.endpoint(), latest.endpoint());
        }
        current = latest;
    }

    /** Returns whether the result is reliable. While it is not, the agent keeps the settings that it has. */
    private static boolean isReliable(DiscoveryResult result) {
        return result.member().filter(member -> member.settings().isCertain()).isPresent()
                && (result.running() || result.problems().stream().noneMatch(ConfigProblem::blocking));
    }

    /** Returns the TLS files with which the agent connects to etcd. Does not block. */
    public Optional<TlsFiles> tlsInUse() {
        return tlsInUse;
    }

    /**
     * Switches to the TLS files of the latest configuration. While a rollout turns TLS on or off, a member without it has
     * peers with it, and takes the files of its next start or of its previous one.
     *
     * @param clientUrls those of all members
     * @param ofNextStart may call systemctl
     */
    public synchronized void adoptTls(List<URI> clientUrls, Supplier<Optional<TlsFiles>> ofNextStart) {
        Optional<TlsFiles> files = current.tls();
        if (files.isEmpty() && clientUrls.stream().anyMatch(url -> "https".equals(url.getScheme()))) {
            if (!nextTlsLookup.isExpired()) {
                return;
            }
            nextTlsLookup = time.after(DISCOVERY_INTERVAL);
            files = ofNextStart.get().or(() -> tlsInUse);
        }
        if (!files.equals(tlsInUse)) {
            log.info("etcd is now configured with different TLS files");
            tlsInUse = files;
        }
    }

    /**
     * Returns whether the identity, the directories or the peer TLS files of the member differ from those at startup.
     */
    public boolean hasMemberChanged() {
        return !current.member()
                .map(ConfigTracker::memberSettings)
                .equals(initial.member().map(ConfigTracker::memberSettings));
    }

    private static List<Object> memberSettings(LocalMember member) {
        EtcdSettings settings = member.settings();
        Optional<String> token = settings.get("initial-cluster-token").map(SourcedValue::value);
        return List.of(
                settings.name().value(),
                member.peerUrls(),
                token,
                settings.dataDirectory().value(),
                settings.dataDirectory().certain(),
                member.walDirectory(),
                member.peerClientFiles());
    }
}
