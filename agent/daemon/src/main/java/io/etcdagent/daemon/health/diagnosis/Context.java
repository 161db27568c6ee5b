package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import java.util.List;
import java.util.Optional;

/**
 * What the agent's other components contribute to a diagnosis. See {@link Assessment} for their meaning.
 *
 * @param preflight the check of etcd's next start as a member of {@code target}
 */
public record Context(
        Intent intent,
        Findings findings,
        ClusterView target,
        UniqueWrites uniqueWrites,
        PreflightReport preflight,
        Optional<Disruption> disruption,
        List<Member> refusingPeers,
        boolean peerUrlTaken,
        Optional<RebuildSource> rebuildSource) {}
