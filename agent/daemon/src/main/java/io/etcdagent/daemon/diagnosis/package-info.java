/**
 * Why the local member is down or unhealthy. {@code FailureCatalog} contains every known failure: what etcd logs,
 * what else must hold, what it means and what to do. {@code Diagnostics} gathers the evidence, and {@code Diagnosis}
 * compares it with the catalogue.
 */
@NullMarked
package io.etcdagent.daemon.diagnosis;

import org.jspecify.annotations.NullMarked;
