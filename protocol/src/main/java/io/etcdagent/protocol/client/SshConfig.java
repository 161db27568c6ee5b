package io.etcdagent.protocol.client;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * The user's configuration for one host, as {@code ssh -G} prints it.
 *
 * @param settings the values by their keywords, which are in lower case
 */
record SshConfig(Map<String, String> settings) {

    /**
     * The options that undo settings for interactive logins and tunnels, which would replace a command, or take its input
     * or its exit status. ssh before 8.7 rejects some of them, and IgnoreUnknown would replace the user's own list. So
     * each is passed only to an ssh that has printed its keyword.
     */
    private static final List<String> COMMAND_SETTINGS = List.of(
            "RemoteCommand=none",
            "SessionType=default",
            "StdinNull=no",
            "ForkAfterAuthentication=no",
            "PermitLocalCommand=no");

    /** The configuration may run programs and look up names (Match exec, CanonicalizeHostname). */
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private static final int MAX_BYTES = 64 * 1024;

    /** Asks ssh, which opens no connection for that. If it gives no answer, the login will show why. */
    static SshConfig read(String program, List<String> arguments) {
        // Without -N, ssh demands a command for ForkAfterAuthentication, and refuses one for RemoteCommand.
        List<String> command = new ArrayList<>(List.of(program, "-G", "-N"));
        command.addAll(arguments);
        try {
            Process process = ChildProcesses.withCallerEnvironment(command)
                    .redirectError(Redirect.DISCARD)
                    .start();
            try (Connection pipes =
                    Connection.of(process::destroy, process.getInputStream(), process.getOutputStream(), TIMEOUT)) {
                return parse(new String(pipes.in().readNBytes(MAX_BYTES), StandardCharsets.UTF_8));
            }
        } catch (IOException e) {
            return new SshConfig(Map.of());
        }
    }

    private static SshConfig parse(String output) {
        return new SshConfig(output.lines()
                .map(line -> line.split(" ", 2))
                .filter(words -> words.length == 2)
                .collect(Collectors.toMap(words -> words[0], words -> words[1], (first, second) -> first)));
    }

    Optional<String> get(String keyword) {
        return Optional.ofNullable(settings.get(keyword.toLowerCase(Locale.ROOT)))
                .filter(value -> !value.equals("none"));
    }

    /** Returns the options with which ssh runs a given command in the foreground, and nothing else. */
    List<String> commandOptions() {
        return COMMAND_SETTINGS.stream()
                .filter(setting -> settings.containsKey(setting.split("=", 2)[0].toLowerCase(Locale.ROOT)))
                .map(setting -> "-o" + setting)
                .toList();
    }
}
