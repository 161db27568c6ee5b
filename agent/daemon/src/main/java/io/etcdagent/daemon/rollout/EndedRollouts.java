package io.etcdagent.daemon.rollout;

import io.etcdagent.daemon.host.files.AtomicFile;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the IDs of the rollouts that have ended. The IDs are stored outside etcd, because restoring a snapshot can
 * make an ended rollout appear active again. Not thread-safe.
 */
final class EndedRollouts {

    private static final Logger log = LoggerFactory.getLogger(EndedRollouts.class);
    private static final int MAX_IDS = 100;

    private final AtomicFile file;
    private final List<String> ids = new ArrayList<>();

    /** Loads the IDs from the file, which has one per line. */
    EndedRollouts(AtomicFile file) {
        this.file = file;
        try {
            file.read().ifPresent(content -> ids.addAll(content.lines().toList()));
        } catch (IOException e) {
            log.warn("Cannot read the IDs of ended rollouts: {}", e.toString());
        }
    }

    boolean contains(String id) {
        return ids.contains(id);
    }

    void add(String id) {
        if (contains(id)) {
            return;
        }
        ids.add(id);
        ids.subList(0, Math.max(0, ids.size() - MAX_IDS)).clear();
        try {
            file.write(String.join("\n", ids));
        } catch (IOException e) {
            log.warn("Cannot record that rollout {} has ended: {}", id, e.toString());
        }
    }
}
