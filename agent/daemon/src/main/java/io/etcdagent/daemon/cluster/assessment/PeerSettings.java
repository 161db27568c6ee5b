package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.etcd.settings.SourcedValue;
import java.net.URI;
import java.util.List;
import java.util.Optional;

/**
 * The address at which etcd will expect its peers to connect after its next start.
 *
 * @param advertisedUrls etcd's {@code --initial-advertise-peer-urls}; never empty
 * @param listening whether {@code --listen-peer-urls} covers one of these URLs
 * @param runningUrls the URLs with which the running etcd was started, or empty if it is down or they are unknown
 */
public record PeerSettings(SourcedValue<List<URI>> advertisedUrls, boolean listening, Optional<List<URI>> runningUrls) {

    /** Returns whether the running etcd is known to have been started with these URLs. */
    public boolean isApplied() {
        return runningUrls.equals(Optional.of(advertisedUrls.value()));
    }

    /** Returns whether the running etcd is known to have been started with other URLs. */
    public boolean isPending() {
        return runningUrls.isPresent() && !isApplied();
    }
}
