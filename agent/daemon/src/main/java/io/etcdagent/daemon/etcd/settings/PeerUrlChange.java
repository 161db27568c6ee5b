package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.UrlHost;
import java.net.URI;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * A member whose settings advertise none of the peer URLs in its member list entry. etcd publishes its client URLs at
 * every start, but its peer URLs change only through a member update. Until then, peers keep dialing the listed URLs.
 *
 * @param member the entry in the member list
 * @param configuredUrls the value of {@code initial-advertise-peer-urls}
 */
public record PeerUrlChange(Member member, SourcedValue<List<URI>> configuredUrls) {

    private static final String SETTING = "initial-advertise-peer-urls";
    private static final Pattern IP_ADDRESS = Pattern.compile("[\\d.]+|\\[.*]");

    /** Compares the entry with the settings. Returns empty if they share a URL, or if the setting is absent. */
    public static Optional<PeerUrlChange> find(Member member, EtcdSettings settings) {
        return settings.isSet(SETTING) ? find(member, settings.urls(SETTING)) : Optional.empty();
    }

    /** Compares the entry with the value of the setting. Returns empty if they share a URL, or if it has none. */
    public static Optional<PeerUrlChange> find(Member member, SourcedValue<List<URI>> configuredUrls) {
        boolean changed =
                !configuredUrls.value().isEmpty() && Collections.disjoint(member.peerUrls(), configuredUrls.value());
        return changed ? Optional.of(new PeerUrlChange(member, configuredUrls)) : Optional.empty();
    }

    /**
     * Returns whether a listed URL may refer to the same address as a configured one. etcd resolves host names when it
     * compares peer URLs at bootstrap, so one URL may contain a host name and the other the corresponding IP address.
     */
    public boolean isPossibleAlias() {
        return member.peerUrls().stream()
                .anyMatch(listed -> configuredUrls.value().stream()
                        .anyMatch(configured -> listed.getScheme().equals(configured.getScheme())
                                && UrlHost.port(listed) == UrlHost.port(configured)
                                && isPossibleAlias(UrlHost.of(listed), UrlHost.of(configured))));
    }

    /** Returns whether the member is listed on another host than the configured one, whatever the ports. */
    public boolean changesHost() {
        return !EtcdSettings.isLoopbackOrWildcard(member.peerUrls())
                && member.peerUrls().stream()
                        .noneMatch(listed -> configuredUrls.value().stream()
                                .anyMatch(configured -> isPossibleAlias(UrlHost.of(listed), UrlHost.of(configured))));
    }

    private static boolean isPossibleAlias(String host, String other) {
        if (host.equals("localhost")) {
            return other.startsWith("127.") || other.equals("[::1]");
        }
        // A name may also be the short form of the other one.
        return IP_ADDRESS.matcher(host).matches() != IP_ADDRESS.matcher(other).matches()
                || (host + ".").regionMatches(true, 0, other + ".", 0, Math.min(host.length(), other.length()) + 1);
    }

    /** Returns a sentence with both sets of URLs and the source of the setting. */
    public String describe() {
        return "The member list has the peer URL " + Member.joinUrls(member.peerUrls()) + " for " + member.label()
                + ", but " + configuredUrls.source() + " is "
                + Redaction.redactUrls(Member.joinUrls(configuredUrls.value())) + ".";
    }

    public String joinConfiguredUrls() {
        return Member.joinUrls(configuredUrls.value());
    }
}
