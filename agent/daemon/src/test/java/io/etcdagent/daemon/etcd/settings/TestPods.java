package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.host.systemd.UnitException;
import java.nio.file.Path;

/** Lets the tests of other packages read a manifest outside /etc/kubernetes. */
public final class TestPods {

    private TestPods() {}

    /** Reads the next start of a pod that is not running. */
    public static NextStart readNextStart(Path manifest, Path stateDirectory) throws UnitException {
        return new PodDiscovery(manifest, stateDirectory, stateDirectory.resolve("proc")).readNextStart();
    }
}
