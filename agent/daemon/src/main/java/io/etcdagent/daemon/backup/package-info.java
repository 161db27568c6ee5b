/**
 * Backups of the cluster. In each interval one agent makes one, from its own member, and verifies it. {@link Backups}
 * decides whose turn it is, {@link BackupFiles} keeps the files, and {@link BackupHooks} has them copied elsewhere.
 */
@NullMarked
package io.etcdagent.daemon.backup;

import org.jspecify.annotations.NullMarked;
