package io.etcdagent.daemon.health;

import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.coordination.InvalidValueScanner;
import io.etcdagent.daemon.cluster.rollback.RollbackDetector;
import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Finds the problems of the agent's own setup and keys, which no probe of a member shows.
 *
 * @param listenerError returns the TLS listener's error, if any
 */
record AgentProblems(
        LocalIdentity identity,
        ClientTls tls,
        Supplier<Optional<String>> listenerError,
        InvalidValueScanner invalidValues,
        RollbackDetector rollbacks) {

    /** Returns each problem with its remedy. Does not block. */
    List<Notice> find(ClusterView view, Spelling spelling) {
        Stream<Notice> setup = Stream.of(
                        tls.error().map(error -> "Cannot load the TLS files: " + error),
                        listenerError.get(),
                        identity.findOutdatedPeerUrl(view).map(PeerUrlChange::describe))
                .flatMap(Optional::stream)
                .map(Notice::of);
        List<Notice> keys = invalidValues.describe(
                EtcdctlCommand.of(view, identity.settings()), rollbacks.essentialKeys(view.allMembers()), spelling);
        Stream<Notice> mismatch = view.localMember().flatMap(identity::describeMismatch).stream()
                .map(message -> Notice.of(message).withNext(NextStep.here("To see both", ControlAgent.CHECK_CONFIG)));
        return Stream.of(mismatch, setup, keys.stream())
                .flatMap(notices -> notices)
                .toList();
    }
}
