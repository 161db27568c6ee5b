/**
 * Diagnoses why the local member is down or unhealthy. {@code Diagnostics} collects the evidence, and {@code Diagnosis}
 * matches it against the known failures in {@code FailureCatalog}.
 */
@NullMarked
package io.etcdagent.daemon.decision.diagnosis;

import org.jspecify.annotations.NullMarked;
