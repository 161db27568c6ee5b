/**
 * Read-only, offline access to the files in etcd's data directory. This package has the directory's layout and the
 * helpers for reading it; the formats of the database and the write-ahead log belong in subpackages.
 */
@NullMarked
package io.etcdagent.datadir;

import org.jspecify.annotations.NullMarked;
