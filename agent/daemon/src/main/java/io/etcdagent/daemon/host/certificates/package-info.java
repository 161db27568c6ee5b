/**
 * Reloads certificates and keys when their files are renewed, and extracts the names from a certificate. The parsing of
 * PEM files belongs in {@code protocol.tls}.
 */
@NullMarked
package io.etcdagent.daemon.host.certificates;

import org.jspecify.annotations.NullMarked;
