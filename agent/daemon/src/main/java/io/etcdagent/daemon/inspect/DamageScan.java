package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.cluster.ClusterServices;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.files.FileErrors;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Looks for damage before a procedure makes etcd read every page. A file that cannot be read proves nothing. */
public record DamageScan(HostContext host, ClusterServices cluster) implements Runnable {

    private static final Logger log = LoggerFactory.getLogger(DamageScan.class);

    @Override
    public void run() {
        MemberStatus status = cluster.latestView().localStatus().orElse(null);
        if (status == null || cluster.damage().find().isPresent()) {
            return;
        }
        try {
            EtcdConnection member = host.connections().get(host.settings().endpoint());
            HeldSnapshot.findDamage(
                            member, host.databaseFile(), HeldSnapshot.timeoutFor(status.dbSize()), host.time()::nanos)
                    .ifPresent(cluster.damage()::add);
        } catch (EtcdException | IOException e) {
            log.info("Cannot check the database for damage: {}", FileErrors.describe(e));
        }
    }
}
