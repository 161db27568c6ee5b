package io.etcdagent.daemon.assessment;

import java.nio.file.Path;
import java.util.Optional;

/**
 * Data on this host from which a cluster can be rebuilt.
 *
 * @param backup a backup or a database that was moved aside, or empty for the member's own database
 */
public record RebuildSource(Optional<Path> backup, long revision) {}
