package io.etcdagent.daemon.etcd.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PeerUrlChangeTest {

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # listed URL         | configured URLs                           | changed | possible alias
            http://10.0.0.1:2380 | http://10.0.0.1:2380/                     | false   | false
            http://10.0.0.1:2380 | http://10.0.0.9:2380,http://10.0.0.1:2380 | false   | false
            http://10.0.0.1:2380 | ''                                        | false   | false
            http://10.0.0.1:2380 | http://10.0.0.9:2380                      | true    | false
            http://10.0.0.1:2380 | https://10.0.0.1:2380                     | true    | false
            http://old:2380      | http://new:2380                           | true    | false
            http://host1:2380    | http://10.0.0.1:2380                      | true    | true
            http://host1:2380    | http://10.0.0.1:12380                     | true    | false
            """)
    void find_comparesListedAndConfiguredUrls(URI listed, String configured, boolean changed, boolean possibleAlias) {
        Member member = new Member(new MemberId(1), "m1", List.of(listed), List.of(), false);
        EtcdSettings settings =
                EtcdSettings.of(Map.of("initial-advertise-peer-urls", configured), "in a test", Path.of("/"));

        Optional<PeerUrlChange> change = PeerUrlChange.find(member, settings);

        assertEquals(changed, change.isPresent());
        assertEquals(possibleAlias, change.map(PeerUrlChange::isPossibleAlias).orElse(false));
    }
}
