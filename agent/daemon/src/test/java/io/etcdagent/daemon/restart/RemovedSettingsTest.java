package io.etcdagent.daemon.restart;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.protocol.GateView;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class RemovedSettingsTest {

    /** An empty remedy means that the setting is accepted. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            3.5.16 | variable | logger=capnslog                                      | Remove
            3.5.16 | variable | logger=zap                                           |
            3.5.16 | variable | debug=true                                           | ETCD_LOG_LEVEL
            3.5.16 | flag     | experimental-backend-bbolt-freelist-type=map         | ETCD_BACKEND_BBOLT_FREELIST_TYPE) after
            3.6.17 | variable | enable-v2=true                                       | v3 API
            3.6.17 | variable | enable-v2=false                                      |
            3.6.17 | flag     | enable-v2=false                                      | Remove
            3.6.17 | variable | proxy=off                                            |
            3.6.17 | variable | proxy-read-timeout=5000                              |
            3.6.17 | variable | v2-deprecation=not-yet                               | Remove
            3.6.17 | flag     | experimental-initial-corrupt-check=true              |
            3.7.4  | variable | experimental-initial-corrupt-check=True              | InitialCorruptCheck=true
            3.7.4  | variable | experimental-initial-corrupt-check=false             |
            3.7.4  | variable | experimental-txn-mode-write-with-shared-buffer=false | TxnModeWriteWithSharedBuffer=false
            3.7.4  | variable | experimental-txn-mode-write-with-shared-buffer=true  |
            3.7.4  | variable | experimental-watch-progress-notify-interval=5s       | (ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL)
            3.7.4  | variable | experimental-snapshot-catch-up-entries=10            | with snapshot-catchup-entries
            3.7.4  | variable | experimental-corrupt-check-time=                     |
            3.7.4  | flag     | experimental-corrupt-check-time=                     | Remove
            3.7.4  | flag     | discovery=https://discovery.example                  | Remove
            3.7.4  | flag     | discovery-srv=example.org                            |
            """)
    void check_reportsOnlyRemovedSettings(String target, String form, String setting, @Nullable String expectedRemedy) {
        String[] parts = setting.split("=", 2);
        EtcdSettings settings = EtcdSettings.of(Map.of(parts[0], parts[1]), "in the unit", Path.of("/"));

        List<GateView> failures = RemovedSettings.check(
                settings, name -> form.equals("flag"), EtcdVersion.parse(target).orElseThrow());

        assertEquals(expectedRemedy == null ? 0 : 1, failures.size(), failures.toString());
        if (expectedRemedy != null) {
            assertTrue(String.valueOf(failures.get(0).remedy()).contains(expectedRemedy), failures.toString());
        }
    }
}
