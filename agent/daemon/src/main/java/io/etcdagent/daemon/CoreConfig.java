package io.etcdagent.daemon;

import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigTracker;
import io.etcdagent.daemon.decision.assessment.ConfiguredMember;
import io.etcdagent.daemon.etcd.coordination.Keys;
import io.etcdagent.daemon.observation.cluster.ClusterProbe.BootstrapPeers;
import io.etcdagent.daemon.operation.rollout.MaintenanceWindow;
import java.net.URI;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * The configuration of {@link AgentCore}.
 *
 * @param endpointSource returns the current client URL of the local member
 * @param memberSource returns the local member according to etcd's current configuration, without an ID, or empty if
 *     the configuration could not be read
 * @param gateTimeout how long a rollout waits for a failed gate to pass
 * @param defragmentWindow when members may be defragmented automatically, or empty if that is disabled
 */
public record CoreConfig(
        Keys keys,
        Supplier<URI> endpointSource,
        Supplier<Optional<ConfiguredMember>> memberSource,
        BootstrapPeers bootstrapPeers,
        Duration healthInterval,
        Duration verifyTimeout,
        Duration hookTimeout,
        Duration gateTimeout,
        Optional<MaintenanceWindow> defragmentWindow) {

    /** The timeout of one call to the cluster, including failover to other members. */
    static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    static CoreConfig from(ConfigTracker tracker, Duration gateTimeout) {
        AgentConfig config = tracker.current();
        return new CoreConfig(
                config.keys(),
                () -> tracker.current().endpoint(),
                () -> tracker.current()
                        .member()
                        .map(member -> new ConfiguredMember(
                                member.settings().name().value(), member.peerUrls(), Optional.empty())),
                bootstrapPeers(config),
                config.healthInterval(),
                config.verifyTimeout(),
                config.hookTimeout(),
                gateTimeout,
                config.defragmentWindow());
    }

    static BootstrapPeers bootstrapPeers(AgentConfig config) {
        return config.member()
                .map(member -> new BootstrapPeers(
                        member.settings().name().value(),
                        member.peerUrls(),
                        member.initialPeerUrls(),
                        member.guessPeerClientUrls(config.endpoint())))
                .orElse(BootstrapPeers.NONE);
    }

    URI endpoint() {
        return endpointSource.get();
    }

    Optional<ConfiguredMember> member() {
        return memberSource.get();
    }

    /** Returns the age at which a health observation is considered stale. */
    Duration maxObservationAge() {
        return healthInterval.multipliedBy(3);
    }
}
