package io.etcdagent.ctl.backup;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.client.AgentException;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The agent through which a copy is taken.
 *
 * @param remarks what the copy will lack, whatever its verdict
 */
record CopySource(AgentHost host, String memberName, List<String> remarks) {

    /** Selects the first listed host whose member serves, or else the first that responds. */
    static CopySource select(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
        if (ctl.hosts().size() == 1) {
            return of(ctl.host(), ctl.host().checkHealth());
        }
        Survey survey = Survey.of(ctl.hosts());
        Survey.reportSilent(ctl, survey.failures()).forEach(ctl.terminal()::printError);
        Map.Entry<AgentHost, HealthReport> best = Collections.max(
                survey.reports().entrySet(),
                Comparator.comparing((Map.Entry<AgentHost, HealthReport> entry) ->
                                entry.getValue().cluster().hasQuorum())
                        .thenComparing(entry -> hasLocal(entry.getValue(), MemberVerdict.HEALTHY))
                        .thenComparing(entry -> hasLocal(entry.getValue(), MemberVerdict.UNHEALTHY)));
        ctl.select(Optional.of(best.getKey()));
        return of(best.getKey(), best.getValue());
    }

    private static boolean hasLocal(HealthReport health, MemberVerdict verdict) {
        return health.members().stream()
                .anyMatch(member -> member.id().equals(health.node().memberId()) && member.verdict() == verdict);
    }

    private static CopySource of(AgentHost host, HealthReport health) {
        return new CopySource(host, health.node().memberName(), describeV2Keys(health));
    }

    static List<String> describeV2Keys(HealthReport health) {
        return health.warnsOfV2Keys()
                ? List.of("No backup has the keys of etcd's v2 API, so a restore loses them.")
                : List.of();
    }
}
