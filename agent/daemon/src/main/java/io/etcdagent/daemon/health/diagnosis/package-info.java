/**
 * Diagnoses why the local member is down or unhealthy. {@code EvidenceCollector} collects the evidence,
 * {@code FailureMatcher} matches it against the known failures in {@code FailureCatalog}, and {@code Assessor} derives
 * the assessment from both.
 */
@NullMarked
package io.etcdagent.daemon.health.diagnosis;

import org.jspecify.annotations.NullMarked;
