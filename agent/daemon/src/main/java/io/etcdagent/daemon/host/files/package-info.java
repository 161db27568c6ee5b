/**
 * Manages local files: the agent's crash-safe state files, and etcd's data directory, which is moved aside before a
 * member is replaced. The checks of mounts and permissions also belong here.
 */
@NullMarked
package io.etcdagent.daemon.host.files;

import org.jspecify.annotations.NullMarked;
