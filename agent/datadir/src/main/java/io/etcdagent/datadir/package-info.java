/** Read-only, offline access to the files in etcd's data directory. */
@NullMarked
package io.etcdagent.datadir;

import org.jspecify.annotations.NullMarked;
