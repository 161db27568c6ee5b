package io.etcdagent.daemon.decision.assessment;

import java.nio.file.Path;
import java.util.Optional;

/**
 * Data on this host from which a cluster can be rebuilt.
 *
 * @param backup the backup file, or empty for the member's own database
 */
public record RebuildSource(Optional<Path> backup, long revision) {}
