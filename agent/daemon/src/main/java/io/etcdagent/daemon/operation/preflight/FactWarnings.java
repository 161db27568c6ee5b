package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Warns of the facts that do not concern etcd's next start, but would refuse a repair on the day that it is needed. */
final class FactWarnings {

    private FactWarnings() {}

    static List<CheckView> of(PreflightReport report, Spelling spelling) {
        List<CheckView> warnings = new ArrayList<>();
        List<PreflightFinding> place = report.findAll(Set.of(Kind.DATA_TEMPORARY, Kind.DATA_HIDDEN));
        if (!place.isEmpty()) {
            warnings.add(CheckView.warning(
                    DiagnosisId.DATA_LOCATION,
                    report.summary(place),
                    "The agent's unit hides /home, /root, /run/user, /tmp and /var/tmp.",
                    spelling.spell(place.get(0).nextSteps().get(0))));
        }
        List<PreflightFinding> login = report.findAll(Set.of(Kind.LOGIN_NOT_ROOT));
        if (!login.isEmpty()) {
            warnings.add(CheckView.warning(
                    DiagnosisId.AGENT_LOGIN,
                    report.summary(login),
                    "With authentication, etcd allows its maintenance calls only to that role.",
                    spelling.spell(login.get(0).nextSteps().get(0))));
        }
        return warnings;
    }
}
