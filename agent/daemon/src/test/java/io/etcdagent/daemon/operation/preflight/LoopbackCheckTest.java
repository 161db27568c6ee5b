package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.EtcdCommand;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class LoopbackCheckTest {

    private static final Path READ = Path.of("/etc/default/etcd");
    private static final Path UNREAD = Path.of("/etc/etcd/etcd.conf");

    @Test
    void check_defaultUrls_namesTheFilesThatAreReadAndThoseThatAreNot() {
        String message = check(Map.of()).orElseThrow().message();

        assertTrue(message.endsWith("come from " + READ + ", and not from " + UNREAD + "."), message);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "http://127.0.0.1:2379 | true",
                "http://[::1]:2379,http://localhost:2379 | true",
                "http://0.0.0.0:2379 | false",
                "http://[::]:2379 | false",
                "http://127.0.0.1:2379,http://10.0.0.1:2379 | false"
            })
    void check_listenUrls_warnsOnlyIfAllAreLoopback(String urls, boolean warns) {
        assertEquals(warns, check(Map.of("listen-client-urls", urls)).isPresent());
    }

    private static Optional<CheckView> check(Map<String, String> settings) {
        NextStart next = new NextStart(
                "etcd.service",
                new EtcdCommand(List.of("/usr/bin/etcd"), "in a test", Map.of(), false),
                EtcdSettings.of(settings, "in " + READ, Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                new NextStart.Sources(
                        List.of(Path.of("/lib/systemd/system/etcd.service")),
                        List.of(READ),
                        Optional.empty(),
                        Optional.empty(),
                        Optional.empty()),
                Optional.empty(),
                false,
                List.of(),
                List.of(),
                Optional.empty());
        return LoopbackCheck.check(next, Set.of(READ, UNREAD)::contains);
    }
}
