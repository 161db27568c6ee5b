package io.etcdagent.daemon.config;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery.DiscoveryResult;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.testing.FakeTime;
import java.net.URI;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ConfigTrackerTest {

    private static final URI OLD_ENDPOINT = URI.create("http://10.0.0.1:2379");
    private static final URI NEW_ENDPOINT = URI.create("http://10.0.0.9:2379");
    private static final long PID = 42;

    private final Map<String, String> environment = new HashMap<>();
    private DiscoveryResult discoveryResult = running(OLD_ENDPOINT);
    private long nanos;
    private ConfigTracker tracker;

    @BeforeEach
    void setUp() {
        tracker = new ConfigTracker(load().config().orElseThrow(), this::load, new FakeTime(() -> nanos));
        tracker.update(PID, true, false);
    }

    private ConfigReport load() {
        return ConfigReport.of(SettingValues.of(environment), unit -> discoveryResult);
    }

    private static DiscoveryResult running(URI endpoint) {
        return DiscoveryFixture.runningMember(endpoint.toString(), Optional.empty(), Optional.empty());
    }

    private static DiscoveryResult stopped(URI endpoint, ConfigProblem... problems) {
        return new DiscoveryResult(running(endpoint).member(), Optional.empty(), false, List.of(problems));
    }

    private URI update(long pid, boolean onDemand) {
        tracker.update(pid, false, onDemand);
        return tracker.current().endpoint();
    }

    @Test
    void update_configFileEdited_followsOnlyNewProcess() {
        discoveryResult = running(NEW_ENDPOINT);

        assertEquals(OLD_ENDPOINT, update(PID, true));
        assertEquals(NEW_ENDPOINT, update(PID + 1, false));
        assertFalse(tracker.hasMemberChanged());
        tracker.adoptTls(List.of(NEW_ENDPOINT), Optional::empty);
        assertEquals(tracker.initial().tls(), tracker.tlsInUse());
    }

    @Test
    void update_etcdStopped_followsSettingsOnDemandOrAfterInterval() {
        discoveryResult = stopped(OLD_ENDPOINT);
        update(0, false);

        discoveryResult = stopped(NEW_ENDPOINT);
        assertEquals(OLD_ENDPOINT, update(0, false));
        assertEquals(NEW_ENDPOINT, update(0, true));

        discoveryResult = stopped(OLD_ENDPOINT);
        nanos += ConfigTracker.DISCOVERY_INTERVAL.toNanos();
        assertEquals(OLD_ENDPOINT, update(0, false));
    }

    @Test
    void update_settingsUnreadable_keepsEndpoint() {
        discoveryResult = stopped(NEW_ENDPOINT, ConfigProblem.blocking("Cannot read a file"));
        assertEquals(OLD_ENDPOINT, update(0, true));

        discoveryResult = DiscoveryResult.unknown(List.of());
        assertEquals(OLD_ENDPOINT, update(0, true));
    }

    @Test
    void update_explicitEndpoint_isKept() {
        environment.put("ETCD_AGENT_ENDPOINT", OLD_ENDPOINT.toString());
        discoveryResult = running(NEW_ENDPOINT);

        assertEquals(OLD_ENDPOINT, update(PID + 1, true));
    }

    @Test
    void adoptTls_turnedOnAndOff_keepsFilesUntilNoMemberNeedsThem() {
        URI secure = URI.create("https://10.0.0.1:2379");
        discoveryResult = DiscoveryFixture.runningMember(secure.toString(), Optional.of("/ca.pem"), Optional.empty());
        update(PID + 1, false);
        assertTrue(tracker.tlsInUse().isEmpty());

        tracker.adoptTls(List.of(OLD_ENDPOINT), Optional::empty);
        assertEquals("/ca.pem", tracker.tlsInUse().orElseThrow().ca().toString());

        discoveryResult = running(OLD_ENDPOINT);
        update(PID + 2, false);
        tracker.adoptTls(List.of(OLD_ENDPOINT, secure), Optional::empty);
        assertTrue(tracker.tlsInUse().isPresent());

        tracker.adoptTls(List.of(OLD_ENDPOINT, NEW_ENDPOINT), Optional::empty);
        assertTrue(tracker.tlsInUse().isEmpty());
    }

    @Test
    void adoptTls_nextStartHasFiles_takesThemOnlyForPeerWithTls() {
        Optional<TlsFiles> next = Optional.of(new TlsFiles(Path.of("/ca.pem"), Optional.empty(), Optional.empty()));

        tracker.adoptTls(List.of(OLD_ENDPOINT), () -> next);
        assertTrue(tracker.tlsInUse().isEmpty());

        tracker.adoptTls(List.of(OLD_ENDPOINT, URI.create("https://10.0.0.2:2379")), () -> next);
        assertEquals(next, tracker.tlsInUse());
    }
}
