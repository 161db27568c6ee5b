package io.etcdagent.protocol.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A host that ssh logs in to.
 *
 * @param arguments the last arguments of ssh before the command, which select the user, the port and the host
 */
record SshDestination(String host, List<String> arguments) {

    /**
     * Matches the user, the host and the port. ssh passes both names to a shell in a ProxyCommand, so neither may have a
     * special character or look like an option.
     */
    private static final Pattern ADDRESS =
            Pattern.compile("(?:(\\w[\\w.@-]*)@)?(?:\\[([0-9A-Fa-f:.]+)]|(\\w[\\w.-]*))(?::([1-9][0-9]{0,4}))?");

    /** Parses {@code [ssh://][USER@]HOST[:PORT]}, with an IPv6 address in brackets. */
    static Optional<SshDestination> parse(String address) {
        Matcher match = ADDRESS.matcher(address.replaceFirst("^" + SshTransport.SCHEME, ""));
        if (!match.matches()) {
            return Optional.empty();
        }
        String host = match.group(2) == null ? match.group(3) : match.group(2);
        List<String> arguments = new ArrayList<>();
        if (match.group(1) != null) {
            arguments.addAll(List.of("-l", match.group(1)));
        }
        if (match.group(4) != null) {
            arguments.addAll(List.of("-p", match.group(4)));
        }
        arguments.addAll(List.of("--", host));
        return Optional.of(new SshDestination(host, List.copyOf(arguments)));
    }
}
