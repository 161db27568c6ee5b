package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class PreflightFindingTest {

    private final EtcdSettings settings =
            EtcdSettings.of(Map.of("name", "m1", "data-dir", "/data", "key-file", "/data.key"), "", Path.of("/"));
    private final PreflightFinding finding =
            new PreflightFinding(PreflightFinding.Kind.SETTINGS_REJECTED, "ETCD_DATA_DIR is /data.", List.of());

    @Test
    void findConcerned_settingOnlyInMessage_isIgnored() {
        assertEquals(List.of(), finding.findConcerned(settings));
    }

    @Test
    void findConcerned_settings_returnsThoseThatAreSet() {
        assertEquals(
                List.of("name"), finding.concerning(List.of("name", "wal-dir")).findConcerned(settings));
    }

    @Test
    void findConcerned_file_returnsSettingThatLeadsToIt() {
        assertEquals(List.of("key-file"), findByFile("/data.key"));
        assertEquals(List.of("data-dir"), findByFile("/data/member/snap/db"));
    }

    private List<String> findByFile(String file) {
        return finding.concerningFiles(List.of(Path.of(file))).findConcerned(settings);
    }
}
