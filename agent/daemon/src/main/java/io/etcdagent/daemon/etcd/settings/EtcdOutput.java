package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Interprets the standard error of an etcd process that the agent runs itself. */
public final class EtcdOutput {

    private static final int MAX_REASON_LENGTH = 400;

    private static final Pattern JSON_FIELD =
            Pattern.compile("\"(?!level|ts|caller|logger|stacktrace)[\\w-]+\":\"((?:[^\"\\\\]++|\\\\.)*+)\"");
    private static final Pattern LOG_PREFIX = Pattern.compile("^[\\d-]+ [\\d:.]+ [A-Z] \\| \\S+ ");

    /** Matches the whole line in both of etcd's log formats, so that a key name in another message cannot match. */
    private static final Pattern READY = Pattern.compile("[\\d-]+ [\\d:.]+ I \\| embed: ready to serve client requests"
            + "|\\{(?:\"\\w+\":\"[^\"]*\",)*+\"msg\":\"ready to serve client requests\"}");

    private static final Pattern VERSION = Pattern.compile("etcd Version: (\\S+)");

    private EtcdOutput() {}

    /** Returns the version in the output of {@code etcd --version}. */
    public static Optional<EtcdVersion> findVersion(String output) {
        Matcher matcher = VERSION.matcher(output);
        return matcher.find() ? EtcdVersion.parse(matcher.group(1)) : Optional.empty();
    }

    /**
     * Returns whether the line is etcd's "ready to serve client requests" message. etcd logs it after publishing its
     * attributes through Raft, so it has applied all earlier entries (embed/serve.go in etcd).
     */
    public static boolean isReadyMessage(String line) {
        return READY.matcher(line).matches();
    }

    /** Returns the reason that etcd exited: the panic message, or else the last line before any usage text. */
    public static Optional<String> findExitReason(List<String> output) {
        List<String> lines = output.stream().filter(line -> !line.isBlank()).toList();
        int usage = lines.indexOf("Usage:");
        return lines.stream()
                .filter(line -> line.startsWith("panic: "))
                .findFirst()
                .or(() -> (usage > 0 ? lines.subList(0, usage) : lines).stream().reduce((first, second) -> second))
                .map(Redaction::redactOutput)
                .map(EtcdOutput::stripLogFormat)
                .map(reason -> reason.substring(0, Math.min(reason.length(), MAX_REASON_LENGTH))
                        .replaceAll("\\p{C}", "?"));
    }

    private static String stripLogFormat(String line) {
        String fields = JSON_FIELD
                .matcher(line)
                .results()
                .map(field -> field.group(1).replace("\\\"", "\""))
                .collect(Collectors.joining(": "));
        // etcd logs every startup failure as "discovery failed".
        return fields.isEmpty()
                ? LOG_PREFIX.matcher(line).replaceFirst("")
                : fields.replaceFirst("^discovery failed: ", "");
    }
}
