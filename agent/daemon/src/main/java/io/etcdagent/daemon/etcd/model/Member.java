package io.etcdagent.daemon.etcd.model;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * An entry of the member list.
 *
 * @param name empty until the member starts for the first time
 * @param learner whether the member is non-voting
 */
public record Member(MemberId id, String name, List<URI> peerUrls, List<URI> clientUrls, boolean learner) {

    private static final int MAX_NAME_LENGTH = 255;
    private static final int MAX_URLS = 16;
    private static final int MAX_PORT = 65_535;
    private static final Pattern UNSAFE_CHARACTERS = Pattern.compile("[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]");
    private static final Pattern URL = Pattern.compile("[a-z]{1,5}://[\\p{L}0-9_.:/@%\\[\\]-]{1,300}");

    /**
     * Converts an untrusted entry. A malformed name is sanitized and a malformed URL is omitted. The entry itself is
     * kept, because the member still counts toward the quorum.
     */
    public static Member parse(
            MemberId id, String name, List<String> peerUrls, List<String> clientUrls, boolean learner) {
        return new Member(
                id,
                UNSAFE_CHARACTERS
                        .matcher(name.substring(0, Math.min(name.length(), MAX_NAME_LENGTH)))
                        .replaceAll("?"),
                parseUrls(peerUrls),
                parseUrls(clientUrls),
                learner);
    }

    public static Member of(io.etcd.jetcd.api.Member member) {
        return parse(
                new MemberId(member.getID()),
                member.getName(),
                member.getPeerURLsList(),
                member.getClientURLsList(),
                member.getIsLearner());
    }

    private static List<URI> parseUrls(List<String> urls) {
        return urls.stream()
                .map(Member::parseUrl)
                .flatMap(Optional::stream)
                .limit(MAX_URLS)
                .toList();
    }

    private static Optional<URI> parseUrl(String text) {
        try {
            return URL.matcher(text).matches()
                    ? Optional.of(new URI(text)).filter(url -> UrlHost.port(url) <= MAX_PORT)
                    : Optional.empty();
        } catch (URISyntaxException e) {
            return Optional.empty();
        }
    }

    /** Returns whether the member has ever started. Until then, etcd lists it without a name. */
    public boolean isStarted() {
        return !name.isEmpty();
    }

    /**
     * Returns whether this is an initial member that has never served. It has its name from initial-cluster, and
     * publishes its client URLs before it serves. etcd permits a bootstrap by the same test (isMemberBootstrapped).
     */
    public boolean hasNeverJoined() {
        return isStarted() && clientUrls.isEmpty();
    }

    /** Returns a name that identifies the member's host: the member name or, if unstarted, the host of its peer URL. */
    public String hostName() {
        return isStarted() || peerUrls.isEmpty() ? name : UrlHost.of(peerUrls.get(0));
    }

    /** Returns what messages call the member. */
    public String label() {
        return label(name, id);
    }

    /** Returns a member's name, with its ID if it has none or etcd's default, which several members may share. */
    public static String label(String name, MemberId id) {
        return name.isEmpty() || name.equals("default")
                ? (name.isEmpty() ? "(unstarted)" : name) + " (" + id.hex() + ")"
                : name;
    }

    /** Returns the labels of the members, separated by commas. */
    public static String labels(List<Member> members) {
        return members.stream().map(Member::label).collect(Collectors.joining(", "));
    }

    /** Joins URLs as etcd's settings do. */
    public static String joinUrls(Collection<URI> urls) {
        return urls.stream().map(URI::toString).collect(Collectors.joining(","));
    }
}
