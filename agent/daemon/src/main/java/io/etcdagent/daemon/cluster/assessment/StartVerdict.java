package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.protocol.Step;
import java.util.List;

/**
 * Whether etcd may be started on this host.
 *
 * @param safe false only if the start is proven harmful. A safe start may still fail
 * @param partial whether a part of the preflight was skipped
 * @param evidence the proof of harm or, for a safe start, what was and was not checked, in sentences
 * @param nextSteps how to make the start safe; empty if it is, or if the next step is up to the planner
 */
public record StartVerdict(boolean safe, boolean partial, String evidence, List<Step> nextSteps) {}
