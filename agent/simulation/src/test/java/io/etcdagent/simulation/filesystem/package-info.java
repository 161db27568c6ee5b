/**
 * An in-memory {@code java.nio} file system that simulates full disks and the loss of unsynced changes in a power
 * failure. The agent's storage code runs on it unchanged.
 *
 * <p>The agent uses {@code Files} and {@code FileChannel}, which report each operation to a {@link
 * MemoryFileSystem.Listener}. Simulated components and invariants use {@link Inode} and {@link Volume} directly.
 * There are no links and no permissions.
 */
@NullMarked
package io.etcdagent.simulation.filesystem;

import org.jspecify.annotations.NullMarked;
