package io.etcdagent.protocol.client;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The process through which ssh reaches a host: a jump host's ssh, or another ProxyCommand. It is spelled out here for two
 * reasons. ssh passes no option on to it, so it would prompt even in BatchMode, for several hosts at once and within the
 * ConnectTimeout. And with ControlPersist, ssh discards its errors (sshconnect.c).
 *
 * @param program the first word of the ProxyCommand
 * @param arguments the rest of it, for the user's shell and with ssh's tokens
 * @param previous the proxy through which a jump host is reached in turn
 */
record SshProxy(String program, String arguments, boolean isJumpHost, Optional<SshProxy> previous) {

    /** Ends a loop in the configuration. */
    private static final int MAX_HOPS = 5;

    private static final Pattern SSH_COMMAND = Pattern.compile("((?:\\S*/)?ssh)\\s+(.*)");

    /** Returns the proxy in a host's configuration. Empty if there is none, or if it is best left to ssh. */
    static Optional<SshProxy> find(String ssh, SshConfig config) {
        return find(ssh, config, MAX_HOPS);
    }

    private static Optional<SshProxy> find(String ssh, SshConfig config, int maxHops) {
        return config.get("ProxyJump")
                .filter(hosts -> maxHops > 0)
                .flatMap(hosts -> ofJumpHosts(ssh, hosts, maxHops))
                .or(() -> config.get("ProxyCommand").map(SshProxy::ofCommand));
    }

    private static SshProxy ofCommand(String command) {
        Matcher ssh = SSH_COMMAND.matcher(command);
        return ssh.matches()
                ? new SshProxy(ssh.group(1), ssh.group(2), true, Optional.empty())
                : new SshProxy(command, "", false, Optional.empty());
    }

    /** Does what ssh.c does for ProxyJump: the last host forwards the connection, and is reached through the others. */
    private static Optional<SshProxy> ofJumpHosts(String ssh, String hosts, int maxHops) {
        int comma = hosts.lastIndexOf(',');
        return SshDestination.parse(hosts.substring(comma + 1)).map(last -> {
            List<String> arguments = new ArrayList<>(comma < 0 ? List.of() : List.of("-J", hosts.substring(0, comma)));
            arguments.addAll(last.arguments());
            Optional<SshProxy> previous = find(ssh, SshConfig.read(ssh, arguments), maxHops - 1);
            // ssh refuses -J beside a ProxyCommand.
            String words = (previous.isPresent() ? last.arguments() : arguments)
                    .stream().map(SshProxy::quote).collect(Collectors.joining(" "));
            return new SshProxy(quote(ssh), "-W '[%h]:%p' " + words, true, previous);
        });
    }

    /** Returns the options that make ssh use this proxy, which then writes its errors to the file. */
    List<String> toOptions(boolean mayPrompt, Path errors) {
        String command =
                "-oProxyCommand=sh -c 'exec \"$@\" 2>\"$0\"' " + quote(errors.toString()) + " " + toCommand(mayPrompt);
        return isJumpHost ? List.of(command, "-oProxyUseFdpass=no") : List.of(command);
    }

    private String toCommand(boolean mayPrompt) {
        if (!isJumpHost) {
            return program;
        }
        return program + " -oLogLevel=INFO " + (mayPrompt ? "" : "-oBatchMode=yes ")
                + previous.map(proxy -> quote("-oProxyCommand=" + proxy.toCommand(mayPrompt)) + " ")
                        .orElse("")
                + arguments;
    }

    /** Protects a word from ssh's tokens and from the user's shell. It adds no backslash, on which shells disagree. */
    private static String quote(String word) {
        return "'" + word.replace("%", "%%").replace("'", "'\"'\"'") + "'";
    }
}
