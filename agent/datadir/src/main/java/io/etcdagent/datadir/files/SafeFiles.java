package io.etcdagent.datadir.files;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.CopyOption;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributeView;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The operations of {@link Files}, for paths that another user may be able to modify. Each acts on one name in a
 * {@linkplain PinnedPath pinned} directory, so there is no moment at which that user could redirect it. Where {@code
 * Files} would follow that user's symbolic link for root, these throw {@link UntrustedLinkException}.
 *
 * <p>A test such as {@link Files#exists} needs no counterpart, because whatever is then done with the file is safe.
 */
public final class SafeFiles {

    /** The depth limit of a recursive deletion, far beyond etcd's directories. Each level takes a file descriptor. */
    private static final int MAX_DEPTH = 32;

    private SafeFiles() {}

    private interface Operation<T> {
        T apply(Path entry, LinkOption... options) throws IOException;
    }

    /** Applies an operation to a directory entry, which may be a link. */
    private static <T> T onEntry(Path path, Operation<T> operation) throws IOException {
        Path parent = PinnedPath.isEnforced(path) ? path.toAbsolutePath().getParent() : null;
        if (parent == null) {
            return operation.apply(path, NOFOLLOW_LINKS);
        }
        try (PinnedPath directory = pinParent(parent, path)) {
            try {
                return operation.apply(directory.path().resolve(path.getName(path.getNameCount() - 1)), NOFOLLOW_LINKS);
            } catch (IOException e) {
                throw directory.translate(e);
            }
        }
    }

    private static PinnedPath pinParent(Path parent, Path path) throws IOException {
        try {
            return PinnedPath.of(parent);
        } catch (FileSystemException e) {
            throw PinnedPath.withFiles(e, path.toString(), null);
        }
    }

    /** Applies an operation to the file that a path leads to, unless the options say not to follow a link. */
    private static <T> T onTarget(Path path, Operation<T> operation, LinkOption... options) throws IOException {
        if (options.length > 0) {
            return onEntry(path, operation);
        }
        if (!PinnedPath.isEnforced(path)) {
            return operation.apply(path);
        }
        try {
            return onEntry(PinnedPath.resolveLinks(path), operation);
        } catch (FileSystemException e) {
            throw PinnedPath.withFiles(e, path.toString(), null);
        }
    }

    /** Throws {@link UntrustedLinkException} if the path leads through such a link now. It need not exist. */
    public static void checkLinks(Path path) throws IOException {
        if (PinnedPath.isEnforced(path)) {
            PinnedPath.resolveLinks(path);
        }
    }

    // ---- attributes ----

    public static BasicFileAttributes readAttributes(Path path, LinkOption... options) throws IOException {
        return onTarget(path, (file, links) -> Files.readAttributes(file, BasicFileAttributes.class, links), options);
    }

    public static Map<String, Object> readAttributes(Path path, String names) throws IOException {
        return onTarget(path, (file, links) -> Files.readAttributes(file, names, links));
    }

    public static void setLastModifiedTime(Path path, FileTime time) throws IOException {
        onTarget(path, (file, links) -> {
            Files.getFileAttributeView(file, BasicFileAttributeView.class, links)
                    .setTimes(time, null, null);
            return file;
        });
    }

    // ---- contents ----

    /** Opens a file or a directory. Only a file that is opened for reading may be a link. */
    public static FileChannel open(Path path, Set<? extends OpenOption> options, FileAttribute<?>... attributes)
            throws IOException {
        Operation<FileChannel> open = (file, links) -> {
            Set<OpenOption> allOptions = new HashSet<>(options);
            allOptions.addAll(List.of(links));
            return FileChannel.open(file, allOptions, attributes);
        };
        return options.contains(StandardOpenOption.WRITE) ? onEntry(path, open) : onTarget(path, open);
    }

    /** Creates a file that only its owner can read, and opens it for writing. Fails if the file exists. */
    public static FileChannel createPrivateFile(Path path) throws IOException {
        return open(
                path,
                Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    }

    public static InputStream newInputStream(Path path, LinkOption... options) throws IOException {
        return onTarget(path, Files::newInputStream, options);
    }

    public static byte[] readAllBytes(Path path) throws IOException {
        try (InputStream input = newInputStream(path)) {
            return input.readAllBytes();
        }
    }

    /** Reads a file that must be valid UTF-8. */
    public static String readString(Path path) throws IOException {
        return StandardCharsets.UTF_8
                .newDecoder()
                .decode(ByteBuffer.wrap(readAllBytes(path)))
                .toString();
    }

    // ---- directories ----

    /** Returns the entries of a directory, sorted by name. */
    public static List<Path> list(Path directory) throws IOException {
        try (PinnedPath pinned = PinnedPath.of(directory)) {
            try (Stream<Path> entries = Files.list(pinned.path())) {
                return entries.map(entry -> directory.resolve(entry.getName(entry.getNameCount() - 1)))
                        .sorted()
                        .toList();
            } catch (UncheckedIOException e) {
                throw pinned.translate(Objects.requireNonNull(e.getCause()));
            } catch (IOException e) {
                throw pinned.translate(e);
            }
        }
    }

    public static void createDirectory(Path path, FileAttribute<?>... attributes) throws IOException {
        onEntry(path, (entry, links) -> Files.createDirectory(entry, attributes));
    }

    /** Creates a hard link. */
    public static void createLink(Path link, Path existing) throws IOException {
        onEntry(link, (to, targetLinks) -> onEntry(existing, (from, sourceLinks) -> Files.createLink(to, from)));
    }

    public static void move(Path source, Path target, CopyOption... options) throws IOException {
        onEntry(source, (from, sourceLinks) -> onEntry(target, (to, targetLinks) -> Files.move(from, to, options)));
    }

    /** Deletes a file, a link or an empty directory, if it exists. */
    public static void deleteIfExists(Path path) throws IOException {
        try {
            onEntry(path, (entry, links) -> Files.deleteIfExists(entry));
        } catch (NoSuchFileException ignored) {
            // Its directory does not exist either.
        }
    }

    /** Deletes a file, a link or a directory with its contents, if it exists. Never descends into a link. */
    public static void deleteRecursively(Path path) throws IOException {
        deleteRecursively(path, MAX_DEPTH);
    }

    private static void deleteRecursively(Path path, int maxDepth) throws IOException {
        if (maxDepth > 0 && Files.isDirectory(path, NOFOLLOW_LINKS)) {
            try (PinnedPath directory = PinnedPath.ofEntry(path)) {
                try {
                    for (Path entry : list(directory.path())) {
                        deleteRecursively(entry, maxDepth - 1);
                    }
                } catch (IOException e) {
                    throw directory.translate(e);
                }
            }
        }
        if (Files.exists(path, NOFOLLOW_LINKS)) {
            deleteIfExists(path);
        }
    }
}
