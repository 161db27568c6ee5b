package io.etcdagent.daemon.host.files;

import static io.etcdagent.datadir.files.SafeFiles.deleteRecursively;

import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.files.PinnedPath;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.files.UntrustedLinkException;
import io.etcdagent.protocol.NextStep;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The local member's data: {@code DIR/member}, and the files in the WAL directory if that is separate.
 *
 * <p>Data is replaced in three steps: new data is written to a staging directory, the old data is moved aside, and the
 * new data is moved into place. All moves are renames within the data directory or within the WAL directory, so either
 * may be a mount point. Old data is never deleted.
 *
 * <p>Invariant: whenever the data is missing or incomplete because of this class, a <em>start inhibitor</em> makes etcd
 * exit instead of bootstrapping a new cluster. The inhibitor is a directory named {@code .touch}. Before etcd reads or
 * creates any data, it tests its write access by creating a file with that name (IsDirWriteable in
 * client/pkg/fileutil), and exits if that fails. This works for every user and unit, survives a reboot, and needs no
 * change to etcd's settings.
 *
 * <p>The agent may be root while another user can write these directories, so all access goes through {@link
 * SafeFiles}. The names that the agent creates itself are never symbolic links.
 */
public final class DataDirectory {

    private static final Logger log = LoggerFactory.getLogger(DataDirectory.class);

    /** The owner of the start inhibitor on a host whose member has left the cluster. */
    public static final String LEAVE_OWNER = "leave";

    /** The prefix of the start inhibitor's owner during a rebuild. The name of the rebuilding member follows it. */
    private static final String REBUILD_OWNER_PREFIX = "rebuild-on-";

    private static final String MEMBER = "member";
    private static final Pattern OLD_MEMBER = Pattern.compile("member\\.removed-[\\w-]+");
    private static final String INHIBITOR = ".touch";
    private static final String STAGING = "staged-by-etcd-agent";

    /** The restore tool's directory in the staging directory. Some versions of the tool reject one that exists. */
    private static final String RESTORED = "restored";

    /** The marker that is created in the staging directory once the old data has been moved aside. */
    private static final String OLD_DATA_MOVED = "old-data-moved";

    /** The files that etcd keeps in its WAL directory: segments, preallocated segments and backups of repaired ones. */
    private static final Pattern WAL_FILE = Pattern.compile("[0-9a-f-]+\\.(?:wal|tmp|wal\\.broken)");

    private static final int MAX_REASON_BYTES = 1024;

    private final Path directory;
    private final Path wal;
    private final MountTable mounts;

    /**
     * Creates a handle.
     *
     * @param directory etcd's {@code --data-dir}, as an absolute path
     * @param wal etcd's {@code --wal-dir}, if set
     */
    public DataDirectory(Path directory, Optional<Path> wal) {
        this(directory, wal, MountTable.of(directory));
    }

    DataDirectory(Path directory, Optional<Path> wal, MountTable mounts) {
        this.directory = directory.normalize();
        this.wal = wal.orElse(directory.resolve("member/wal")).normalize();
        this.mounts = mounts;
    }

    public Path path() {
        return directory;
    }

    public Path walPath() {
        return wal;
    }

    private Path member() {
        return directory.resolve(MEMBER);
    }

    private boolean hasSeparateWal() {
        return !wal.startsWith(member());
    }

    /** Returns the directories that currently hold data of the member. */
    public List<Path> findData() throws IOException {
        List<Path> paths = new ArrayList<>();
        if (exists(member())) {
            paths.add(member());
        }
        if (hasSeparateWal() && !listWalFiles(wal).isEmpty()) {
            paths.add(wal);
        }
        return paths;
    }

    /**
     * Checks that the data can be moved aside and replaced. Changes nothing.
     *
     * @throws IOException if the data cannot be replaced. The message includes the remedy
     */
    public void checkReplaceable() throws IOException {
        checkLinks();
        if (Files.isSymbolicLink(member()) || (exists(member()) && mounts.isMountPoint(member().toRealPath()))) {
            throw new IOException(
                    member() + " is a symbolic link or a mount point, so it cannot be renamed. Link or mount "
                            + directory + " instead");
        }
        checkWritable(directory);
        if (hasSeparateWal()) {
            checkWritable(wal);
        }
    }

    /** Throws {@link UntrustedLinkException} if the database or the WAL is behind a link that is not followed. */
    public void checkLinks() throws IOException {
        SafeFiles.checkLinks(MemberFiles.databaseFile(directory));
        SafeFiles.checkLinks(wal);
    }

    private static void checkWritable(Path path) throws IOException {
        Path existing = nearestExistingPath(path);
        if (!Files.isWritable(existing)) {
            throw new IOException("user " + System.getProperty("user.name", "?") + " cannot write to " + existing
                    + ". Make sure that " + path
                    + " exists and belongs to etcd's user, and see DISKS in etcd-agent(8)");
        }
    }

    // ---- start inhibitor ----

    /** Returns the location of the start inhibitor. Deleting it allows etcd to start. */
    public Path inhibitorPath() {
        return directory.resolve(INHIBITOR);
    }

    /**
     * Durably prevents etcd from starting. A running etcd is not affected.
     *
     * @param owner identifies the caller for {@link #isStartBlockedBy}; must be a valid file name
     * @param reason a sentence for the operator
     */
    public void blockStart(String owner, String reason) throws IOException {
        Path inhibitor = inhibitorPath();
        if (isStartBlockedBy(owner)) {
            try {
                new AtomicFile(inhibitor.resolve(owner)).write(reason + "\n");
            } catch (IOException e) {
                // The inhibitor is in effect, and a full disk must not prevent the caller's cleanup.
                log.warn("Cannot update the reason in {}: {}", inhibitor, e.toString());
            }
            return;
        }
        if (hasInhibitor()) {
            new AtomicFile(inhibitor.resolve(owner)).write(reason + "\n");
            try (PinnedPath pinned = PinnedPath.ofEntry(inhibitor)) {
                for (Path file : SafeFiles.list(pinned.path())) {
                    if (!file.endsWith(owner)) {
                        deleteRecursively(file);
                    }
                }
            }
            return;
        }
        // Use a rename, so that the inhibitor and its owner file are created atomically.
        Path temporary = directory.resolve(INHIBITOR + ".new");
        deleteRecursively(temporary);
        createDirectory(temporary);
        new AtomicFile(temporary.resolve(owner)).write(reason + "\n");
        // etcd leaves its test file behind if it is killed during the write test.
        SafeFiles.deleteIfExists(inhibitor);
        rename(temporary, inhibitor);
    }

    /** Removes the start inhibitor, if there is one. */
    public void unblockStart() throws IOException {
        if (hasInhibitor()) {
            Path temporary = directory.resolve(INHIBITOR + ".new");
            deleteRecursively(temporary);
            rename(inhibitorPath(), temporary);
            deleteRecursively(temporary);
        }
    }

    /** Removes the start inhibitor if it has this owner, and what a crash has left of creating or removing one. */
    void unblockStartOf(String owner) throws IOException {
        if (isStartBlockedBy(owner)) {
            unblockStart();
            AtomicFile.syncParent(inhibitorPath());
        }
        deleteDurably(directory.resolve(INHIBITOR + ".new"));
    }

    public boolean isStartBlockedBy(String owner) {
        return hasInhibitor() && exists(inhibitorPath().resolve(owner));
    }

    /**
     * Prevents etcd from starting while another host rebuilds the cluster. The inhibitor of another owner is kept,
     * because it must outlast {@link #releaseFromRebuild}.
     *
     * @param source the name of the member on that host
     */
    public void blockStartForRebuild(String source) throws IOException {
        if (!hasInhibitor() || awaitedRebuild().isPresent()) {
            String name = NextStep.sanitizeName(source);
            blockStart(REBUILD_OWNER_PREFIX + name, "The member was stopped for a restore or rebuild on " + name + ".");
        }
    }

    /** Returns the sanitized name from {@link #blockStartForRebuild}, or empty if that is not in effect. */
    public Optional<String> awaitedRebuild() throws IOException {
        if (!hasInhibitor()) {
            return Optional.empty();
        }
        try (PinnedPath inhibitor = PinnedPath.ofEntry(inhibitorPath())) {
            List<String> owners = SafeFiles.list(inhibitor.path()).stream()
                    .map(file -> String.valueOf(file.getFileName()))
                    .sorted()
                    .toList();
            // After a crash during a change of the owner, there are two.
            return owners.stream().allMatch(owner -> owner.contains(REBUILD_OWNER_PREFIX))
                    ? owners.stream()
                            .filter(owner -> owner.startsWith(REBUILD_OWNER_PREFIX))
                            .map(owner -> NextStep.sanitizeName(owner.substring(REBUILD_OWNER_PREFIX.length())))
                            .findFirst()
                    : Optional.empty();
        }
    }

    /** Undoes {@link #blockStartForRebuild}. */
    public void releaseFromRebuild() throws IOException {
        if (awaitedRebuild().isPresent()) {
            unblockStart();
        }
    }

    private boolean hasInhibitor() {
        return Files.isDirectory(inhibitorPath(), LinkOption.NOFOLLOW_LINKS);
    }

    /** Returns the reason that etcd is blocked from starting, or empty if there is no start inhibitor. */
    public Optional<String> startBlockReason() throws IOException {
        if (!hasInhibitor()) {
            return Optional.empty();
        }
        try (PinnedPath inhibitor = PinnedPath.ofEntry(inhibitorPath())) {
            for (Path file : SafeFiles.list(inhibitor.path())) {
                if (Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
                    try (InputStream in = SafeFiles.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
                        String reason = new String(in.readNBytes(MAX_REASON_BYTES), StandardCharsets.UTF_8);
                        return Optional.of(reason.strip().replaceAll("\\p{C}", " "));
                    }
                }
            }
        }
        return Optional.of("No reason was recorded.");
    }

    // ---- moving data aside ----

    /**
     * Moves the data aside, or resumes a move that was interrupted by a crash. The caller must have stopped etcd and
     * blocked its start. {@code member} becomes {@code member.SUFFIX}, and the files of a separate WAL go into a
     * subdirectory named SUFFIX. If that name is taken, a number is appended.
     */
    public void moveAside(String suffix) throws IOException {
        if (!hasInhibitor()) {
            throw new IOException(
                    "cannot move the data aside, because etcd is not blocked from starting by " + inhibitorPath());
        }
        if (exists(member())) {
            rename(member(), unusedPath(directory.resolve(MEMBER + "." + suffix)));
        }
        if (!hasSeparateWal()) {
            return;
        }
        // The files are collected first, so that a crash cannot spread one WAL over two directories.
        Path collected = wal.resolve(suffix + ".partial");
        for (String name : listWalFiles(wal)) {
            createDirectory(collected);
            rename(wal.resolve(name), collected.resolve(name));
        }
        if (exists(collected)) {
            rename(collected, unusedPath(wal.resolve(suffix)));
        }
    }

    /** Returns the directories that {@link #moveAside} has created for the suffix. */
    public List<Path> findMovedAside(String suffix) {
        return Stream.concat(
                        existingPaths(directory.resolve(MEMBER + "." + suffix)),
                        hasSeparateWal() ? existingPaths(wal.resolve(suffix)) : Stream.empty())
                .toList();
    }

    /** Returns whether {@link #moveAside} gives old data such a name. */
    public static boolean isNameOfOldData(String name) {
        return OLD_MEMBER.matcher(name).matches();
    }

    /** Returns the database file of the old data with the given name. */
    public Path oldDatabase(String name) {
        return directory.resolve(name).resolve("snap/db");
    }

    /** Returns the name of the data that was moved aside when the member left, unless the host has had a member since. */
    public Optional<String> findDataAfterLeave() throws IOException {
        if (!isStartBlockedBy(LEAVE_OWNER)) {
            return Optional.empty();
        }
        NavigableMap<FileTime, String> names = new TreeMap<>();
        for (String name : MemberFiles.listNames(directory, OLD_MEMBER)) {
            Path file = oldDatabase(name);
            if (exists(file)) {
                names.put(SafeFiles.readAttributes(file).lastModifiedTime(), name);
            }
        }
        return Optional.ofNullable(names.lastEntry()).map(Map.Entry::getValue);
    }

    private static Stream<Path> existingPaths(Path first) {
        return numberedPaths(first).takeWhile(DataDirectory::exists);
    }

    private static Path unusedPath(Path first) {
        return numberedPaths(first).filter(path -> !exists(path)).findFirst().orElseThrow();
    }

    /** Returns NAME, NAME-2, NAME-3 and so on. */
    private static Stream<Path> numberedPaths(Path first) {
        return Stream.iterate(1, number -> number + 1)
                .map(number -> number == 1 ? first : first.resolveSibling(first.getFileName() + "-" + number));
    }

    // ---- staging ----

    /**
     * Returns the staging directory for new data. It is on the same file systems as the member's data, and etcd ignores
     * it.
     */
    public DataDirectory staging() {
        return relocate(directory.resolve(STAGING), wal.resolve(STAGING).resolve("wal"));
    }

    /** Returns a data directory with the same layout in another place. */
    private DataDirectory relocate(Path newDirectory, Path separateWal) {
        Path newWal = hasSeparateWal() ? separateWal : newDirectory.resolve(directory.relativize(wal));
        return new DataDirectory(newDirectory, Optional.of(newWal), mounts);
    }

    /** Creates the staging directories, accessible only to the current user. */
    public void createStaging() throws IOException {
        createDirectory(staging().directory);
        if (hasSeparateWal()) {
            createDirectory(wal.resolve(STAGING));
        }
    }

    /**
     * The staging directories for a child process, which follows any link. Until this is closed, no other user can
     * redirect their paths.
     */
    public record PinnedStaging(DataDirectory directory, PinnedPath data, PinnedPath walParent) implements Closeable {

        /** Returns where the restore tool must write. {@link #acceptRestored} makes that the staged data. */
        public DataDirectory restoreTarget() {
            return directory.relocate(directory.path().resolve(RESTORED), directory.wal);
        }

        @Override
        public void close() throws IOException {
            try (data) {
                walParent.close();
            }
        }
    }

    /** Pins the staging directories, which must exist. The caller must close the result. */
    public PinnedStaging pinStaging() throws IOException {
        PinnedPath data = PinnedPath.ofPrivateDirectory(staging().directory);
        try {
            PinnedPath walParent = hasSeparateWal() ? PinnedPath.ofPrivateDirectory(wal.resolve(STAGING)) : data;
            return new PinnedStaging(relocate(data.path(), walParent.path().resolve("wal")), data, walParent);
        } catch (IOException e) {
            data.close();
            throw e;
        }
    }

    /** Stages the output of the restore tool. Returns false if it has written no database. */
    public boolean acceptRestored() throws IOException {
        Path restored = staging().directory.resolve(RESTORED);
        if (!exists(MemberFiles.databaseFile(restored))) {
            return false;
        }
        rename(restored.resolve(MEMBER), staging().member());
        return true;
    }

    /** Deletes the staging directories, if any. */
    public void deleteStaging() throws IOException {
        if (exists(staging().directory)) {
            // The rename keeps partly deleted data from being mistaken for staged or partly installed data.
            deleteRecursively(directory.resolve(STAGING + ".deleted"));
            rename(staging().directory, directory.resolve(STAGING + ".deleted"));
        }
        deleteRecursively(directory.resolve(STAGING + ".deleted"));
        if (hasSeparateWal()) {
            deleteRecursively(wal.resolve(STAGING));
        }
    }

    /**
     * Returns whether {@link #installStaged} has moved the old data aside. Returns false after {@link #deleteStaging}.
     */
    public boolean isOldDataMoved() {
        return exists(staging().directory.resolve(OLD_DATA_MOVED));
    }

    /** Returns whether {@link #installStaged} has data to install, or has begun to install it. */
    public boolean hasStagedData() {
        return isOldDataMoved() || exists(MemberFiles.databaseFile(staging().directory));
    }

    /**
     * Replaces the member's data with the staged data and removes the start inhibitor. Can be called again to resume
     * after a crash. The caller must have stopped etcd and blocked its start.
     *
     * @param suffix the suffix for the old data, see {@link #moveAside}
     */
    public void installStaged(String suffix) throws IOException {
        if (!hasStagedData()) {
            throw new IOException("there is no staged data in " + staging().directory);
        }
        DataDirectory staging = staging();
        // The database is installed before a separate WAL. If the database is still staged, nothing has been installed
        // yet.
        if (exists(staging.member())) {
            moveAside(suffix);
            new AtomicFile(staging.directory.resolve(OLD_DATA_MOVED)).write("");
            rename(staging.member(), member());
        }
        if (hasSeparateWal()) {
            for (String name : listWalFiles(staging.wal)) {
                rename(staging.wal.resolve(name), wal.resolve(name));
            }
        }
        unblockStart();
    }

    // ---- file operations ----

    private static List<String> listWalFiles(Path walDirectory) throws IOException {
        return Files.isDirectory(walDirectory) ? MemberFiles.listNames(walDirectory, WAL_FILE) : List.of();
    }

    /** Renames durably. An atomic move never falls back to copying. */
    static void rename(Path source, Path target) throws IOException {
        SafeFiles.move(source, target, StandardCopyOption.ATOMIC_MOVE);
        AtomicFile.syncParent(target);
        AtomicFile.syncParent(source);
        log.debug("Moved {} to {}", source, target);
    }

    /** Deletes a tree, if it exists, so that a power failure does not bring it back. */
    static void deleteDurably(Path path) throws IOException {
        if (exists(path)) {
            deleteRecursively(path);
            AtomicFile.syncParent(path);
        }
    }

    /** Durably creates a directory and its missing parents, with the mode that etcd expects. */
    static void createDirectory(Path path) throws IOException {
        if (!Files.isDirectory(path)) {
            createDirectory(AtomicFile.requireParent(path));
            SafeFiles.createDirectory(
                    path, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            AtomicFile.syncParent(path);
        }
    }

    private static boolean exists(Path path) {
        return Files.exists(path, LinkOption.NOFOLLOW_LINKS);
    }

    /** Returns the bytes available to this user on the data directory's file system. */
    public long usableSpace() throws IOException {
        return Files.getFileStore(nearestExistingPath(directory)).getUsableSpace();
    }

    /** Returns the path or its nearest existing ancestor. */
    private static Path nearestExistingPath(Path path) {
        Path candidate = path;
        while (!Files.exists(candidate)) {
            candidate = AtomicFile.requireParent(candidate);
        }
        return candidate;
    }

    /** Returns the size of the member's data, excluding data that is staged or was moved aside. */
    public long sizeInBytes() throws IOException {
        long total = sizeInBytes(member());
        if (hasSeparateWal()) {
            for (String name : listWalFiles(wal)) {
                total += sizeInBytes(wal.resolve(name));
            }
        }
        return total;
    }

    /**
     * Returns the size of the database, including a snapshot that is being received. The preallocated WAL is excluded.
     */
    public long databaseSizeInBytes() throws IOException {
        return sizeInBytes(AtomicFile.requireParent(MemberFiles.databaseFile(directory)));
    }

    private static long sizeInBytes(Path root) throws IOException {
        if (!Files.isDirectory(root)) {
            return Files.exists(root) ? SafeFiles.readAttributes(root).size() : 0;
        }
        long total = 0;
        for (Path entry : SafeFiles.list(root)) {
            try {
                BasicFileAttributes attributes = SafeFiles.readAttributes(entry, LinkOption.NOFOLLOW_LINKS);
                total += attributes.isDirectory() ? sizeInBytes(entry) : attributes.size();
            } catch (NoSuchFileException ignored) {
                // A running etcd deletes old WAL segments and snapshots.
            }
        }
        return total;
    }
}
