package io.etcdagent.ctl.backup;

import static io.etcdagent.ctl.core.CommandException.usage;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.InterruptHook;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.datadir.snapshot.Proof;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.SavedSnapshot;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.client.AgentClient;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.CopyOption;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.UserPrincipal;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;

/**
 * The destination file of a snapshot. The download goes to a temporary file in the same directory, which is renamed
 * after verification, or deleted on failure or interruption.
 */
public final class SnapshotTarget {

    private static final int WRITABLE_BY_GROUP_OR_OTHERS = 0022;
    private static final int STICKY_BIT = 01000;

    private final Path file;
    private final Path directory;
    private final boolean force;

    /**
     * Creates a target.
     *
     * @param file an absolute path
     * @param force whether to replace an existing file
     */
    public SnapshotTarget(Path file, boolean force) {
        this.file = file;
        this.directory = file.resolveSibling("");
        this.force = force;
    }

    /**
     * Checks that the file can be created, before a snapshot is requested.
     *
     * @param etcdUser the etcd user, or empty if it is root or the current user. This user controls the content of the
     *     snapshot, so it must not be able to redirect the destination as well
     */
    public void validate(Optional<UserPrincipal> etcdUser) throws CommandException, IOException {
        if (Files.isDirectory(file)) {
            throw usage(file + " is a directory.");
        }
        if (!Files.isDirectory(directory)) {
            if (Files.exists(directory)) {
                throw usage(directory + " is not a directory.");
            }
            throw usage(
                    "The directory " + directory + " does not exist.",
                    NextStep.forCaller("To create it", "mkdir " + ShellWords.quote(directory)));
        }
        Optional<Path> unsafePath = etcdUser.isEmpty() ? Optional.empty() : findRedirectable(directory, etcdUser.get());
        if (unsafePath.isPresent()) {
            throw usage("User " + etcdUser.get().getName() + " may be able to modify " + unsafePath.get()
                    + " and redirect " + directory + " to any directory. Choose another one, such as /var/backups.");
        }
        if (Files.isSymbolicLink(file)) {
            // The rename would replace the link and leave its target unchanged.
            throw usage(file + " is a symbolic link. Specify its target instead: " + Files.readSymbolicLink(file));
        }
        if (Files.exists(file) && !Files.isRegularFile(file)) {
            throw usage(file + " is not a regular file.");
        }
        if (Files.exists(file) && !force) {
            throw usage(file + " already exists. Add --force to replace it.");
        }
    }

    /** Returns a directory or symbolic link that the user could modify to redirect the given absolute path. */
    private static Optional<Path> findRedirectable(Path path, UserPrincipal user) throws IOException {
        Path parent = Path.of("/");
        for (Path name : path) {
            Path entry = parent.resolve(name);
            if (isReplaceable(entry, parent, user)) {
                return Optional.of(parent);
            }
            if (Files.isSymbolicLink(entry)) {
                Optional<Path> unsafePath =
                        Files.getOwner(entry, LinkOption.NOFOLLOW_LINKS).equals(user)
                                ? Optional.of(entry)
                                : findRedirectable(parent.resolve(Files.readSymbolicLink(entry)), user);
                if (unsafePath.isPresent()) {
                    return unsafePath;
                }
            }
            parent = entry.toRealPath();
        }
        return Optional.empty();
    }

    /** Returns whether the user may be able to rename an entry. The user is assumed to be in every group. */
    private static boolean isReplaceable(Path entry, Path parent, UserPrincipal user) throws IOException {
        if (Files.getOwner(parent).equals(user)) {
            return true;
        }
        int mode = (Integer) Files.getAttribute(parent, "unix:mode");
        return (mode & WRITABLE_BY_GROUP_OR_OTHERS) != 0
                && ((mode & STICKY_BIT) == 0
                        || Files.getOwner(entry, LinkOption.NOFOLLOW_LINKS).equals(user));
    }

    /**
     * A snapshot on the disk.
     *
     * @param asRequested false if it has another name, because it is not good enough for the one that was requested
     */
    record Saved(SavedSnapshot snapshot, Proof proof, boolean asRequested) {}

    /**
     * Downloads, verifies and saves a snapshot. Only a verified one replaces a file.
     *
     * @throws IOException if there is no complete snapshot, or it cannot be saved
     */
    Saved save(AgentClient agent, ProvenCopy.Choice choice, ProgressLine progress) throws IOException {
        String tempName = "." + file.getFileName() + "."
                + Long.toUnsignedString(ThreadLocalRandom.current().nextLong());
        Path tempFile = directory.resolve(tempName + ".part");
        Path witnessFile = directory.resolve(tempName + ".witness.part");
        Runnable cleanUp = () -> List.of(tempFile, witnessFile).forEach(SnapshotTarget::deleteQuietly);
        InterruptHook interruptHook = new InterruptHook(cleanUp);
        try {
            SnapshotDownloads downloads = new SnapshotDownloads(agent, progress);
            Proof proof = ProvenCopy.take(downloads, choice, tempFile, witnessFile);
            boolean asRequested = proof.isVerified() || (proof.isSuccess() && !Files.exists(file));
            Path saved = asRequested ? file : findFreeName(proof);
            long bytes = Files.size(tempFile);
            publish(tempFile, saved, force && proof.isVerified());
            return new Saved(
                    new SavedSnapshot(saved.toString(), bytes, downloads.copySha256(), proof.isVerified()),
                    proof,
                    asRequested);
        } finally {
            cleanUp.run();
            interruptHook.remove();
        }
    }

    private Path findFreeName(Proof proof) {
        String suffix = (proof.verdict() == Proof.Verdict.CORRUPT
                        ? BackupName.Mark.CORRUPT
                        : BackupName.Mark.UNVERIFIED)
                .suffix();
        return IntStream.iterate(1, number -> number + 1)
                .mapToObj(number -> directory.resolve(file.getFileName() + (number == 1 ? "" : "." + number) + suffix))
                .filter(name -> !Files.exists(name, LinkOption.NOFOLLOW_LINKS))
                .findFirst()
                .orElseThrow();
    }

    private void publish(Path tempFile, Path name, boolean replace) throws IOException {
        try {
            // ATOMIC_MOVE replaces an existing file.
            Files.move(tempFile, name, replace ? new CopyOption[] {StandardCopyOption.ATOMIC_MOVE} : new CopyOption[0]);
        } catch (FileAlreadyExistsException e) {
            throw new IOException(name + " was created during the download. Add --force to replace it", e);
        }
        try (FileChannel channel = FileChannel.open(directory, StandardOpenOption.READ)) {
            channel.force(true);
        }
    }

    private static void deleteQuietly(Path tempFile) {
        try {
            Files.deleteIfExists(tempFile);
        } catch (IOException ignored) {
            // The .part suffix keeps the file from being mistaken for a snapshot.
        }
    }
}
