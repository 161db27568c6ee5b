package io.etcdagent.daemon.health.resources;

import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What takes space in etcd's data directory without being its data.
 *
 * @param unneeded the largest files in member/snap that etcd has abandoned
 * @param movedAside the former data that the agent has kept when it replaced the member
 */
public record Leftovers(List<Entry> unneeded, List<Entry> movedAside) {

    public static final Leftovers NONE = new Leftovers(List.of(), List.of());

    /**
     * A snapshot that was not received or saved whole, the copy of an interrupted defragmentation, and a snapshot that etcd
     * could not read and has renamed. etcd opens none of them again (server/etcdserver/api/snap).
     */
    private static final Pattern ABANDONED = Pattern.compile("tmp\\d+|db[.]tmp[.]\\d+|[0-9a-f-]+[.]snap[.]broken");

    /** Less is no reason for a full disk: it is what etcd needs for one WAL segment. */
    private static final long MIN_BYTES = 64_000_000;

    /** Keeps the step's command short. The next report has any others. */
    private static final int MAX_FILES = 8;

    /** The depth of member/wal/FILE below the directory of old data, with a level to spare. */
    private static final int MAX_DEPTH = 3;

    public record Entry(Path path, long bytes) {}

    /**
     * Looks through the data directory. Returns nothing that it cannot be sure of.
     *
     * @param etcdPid the running etcd, whose open files are still being written; 0 if it is down
     */
    public static Leftovers find(Path dataDirectory, long etcdPid) {
        try {
            // Without a database, such a file may be all that is left. Another program that has it is still writing its
            // copy.
            Path database = MemberFiles.snapDirectory(dataDirectory).resolve("db");
            boolean abandoned = Files.isRegularFile(database)
                    && (etcdPid != 0 || LockTable.system().isUnlocked(database));
            List<Path> candidates = SafeFiles.list(MemberFiles.snapDirectory(dataDirectory)).stream()
                    .filter(file -> abandoned && ABANDONED.matcher(name(file)).matches())
                    .toList();
            // Read after the names, so that a file that was open then is either still open, or gone.
            Set<String> open = etcdPid == 0 || candidates.isEmpty() ? Set.of() : listOpenNames(etcdPid);
            return new Leftovers(
                    selectLarge(candidates.stream().filter(file -> !open.contains(name(file)))),
                    selectLarge(SafeFiles.list(dataDirectory).stream()
                            .filter(file -> DataDirectory.isNameOfOldData(name(file)))));
        } catch (IOException | UncheckedIOException e) {
            return NONE;
        }
    }

    private static Set<String> listOpenNames(long pid) throws IOException {
        Set<String> names = new HashSet<>();
        try (Stream<Path> descriptors = Files.list(Path.of("/proc", Long.toString(pid), "fd"))) {
            for (Path descriptor : descriptors.toList()) {
                try {
                    names.add(name(Files.readSymbolicLink(descriptor)));
                } catch (NoSuchFileException ignored) {
                    // etcd has closed it meanwhile.
                }
            }
        }
        return names;
    }

    private static List<Entry> selectLarge(Stream<Path> paths) {
        List<Entry> largest = paths.map(path -> new Entry(path, sizeOf(path)))
                .sorted(Comparator.comparingLong(Entry::bytes).reversed())
                .limit(MAX_FILES)
                .toList();
        return sum(largest) < MIN_BYTES ? List.of() : largest;
    }

    private static long sizeOf(Path path) {
        try (Stream<Path> files = Files.walk(path, MAX_DEPTH)) {
            long bytes = 0;
            for (Path file : files.toList()) {
                bytes += Files.readAttributes(file, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
                        .size();
            }
            return bytes;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static long sum(List<Entry> entries) {
        return entries.stream().mapToLong(Entry::bytes).sum();
    }

    private static String name(Path file) {
        return String.valueOf(file.getFileName());
    }

    /** Returns a sentence about each kind, with a leading space, or an empty string. */
    public String describe() {
        return (unneeded.isEmpty()
                        ? ""
                        : " " + FileSize.format(sum(unneeded))
                                + " is in files that failed snapshots have left in member/snap, and that etcd does not need.")
                + (movedAside.isEmpty()
                        ? ""
                        : " " + FileSize.format(sum(movedAside)) + " is former data that the agent has moved aside.");
    }

    /** Returns the steps that free this space. Only the operator knows whether former data is still wanted. */
    public List<Step> steps() {
        List<Step> steps = new ArrayList<>();
        if (!unneeded.isEmpty()) {
            steps.add(Step.here("To delete those files", inDirectoryOf(unneeded, "rm")));
        }
        if (!movedAside.isEmpty()) {
            Step step = Step.here(
                    "Move the former data to another disk, or delete it if you no longer need it. To list it",
                    inDirectoryOf(movedAside, "du -sh"));
            steps.add(steps.isEmpty() ? step : step.optional());
        }
        return steps;
    }

    private static Shell inDirectoryOf(List<Entry> entries, String command) {
        String directory = ShellWords.quote(String.valueOf(entries.get(0).path().getParent()));
        String names =
                entries.stream().map(entry -> name(entry.path())).sorted().collect(Collectors.joining(" "));
        return new Shell("(cd " + directory + " && " + command + " " + names + ")");
    }
}
