package io.etcdagent.daemon.etcd;

import java.net.URI;
import java.util.List;

/**
 * One entry of the member list.
 *
 * @param name empty until the member has started for the first time
 * @param learner whether it replicates the data but has no vote
 */
public record Member(MemberId id, String name, List<URI> peerUrls, List<URI> clientUrls, boolean learner) {

    static Member of(io.etcd.jetcd.api.Member member) {
        return new Member(
                new MemberId(member.getID()),
                member.getName(),
                member.getPeerURLsList().stream().map(URI::create).toList(),
                member.getClientURLsList().stream().map(URI::create).toList(),
                member.getIsLearner());
    }

    /** Whether the member has ever started: etcd lists it with an empty name until then. */
    public boolean isStarted() {
        return !name.isEmpty();
    }

    /** Name and id, as messages to operators give them. */
    public String label() {
        return (name.isEmpty() ? "(unstarted)" : name) + " (" + id.hex() + ")";
    }
}
