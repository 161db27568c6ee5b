package io.etcdagent.daemon.decision.diagnosis;

import io.etcdagent.daemon.decision.assessment.Assessment.Intent;
import io.etcdagent.daemon.decision.assessment.RebuildSource;
import io.etcdagent.daemon.decision.assessment.UniqueWrites;
import io.etcdagent.daemon.decision.preflight.PreflightReport;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import java.util.List;
import java.util.Optional;

/**
 * What the agent's other components contribute to a diagnosis. See {@link Assessment} for their meaning.
 *
 * @param preflight the check of etcd's next start as a member of {@code target}
 */
public record Context(
        Intent intent,
        ClusterView target,
        UniqueWrites uniqueWrites,
        PreflightReport preflight,
        Optional<Disruption> disruption,
        List<Member> refusingPeers,
        boolean peerUrlTaken,
        Optional<RebuildSource> rebuildSource) {}
