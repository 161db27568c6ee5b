package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.recover.ReplacementServices;
import java.nio.file.Path;

/** What the operations of a restore or a rebuild need in addition to {@code OperationServices}. */
public record RestoreServices(
        ReplacementServices replacement, RebuildSources sources, RestoredData restoredData, Uploads uploads) {

    /** Creates the services. Must be called before the listeners open, while every uploaded file is still a leftover. */
    public static RestoreServices create(
            HostContext host, ReplacementServices replacement, Path backupDirectory, EtcdTool tool) {
        Uploads uploads = new Uploads(host.stateDirectory(), host.time());
        uploads.deleteAll();
        RebuildSources sources = new RebuildSources(host.settings().current(), backupDirectory, tool);
        return new RestoreServices(
                replacement, sources, new RestoredData(sources, host.stateDirectory(), tool), uploads);
    }
}
