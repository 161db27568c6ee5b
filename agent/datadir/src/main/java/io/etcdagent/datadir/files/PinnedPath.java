package io.etcdagent.datadir.files;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import java.io.Closeable;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.SecureDirectoryStream;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributeView;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * A path to an existing file or directory that no other user can redirect while this object is open.
 *
 * <p>A path is <em>exposed</em> from the first directory on in which a user other than root can replace its next name.
 * From there on, root follows only its own symbolic links, opens each name relative to its open parent with
 * O_NOFOLLOW, and keeps the last one open. The pinned path is then {@code /proc/PID/fd/N}, which the kernel resolves to
 * the open file whatever has been renamed since. Unlike a {@link SecureDirectoryStream}, such a path also serves for
 * mkdir(2), readlink(2) and child processes.
 *
 * <p>Any other path is used as it is. So are all paths if this process is not root, because it then has no privilege
 * that etcd's user lacks, and those of other file system providers, which have no other users.
 */
public final class PinnedPath implements Closeable {

    /** The most symbolic links that are followed in one path, as in the kernel (path_resolution(7)). */
    private static final int MAX_LINKS = 40;

    /** File mode bits (inode(7)). */
    private static final int GROUP_OR_WORLD_WRITABLE = 0022;

    private static final int STICKY = 01000;

    /** How long to wait for a tick of the clock that the kernel takes a ctime from. A tick takes up to 10 ms. */
    private static final Duration TICK_DELAY = Duration.ofMillis(20);

    private static final Pattern MAGIC_LINK = Pattern.compile("/proc/\\d+/(?:root|fd/\\d+)");

    private static final String LINK_ATTRIBUTES = "unix:uid,ino,ctime";

    private final Path original;
    private final Path path;
    private final @Nullable SeekableByteChannel handle;

    private PinnedPath(Path original, Path path, @Nullable SeekableByteChannel handle) {
        this.original = original;
        this.path = path;
        this.handle = handle;
    }

    /**
     * Pins a regular file or a directory. The entries of a directory are not pinned with it.
     *
     * @throws UntrustedLinkException if the path leads through a link that must not be followed
     */
    public static PinnedPath of(Path path) throws IOException {
        return isEnforced(path) ? pin(path, resolveLinks(path)) : new PinnedPath(path, path, null);
    }

    /** Like {@link #of}, but the last name must not be a link where it is exposed, not even one of root. */
    public static PinnedPath ofEntry(Path path) throws IOException {
        Path parent = isEnforced(path) ? path.toAbsolutePath().getParent() : null;
        return parent == null
                ? of(path)
                : pin(path, resolveLinks(parent).resolve(path.getName(path.getNameCount() - 1)));
    }

    /**
     * Like {@link #ofEntry}, for the directory of a program that follows any link in it.
     *
     * @throws IOException if this process is root and another user can write the directory
     */
    public static PinnedPath ofPrivateDirectory(Path directory) throws IOException {
        PinnedPath pinned = ofEntry(directory);
        try {
            if (isEnforced(directory) && !Permissions.of(pinned.path).isWritableOnlyByRoot()) {
                throw new IOException(directory + " was not created by root, or another user can write it. Delete it");
            }
            return pinned;
        } catch (IOException e) {
            pinned.close();
            throw pinned.translate(e);
        }
    }

    /** Returns the path to use. It is also valid in child processes, but only until {@link #close}. */
    public Path path() {
        return path;
    }

    @Override
    public void close() throws IOException {
        if (handle != null) {
            handle.close();
        }
    }

    static boolean isEnforced(Path path) {
        return CurrentUser.isRoot() && path.getFileSystem().equals(FileSystems.getDefault());
    }

    // ---- symbolic links ----

    /**
     * Returns the absolute path without links. It need not exist. A link that appears afterwards is rejected by {@link
     * #pin}.
     */
    static Path resolveLinks(Path path) throws IOException {
        Path root = Path.of("/");
        Path resolved = root;
        List<Path> remaining = names(path.toAbsolutePath());
        int links = 0;
        while (!remaining.isEmpty()) {
            Path entry = resolved.resolve(remaining.remove(0)).normalize();
            if (!Files.isSymbolicLink(entry) || isMagicLink(entry)) {
                resolved = entry;
                continue;
            }
            if (++links > MAX_LINKS) {
                throw new FileSystemException(path.toString(), null, "Too many levels of symbolic links");
            }
            Path target = findExposed(entry).isPresent() ? readLinkOfRoot(entry) : Files.readSymbolicLink(entry);
            remaining.addAll(0, names(target));
            resolved = target.isAbsolute() ? root : resolved;
        }
        return resolved;
    }

    private static List<Path> names(Path path) {
        List<Path> names = new ArrayList<>();
        path.forEach(names::add);
        return names;
    }

    /** Returns whether this is a /proc link to a directory, which only the kernel can follow: its text is no path. */
    private static boolean isMagicLink(Path link) {
        return MAGIC_LINK.matcher(link.toString()).matches() && Files.isDirectory(link);
    }

    /**
     * Reads an exposed link, provided that it is root's. The other user could exchange it for the duration of the read,
     * but a rename changes its ctime, unless the previous change was within the same tick of the kernel's clock.
     */
    private static Path readLinkOfRoot(Path link) throws IOException {
        Path parent = Objects.requireNonNull(link.getParent());
        try (PinnedPath directory = pin(parent, parent)) {
            Path entry = directory.path.resolve(parent.relativize(link));
            Map<String, Object> before = Files.readAttributes(entry, LINK_ATTRIBUTES, NOFOLLOW_LINKS);
            if (!Objects.equals(before.get("uid"), 0)) {
                throw new UntrustedLinkException(link);
            }
            awaitNextTick();
            Path target = Files.readSymbolicLink(entry);
            if (!before.equals(Files.readAttributes(entry, LINK_ATTRIBUTES, NOFOLLOW_LINKS))) {
                throw new UntrustedLinkException(link);
            }
            return target;
        }
    }

    private static void awaitNextTick() throws InterruptedIOException {
        try {
            Thread.sleep(TICK_DELAY.toMillis());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while reading a symbolic link");
        }
    }

    // ---- exposure ----

    private record Permissions(int owner, int mode) {

        static Permissions of(Path path) throws IOException {
            Map<String, Object> attributes = Files.readAttributes(path, "unix:uid,mode");
            return new Permissions((Integer) Objects.requireNonNull(attributes.get("uid")), (Integer)
                    Objects.requireNonNull(attributes.get("mode")));
        }

        /** Returns whether only root can write. The group bits also cover ACLs, whose mask they are (acl(5)). */
        boolean isWritableOnlyByRoot() {
            return owner == 0 && (mode & GROUP_OR_WORLD_WRITABLE) == 0;
        }

        /** Returns whether only root can replace an entry of this directory. In /tmp, that depends on its owner. */
        boolean protects(Path entry) throws IOException {
            return isWritableOnlyByRoot()
                    || (owner == 0
                            && (mode & STICKY) != 0
                            && Files.exists(entry, NOFOLLOW_LINKS)
                            && Files.getAttribute(entry, "unix:uid", NOFOLLOW_LINKS)
                                    .equals(0));
        }
    }

    /** Returns the first directory in which another user can replace the next name of a path without links. */
    private static Optional<Path> findExposed(Path resolved) throws IOException {
        // What is above a pinned directory does not matter. In an unprivileged container, /proc is not even root's.
        Path directory = resolved;
        while (directory.getNameCount() > 0 && !isMagicLink(directory)) {
            directory = Objects.requireNonNull(directory.getParent());
        }
        for (Path name : names(resolved).subList(directory.getNameCount(), resolved.getNameCount())) {
            if (!Files.isDirectory(directory)) {
                // Only root can change that, so the operation on the path fails with the usual error.
                return Optional.empty();
            }
            if (!Permissions.of(directory).protects(directory.resolve(name))) {
                return Optional.of(directory);
            }
            directory = directory.resolve(name);
        }
        return Optional.empty();
    }

    // ---- pinning ----

    private static PinnedPath pin(Path original, Path resolved) throws IOException {
        Optional<Path> exposed = findExposed(resolved);
        if (exposed.isEmpty()) {
            return new PinnedPath(original, resolved, null);
        }
        SeekableByteChannel handle;
        try (DirectoryStream<Path> start = Files.newDirectoryStream(exposed.get())) {
            if (!(start instanceof SecureDirectoryStream<Path> directory)) {
                throw new IOException("this Java runtime cannot open " + original + " safely");
            }
            handle = openBelow(directory, exposed.get().relativize(resolved));
        } catch (FileSystemException e) {
            throw withFiles(e, original.toString(), null);
        }
        try {
            return new PinnedPath(original, findDescriptor(handle, resolved), handle);
        } catch (IOException e) {
            handle.close();
            throw e;
        }
    }

    private static SeekableByteChannel openBelow(SecureDirectoryStream<Path> directory, Path relative)
            throws IOException {
        Path name = relative.getName(0);
        // O_NOFOLLOW is what rejects a link. The type is checked because opening a FIFO would block.
        BasicFileAttributes attributes = directory
                .getFileAttributeView(name, BasicFileAttributeView.class, NOFOLLOW_LINKS)
                .readAttributes();
        if (attributes.isSymbolicLink()) {
            throw new FileSystemException(name.toString(), null, "A part of the path is a symbolic link");
        }
        if (relative.getNameCount() == 1 && !attributes.isOther()) {
            return directory.newByteChannel(name, Set.of(StandardOpenOption.READ, NOFOLLOW_LINKS));
        }
        if (!attributes.isDirectory()) {
            throw new NotDirectoryException(name.toString());
        }
        try (SecureDirectoryStream<Path> next = directory.newDirectoryStream(name, NOFOLLOW_LINKS)) {
            return openBelow(next, relative.subpath(1, relative.getNameCount()));
        }
    }

    /**
     * Returns {@code /proc/PID/fd/N} for an open file. Java does not disclose N, and other threads may have the same
     * file open, so the descriptor is marked with a random offset, which proc_pid_fdinfo(5) shows.
     */
    private static Path findDescriptor(SeekableByteChannel handle, Path file) throws IOException {
        int mark = ThreadLocalRandom.current().nextInt(1 << 30, Integer.MAX_VALUE);
        handle.position(mark);
        Path process = Path.of("/proc/self").toRealPath();
        try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(process.resolve("fd"))) {
            for (Path descriptor : descriptors) {
                if (isMarked(descriptor, file, mark)) {
                    return descriptor;
                }
            }
        } catch (DirectoryIteratorException e) {
            throw e.getCause();
        }
        throw new IOException(file + " was renamed or deleted while it was being opened");
    }

    private static boolean isMarked(Path descriptor, Path file, int mark) {
        try {
            return Objects.equals(Files.readSymbolicLink(descriptor).getFileName(), file.getFileName())
                    && Files.readString(Path.of("/proc/self/fdinfo/" + descriptor.getFileName()))
                            .startsWith("pos:\t" + mark + "\n");
        } catch (IOException e) {
            // Another thread has closed this descriptor.
            return false;
        }
    }

    // ---- errors ----

    /** Returns the error of an operation on or below the pinned path, as if the original path had been used. */
    IOException translate(IOException error) {
        return error instanceof FileSystemException e && !path.equals(original)
                ? withFiles(e, translate(e.getFile()), translate(e.getOtherFile()))
                : error;
    }

    private @Nullable String translate(@Nullable String file) {
        return file != null && (file + "/").startsWith(path + "/")
                ? original + file.substring(path.toString().length())
                : file;
    }

    /** Copies an error. Its type is kept, because that is how callers tell the causes apart. */
    static FileSystemException withFiles(FileSystemException e, @Nullable String file, @Nullable String otherFile) {
        if (e instanceof NoSuchFileException) {
            return new NoSuchFileException(file, otherFile, e.getReason());
        }
        if (e instanceof AccessDeniedException) {
            return new AccessDeniedException(file, otherFile, e.getReason());
        }
        if (e instanceof FileAlreadyExistsException) {
            return new FileAlreadyExistsException(file, otherFile, e.getReason());
        }
        if (e instanceof NotDirectoryException) {
            return new NotDirectoryException(file);
        }
        if (e instanceof DirectoryNotEmptyException) {
            return new DirectoryNotEmptyException(file);
        }
        return new FileSystemException(file, otherFile, e.getReason());
    }
}
