/**
 * The commands that create, list and verify backups, and that save a snapshot to a file. Restoring one is in {@code
 * ctl.operate}.
 */
@NullMarked
package io.etcdagent.ctl.backup;

import org.jspecify.annotations.NullMarked;
