package io.etcdagent.daemon.etcd.settings;

import java.nio.file.Path;

/** Lets tests of other packages open {@code last-run.json} as the agent does. */
public final class StoredLastRun {

    private StoredLastRun() {}

    public static LastRun load(Path stateDirectory) {
        return LastRun.load(stateDirectory).orElseThrow();
    }
}
