/**
 * Diagnoses why the local member is down or unhealthy. {@code EvidenceCollector} collects the evidence, and {@code FailureMatcher}
 * matches it against the known failures in {@code FailureCatalog}.
 */
@NullMarked
package io.etcdagent.daemon.decision.diagnosis;

import org.jspecify.annotations.NullMarked;
