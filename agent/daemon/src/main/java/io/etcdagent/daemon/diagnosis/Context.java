package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.assessment.Assessment.Intent;
import io.etcdagent.daemon.assessment.RebuildSource;
import io.etcdagent.daemon.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.preflight.PreflightReport;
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
        Optional<RebuildSource> rebuildSource) {}
