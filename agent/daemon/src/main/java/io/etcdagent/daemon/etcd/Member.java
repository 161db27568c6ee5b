package io.etcdagent.daemon.etcd;

import java.net.URI;
import java.util.List;
import java.util.stream.Collectors;

/**
 * An entry of the member list.
 *
 * @param name empty until the member starts for the first time
 * @param learner whether the member is non-voting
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

    /** Returns whether the member has ever started. Until then, etcd lists it without a name. */
    public boolean isStarted() {
        return !name.isEmpty();
    }

    /** Returns the name under which an operator finds the member's host: its name, or else the host of its peer URL. */
    public String hostName() {
        return isStarted() || peerUrls.isEmpty() ? name : UrlHost.of(peerUrls.get(0));
    }

    /** Returns the name and ID for use in messages. */
    public String label() {
        return (name.isEmpty() ? "(unstarted)" : name) + " (" + id.hex() + ")";
    }

    /** Returns the labels of the members, separated by commas. */
    public static String labels(List<Member> members) {
        return members.stream().map(Member::label).collect(Collectors.joining(", "));
    }
}
