/**
 * Scheduled and on-demand backups, in which one agent backs up its local member and verifies the result.
 * {@link Backups} elects that agent, {@link BackupFiles} manages the files, and {@link BackupHooks} runs the hooks that
 * copy them to other storage.
 */
@NullMarked
package io.etcdagent.daemon.backup;

import org.jspecify.annotations.NullMarked;
