package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.recover.StagingEtcd;
import java.util.Optional;

/** Provides the {@link StagingEtcd} for tests that never create a member. */
public final class FakeStagingEtcd {

    /** An instance that fails its check and cannot be started. */
    public static final StagingEtcd UNAVAILABLE = new StagingEtcd(
            () -> {
                throw new UnitException("this test has no unit");
            },
            Optional.empty(),
            new TrustingLauncher());

    private FakeStagingEtcd() {}
}
