package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.decision.assessment.LocalIdentity;
import io.etcdagent.daemon.decision.steps.EtcdctlCommand;
import io.etcdagent.protocol.Action.Etcdctl;
import java.net.URI;
import java.util.List;

/** Builds etcdctl commands with the TLS files that etcd's settings name at the time of the call. */
public final class EtcdctlFactory {

    private final LocalIdentity identity;

    public EtcdctlFactory(LocalIdentity identity) {
        this.identity = identity;
    }

    Etcdctl create(List<URI> endpoints) {
        return EtcdctlCommand.of(endpoints, identity.settings());
    }
}
