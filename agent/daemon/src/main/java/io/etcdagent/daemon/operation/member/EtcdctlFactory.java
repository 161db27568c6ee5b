package io.etcdagent.daemon.operation.member;

import io.etcdagent.daemon.decision.assessment.LocalIdentity;

import io.etcdagent.daemon.decision.steps.EtcdctlCommand;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.protocol.Action.Etcdctl;
import java.net.URI;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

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
