package io.etcdagent.daemon.restore;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.datadir.backend.KeyChanges.Kind;
import io.etcdagent.protocol.RestorePreview.PrefixChanges;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;

class ChangesByPrefixTest {

    private final ChangesByPrefix changes = new ChangesByPrefix("/etcd-agent/");

    private void add(String key, Kind kind) {
        changes.add(key.getBytes(StandardCharsets.UTF_8), kind);
    }

    @Test
    void toRows_groupsByTwoLevelsAndNamesSingleKey() {
        add("/registry/pods/a/1", Kind.VANISHES);
        add("/registry/pods/b/2", Kind.COMES_BACK);
        add("/registry/pods/b/3", Kind.COMES_BACK);
        add("app/a", Kind.CHANGES);
        add("app/b", Kind.CHANGES);
        add("/service/main/config", Kind.CHANGES);
        add("/etcd-agent/agents/1", Kind.VANISHES);

        assertEquals(
                List.of(
                        new PrefixChanges("/registry/pods/", 1, 2, 0),
                        new PrefixChanges("app/", 0, 0, 2),
                        new PrefixChanges("/service/main/config", 0, 0, 1)),
                changes.toRows());
    }

    @Test
    void toRows_manyLongPrefixes_fitsScreenAndCountsAll() {
        for (int number = 0; number < 5000; number++) {
            add(number + "x".repeat(200), Kind.VANISHES);
        }

        List<PrefixChanges> rows = changes.toRows();

        assertEquals(5, rows.size());
        assertEquals(new PrefixChanges(null, 4996, 0, 0), rows.get(4));
        assertEquals(50, Objects.requireNonNull(rows.get(0).prefix()).length());
    }
}
