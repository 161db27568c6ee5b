/** Takes a copy of a cluster's data and proves it, for the daemon's backups and the client's snapshots alike. */
@NullMarked
package io.etcdagent.datadir.snapshot;

import org.jspecify.annotations.NullMarked;
