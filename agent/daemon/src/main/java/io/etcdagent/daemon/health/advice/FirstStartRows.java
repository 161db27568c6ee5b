package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.Assessment.Remedy.Urgency;
import io.etcdagent.daemon.cluster.assessment.FirstStart;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Plans for a member that has never served. The fix for a diagnosed fault precedes these steps. */
final class FirstStartRows extends Rows {

    private static final Step IF_NOT_NEW = Step.manual(
                    "If the cluster has run before or was restored, keep etcd stopped, and see " + Guides.FIRST_START)
            .asSequel();

    FirstStartRows(Assessment state, GatePreview gates) {
        super(state, gates);
    }

    Plan plan() {
        if (state.process() == ProcessState.DOWN) {
            return start();
        }
        if (state.settingsInError().contains(ConfigItem.setting("initial-cluster-token"))) {
            // A running member could still find a quorum, so its data is judged again once it has stopped.
            // The step names no other host, because their members may serve.
            return Plan.manualFix(Step.here(
                    "Then, if this etcd was first started with other values, stop it and ask again",
                    Control.STOP,
                    Show.PROGRESS));
        }
        if (hasRemedy(Urgency.BEFORE_RETRY)) {
            return Plan.of(RepairAction.FIX_MANUALLY);
        }
        List<Member> silent = otherVoters(voter -> target.liveness(voter) == Liveness.UNKNOWN);
        Step check = silent.isEmpty()
                ? Step.here("Check that the peers run, and their URLs, ports and certificates", Control.SETTINGS)
                : Step.manual("Start etcd on " + Place.joinNames(hosts(silent)) + ", and allow " + describePorts()
                        + " in the firewalls of all hosts");
        return state.firstStart() == FirstStart.CONFIRMED ? Plan.manualFix(check) : ifClusterIsNew(check);
    }

    /**
     * Advises a start through systemd, because the agent starts no etcd without data. etcd ignores its initial settings
     * once it has a WAL, so that is moved aside unless a quorum confirms its cluster ID.
     */
    private Plan start() {
        boolean confirmed = state.firstStart() == FirstStart.CONFIRMED;
        if (confirmed
                && state.host()
                        .config()
                        .filter(config -> config.initialPeers().isEmpty())
                        .isPresent()) {
            return Plan.manualFix(Step.here(
                    "List all members in ETCD_INITIAL_CLUSTER, or etcd creates a second cluster", Control.SETTINGS));
        }
        if (confirmed && state.data() == Data.USABLE) {
            return Plan.of(RepairAction.START, startUnit("To start etcd"));
        }
        return ifClusterIsNew(state.data() == Data.ABSENT ? startUnit("Start etcd") : bootstrapAgain());
    }

    /**
     * Leaves a bootstrap to the operator. Without a quorum, this host may have been reinstalled. With one, the others
     * may have been restored from a snapshot, whose keys they would never send to a member that bootstraps.
     */
    private static Plan ifClusterIsNew(Step step) {
        return Plan.manualFix(step.afterClause("Only if the cluster is new").optional(), IF_NOT_NEW);
    }

    /**
     * Returns the step that renames the data and starts etcd. It fails on another host, and once etcd has run again.
     */
    private Step bootstrapAgain() {
        LocalMember config = state.host().config().orElseThrow();
        Path member = config.settings().dataDirectory().value().resolve("member");
        long examined = gates.observation().observedAt().getEpochSecond() + 1;
        String suffix = ".unused-" + examined;
        List<Action> actions = new ArrayList<>();
        actions.add(KubeadmSpelling.requireHost(state.host().node().host()));
        actions.add(new Shell("! find -H " + ShellWords.quote(member) + " -newermt @" + examined + " | grep -q ."));
        Stream.concat(Stream.of(member), config.walDirectory().filter(wal -> !wal.startsWith(member)).stream())
                .map(path -> new Shell("mv -T " + ShellWords.quote(path) + " " + ShellWords.quote(path + suffix)))
                .forEach(actions::add);
        actions.add(Control.START);
        return startUnit("Move aside the data, which holds no write, and start etcd")
                .withActions(actions);
    }
}
