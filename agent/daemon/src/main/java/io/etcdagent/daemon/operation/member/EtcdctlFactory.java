package io.etcdagent.daemon.operation.member;

import io.etcdagent.protocol.Action.Etcdctl;
import java.net.URI;
import java.util.List;

/** Builds the etcdctl commands that operations suggest, with credentials that etcd accepts. */
@FunctionalInterface
public interface EtcdctlFactory {

    /** Returns a command that connects to the given client URLs, and has no arguments yet. */
    Etcdctl create(List<URI> endpoints);
}
