package io.etcdagent.daemon.host.kubelet;

import io.etcdagent.systemd.Journalctl.Entry;
import io.etcdagent.systemd.LineTail;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.format.DateTimeParseException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The log of one run of etcd's container, in {@code NAMESPACE_POD_UID/etcd/RESTARTS.log}. The layout and the format are
 * those of the Container Runtime Interface (CRI).
 *
 * @param restarts how often the kubelet had restarted the container before this run
 * @param modified when the last line was written
 */
record PodLog(Path file, int restarts, Instant modified) {

    /** Matches the log directory of etcd's static pod. Only a static pod has a hash without dashes as its UID. */
    private static final Pattern POD_DIRECTORY = Pattern.compile("kube-system_etcd-.+_[0-9a-f]{32}");

    private static final Pattern FILE_NAME = Pattern.compile("(\\d{1,9})\\.log");

    /** Matches a log record: the time, the stream, whether the line is partial or full, and its text. */
    private static final Pattern RECORD = Pattern.compile("(\\S+) std(?:out|err) ([PF])\\S* ?(.*)", Pattern.DOTALL);

    /**
     * Returns the log of the latest run, or empty if there is none. A changed manifest makes a new pod, whose restarts
     * are counted from zero again.
     *
     * @param directory the logs of all pods, normally {@code /var/log/pods}
     */
    static Optional<PodLog> findLatest(Path directory) throws IOException {
        List<PodLog> logs = new ArrayList<>();
        for (Path pod : list(directory, POD_DIRECTORY)) {
            for (Path file : list(pod.resolve("etcd"), FILE_NAME)) {
                try {
                    logs.add(new PodLog(
                            file,
                            Integer.parseInt(String.valueOf(file.getFileName()).replace(".log", "")),
                            Files.getLastModifiedTime(file).toInstant()));
                } catch (NoSuchFileException e) {
                    // The kubelet keeps deleting the logs of earlier runs.
                }
            }
        }
        return logs.stream().max(Comparator.comparing(PodLog::modified).thenComparing(PodLog::restarts));
    }

    private static List<Path> list(Path directory, Pattern name) throws IOException {
        List<Path> entries = new ArrayList<>();
        try (DirectoryStream<Path> stream = Files.newDirectoryStream(
                directory,
                entry -> name.matcher(String.valueOf(entry.getFileName())).matches())) {
            stream.forEach(entries::add);
        } catch (NoSuchFileException e) {
            return List.of();
        } catch (DirectoryIteratorException e) {
            throw new IOException(e.getCause());
        }
        return entries;
    }

    /**
     * Returns the last lines, oldest first. Of a line that the runtime has split, only the beginning is kept, because a
     * client of etcd can choose the whole text of the other parts.
     *
     * @throws IOException if the file is unreadable or has another format, such as Docker's
     */
    List<Entry> read(int maxLines) throws IOException {
        List<String> lines = LineTail.readFile(file, maxLines);
        List<Entry> entries = new ArrayList<>();
        boolean continued = false;
        for (String line : lines) {
            Matcher record = RECORD.matcher(line);
            if (record.matches()) {
                if (!continued) {
                    parseTime(record.group(1)).ifPresent(time -> entries.add(new Entry(time, record.group(3))));
                }
                continued = record.group(2).equals("P");
            }
        }
        if (entries.isEmpty() && !lines.isEmpty()) {
            throw new IOException(file + " is not in the format of the Container Runtime Interface");
        }
        return entries;
    }

    private static Optional<Instant> parseTime(String text) {
        try {
            return Optional.of(OffsetDateTime.parse(text).toInstant());
        } catch (DateTimeParseException e) {
            return Optional.empty();
        }
    }
}
