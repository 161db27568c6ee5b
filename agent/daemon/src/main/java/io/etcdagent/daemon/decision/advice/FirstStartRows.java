package io.etcdagent.daemon.decision.advice;

import java.util.ArrayList;
import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.observation.cluster.ConfigItem;
import io.etcdagent.daemon.decision.assessment.FirstStart;
import io.etcdagent.daemon.decision.gates.GatePreview;
import java.time.Instant;
import io.etcdagent.daemon.spelling.KubeadmSpelling;
import java.util.List;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import java.nio.file.Path;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.daemon.spelling.Runbook;
import io.etcdagent.protocol.ShellWords;
import java.util.stream.Stream;
import io.etcdagent.daemon.host.systemd.UnitState;

import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Step;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Action.Shell;

import io.etcdagent.daemon.decision.assessment.Assessment.Data;
import io.etcdagent.daemon.decision.assessment.Assessment.ProcessState;

/** Plans for a member that has never served. The fix for a diagnosed fault precedes these steps. */
final class FirstStartRows extends Rows {

    private static final Step IF_NOT_NEW =
            Step.manual("If the cluster has run before, see " + Runbook.FIRST_START).optional();

    FirstStartRows(Assessment state, GatePreview gates) {
        super(state, gates);
    }

    Plan plan() {
        if (state.process() == ProcessState.DOWN) {
            return start();
        }
        if (state.settingsInError().contains(ConfigItem.setting("initial-cluster-token"))) {
            // A running member could still find a quorum, so its data is judged again once it has stopped.
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    Step.here("Then stop etcd, which has stored the old ID, and ask again", Control.STOP, Show.PROGRESS));
        }
        if (state.remedy().filter(remedy -> remedy.urgency() == Assessment.Remedy.Urgency.BEFORE_RETRY).isPresent()) {
            return Plan.of(RepairAction.FIX_MANUALLY);
        }
        Plan check = Plan.of(
                RepairAction.FIX_MANUALLY,
                Step.here("Check that the peers run, and their URLs, firewalls and certificates", Control.SETTINGS));
        return state.firstStart() == FirstStart.CONFIRMED ? check : check.or(IF_NOT_NEW);
    }

    /**
     * Advises a start through systemd, because the agent starts no etcd without data. etcd ignores its initial settings once
     * it has a WAL, so that is moved aside unless a quorum confirms its cluster ID.
     */
    private Plan start() {
        boolean confirmed = state.firstStart() == FirstStart.CONFIRMED;
        if (confirmed && state.host().config().filter(config -> config.initialPeers().isEmpty()).isPresent()) {
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    Step.here("List all members in ETCD_INITIAL_CLUSTER, or etcd creates a second cluster", Control.SETTINGS));
        }
        Step start = state.data() == Data.ABSENT || (confirmed && state.data() == Data.USABLE)
                ? startUnit("To start etcd")
                : bootstrapAgain();
        return confirmed
                ? Plan.of(RepairAction.START, start)
                : Plan.of(RepairAction.FIX_MANUALLY, start.afterClause("Only if the cluster is new").optional(), IF_NOT_NEW);
    }

    /** Returns the step that renames the data and starts etcd. It fails on another host, and if it is repeated. */
    private Step bootstrapAgain() {
        LocalMember config = state.host().config().orElseThrow();
        Path member = config.settings().dataDirectory().value().resolve("member");
        String suffix = ".unused-" + gates.unit().flatMap(UnitState::since).orElse(Instant.EPOCH).getEpochSecond();
        List<Action> actions = new ArrayList<>();
        actions.add(KubeadmSpelling.requireHost(state.host().node().host()));
        Stream.concat(Stream.of(member), config.walDirectory().filter(wal -> !wal.startsWith(member)).stream())
                .map(path -> new Shell("mv -T " + ShellWords.quote(path) + " " + ShellWords.quote(path + suffix)))
                .forEach(actions::add);
        actions.add(Control.START);
        return startUnit("To move aside the data, which holds no write, and start etcd").withActions(actions);
    }
}
