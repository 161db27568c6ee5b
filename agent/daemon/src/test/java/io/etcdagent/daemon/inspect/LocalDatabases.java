package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.cluster.assessment.KnownDamage;
import io.etcdagent.daemon.etcd.model.SpaceUsage;
import io.etcdagent.daemon.inspect.DataReader.LocalDatabase;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.testkit.EtcdProcess;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/** Creates a {@link LocalDatabase} that has no quota and needs no steps. */
final class LocalDatabases implements DataReader.SpaceAdvisor {

    private LocalDatabases() {}

    static LocalDatabase of(EtcdProcess member) {
        return of(MemberFiles.databaseFile(member.dataDirectory()));
    }

    static LocalDatabase of(Path file) {
        // That state directory does not exist, so no reader inherits the damage that another has found.
        KnownDamage damage = new KnownDamage(file.resolveSibling("state"), () -> Optional.of(file), Optional::empty);
        return new LocalDatabase(() -> Optional.of(file), damage, new LocalDatabases());
    }

    @Override
    public OptionalLong quotaBytes() {
        return OptionalLong.empty();
    }

    @Override
    public Optional<Duration> timeSince(long revision) {
        return Optional.empty();
    }

    @Override
    public List<NextStep> spaceSteps(SpaceUsage usage) {
        return List.of();
    }
}
