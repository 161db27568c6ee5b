package io.etcdagent.simulation.filesystem;

import java.io.IOException;
import java.net.URI;
import java.nio.channels.FileChannel;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.AccessMode;
import java.nio.file.AtomicMoveNotSupportedException;
import java.nio.file.CopyOption;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileStore;
import java.nio.file.FileSystem;
import java.nio.file.FileSystemException;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.FileAttributeView;
import java.nio.file.spi.FileSystemProvider;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** Implements the operations of a {@link MemoryFileSystem}, with the errors that Linux returns. */
final class MemoryProvider extends FileSystemProvider {

    static final String NO_SPACE = "No space left on device";

    /**
     * Omits the stack trace, because this exception is created by every {@code Files.exists} call on a missing file.
     */
    private static final class MissingFileException extends NoSuchFileException {
        private static final long serialVersionUID = 1;

        private MissingFileException(Path path) {
            super(path.toString());
        }

        @Override
        public synchronized Throwable fillInStackTrace() {
            return this;
        }
    }

    private record Listing(List<Path> paths) implements DirectoryStream<Path> {
        @Override
        public Iterator<Path> iterator() {
            return paths.iterator();
        }

        @Override
        public void close() {
            // There is nothing to release.
        }
    }

    private final Inode root;
    private final MemoryFileSystem.Listener listener;

    MemoryProvider(Inode root, MemoryFileSystem.Listener listener) {
        this.root = root;
        this.listener = listener;
    }

    private Optional<Inode> find(Path path) {
        listener.beforeAccess();
        return root.find(path.toString());
    }

    private Inode require(Path path) throws NoSuchFileException {
        return find(path).orElseThrow(() -> new MissingFileException(path));
    }

    private Inode requireDirectory(Path path) throws IOException {
        Inode inode = require(path);
        if (!inode.isDirectory()) {
            throw new NotDirectoryException(path.toString());
        }
        return inode;
    }

    private Inode parentOf(Path path) throws IOException {
        return requireDirectory(Objects.requireNonNull(path.getParent()));
    }

    private static String nameOf(Path path) {
        return String.valueOf(path.getFileName());
    }

    /** Returns the directory in which a new entry can be created. */
    private Inode prepareCreation(Path path) throws IOException {
        listener.beforeChange("create", path);
        Inode parent = parentOf(path);
        if (find(path).isPresent()) {
            throw new FileAlreadyExistsException(path.toString());
        }
        if (parent.volume().isFull()) {
            throw new FileSystemException(path.toString(), null, NO_SPACE);
        }
        return parent;
    }

    private FileChannel open(Path path, Set<? extends OpenOption> options, boolean interruptible) throws IOException {
        boolean create = options.contains(StandardOpenOption.CREATE_NEW)
                || (options.contains(StandardOpenOption.CREATE) && find(path).isEmpty());
        Inode inode = create ? prepareCreation(path).createFile(nameOf(path)) : require(path);
        if (inode.isDirectory() && options.contains(StandardOpenOption.WRITE)) {
            throw new FileSystemException(path.toString(), null, "Is a directory");
        }
        FileChannel channel = new MemoryChannel(path, inode, listener, interruptible);
        if (options.contains(StandardOpenOption.TRUNCATE_EXISTING)) {
            channel.truncate(0);
        }
        return options.contains(StandardOpenOption.APPEND) ? channel.position(channel.size()) : channel;
    }

    @Override
    public FileChannel newFileChannel(Path path, Set<? extends OpenOption> options, FileAttribute<?>... attributes)
            throws IOException {
        return open(path, options, true);
    }

    @Override
    public SeekableByteChannel newByteChannel(
            Path path, Set<? extends OpenOption> options, FileAttribute<?>... attributes) throws IOException {
        return open(path, options, false);
    }

    @Override
    public DirectoryStream<Path> newDirectoryStream(Path directory, DirectoryStream.Filter<? super Path> filter)
            throws IOException {
        List<Path> paths = new ArrayList<>();
        for (String name : requireDirectory(directory).names()) {
            Path path = directory.resolve(name);
            if (filter.accept(path)) {
                paths.add(path);
            }
        }
        return new Listing(paths);
    }

    @Override
    public void createDirectory(Path directory, FileAttribute<?>... attributes) throws IOException {
        prepareCreation(directory).createDirectories(nameOf(directory));
    }

    @Override
    public void createLink(Path link, Path existing) throws IOException {
        Inode parent = prepareCreation(link);
        Inode file = require(existing);
        if (file.isDirectory() || file.volume() != parent.volume()) {
            throw new FileSystemException(
                    link.toString(),
                    existing.toString(),
                    file.isDirectory() ? "Operation not permitted" : "Invalid cross-device link");
        }
        parent.createLink(nameOf(link), file);
    }

    @Override
    public void delete(Path path) throws IOException {
        listener.beforeChange("delete", path);
        if (!require(path).names().isEmpty()) {
            throw new DirectoryNotEmptyException(path.toString());
        }
        parentOf(path).delete(nameOf(path));
    }

    @Override
    public void move(Path source, Path target, CopyOption... options) throws IOException {
        listener.beforeChange("rename", source);
        Inode inode = require(source);
        Inode targetParent = parentOf(target);
        if (inode.volume() != targetParent.volume()) {
            throw new AtomicMoveNotSupportedException(
                    source.toString(), target.toString(), "Invalid cross-device link");
        }
        Inode replaced = find(target).orElse(null);
        if (replaced != null) {
            List<CopyOption> optionList = List.of(options);
            if (!optionList.contains(StandardCopyOption.ATOMIC_MOVE)
                    && !optionList.contains(StandardCopyOption.REPLACE_EXISTING)) {
                throw new FileAlreadyExistsException(target.toString());
            }
            if (replaced.isDirectory() != inode.isDirectory()
                    || !replaced.names().isEmpty()) {
                throw new FileSystemException(source.toString(), target.toString(), "The target cannot be replaced");
            }
        }
        parentOf(source).rename(nameOf(source), targetParent, nameOf(target));
    }

    @Override
    public boolean isSameFile(Path first, Path second) throws IOException {
        return first.equals(second) || require(first) == require(second);
    }

    @Override
    public FileStore getFileStore(Path path) throws IOException {
        return require(path).volume();
    }

    @Override
    public void checkAccess(Path path, AccessMode... modes) throws IOException {
        require(path);
    }

    @Override
    public <V extends FileAttributeView> V getFileAttributeView(Path path, Class<V> type, LinkOption... options) {
        return type.cast(new InodeAttributes(find(path.normalize()).orElseThrow()));
    }

    @Override
    public <A extends BasicFileAttributes> A readAttributes(Path path, Class<A> type, LinkOption... options)
            throws IOException {
        return type.cast(new InodeAttributes(require(path)));
    }

    @Override
    public Map<String, Object> readAttributes(Path path, String names, LinkOption... options) throws IOException {
        InodeAttributes attributes = new InodeAttributes(require(path));
        Map<String, Object> values = new TreeMap<>();
        for (String name : names.substring(names.indexOf(':') + 1).split(",", -1)) {
            values.put(name, attributes.get(name));
        }
        return values;
    }

    /** There are no symbolic links. The file that stands for {@code /proc/PID/exe} leads to itself. */
    @Override
    public Path readSymbolicLink(Path link) throws IOException {
        require(link);
        return link;
    }

    @Override
    public String getScheme() {
        return "simulated";
    }

    @Override
    public boolean isHidden(Path path) {
        return false;
    }

    // The agent does not use the following methods.

    @Override
    public void copy(Path source, Path target, CopyOption... options) {
        throw new UnsupportedOperationException();
    }

    @Override
    public void setAttribute(Path path, String attribute, Object value, LinkOption... options) {
        throw new UnsupportedOperationException();
    }

    @Override
    public FileSystem newFileSystem(URI uri, Map<String, ?> environment) {
        throw new UnsupportedOperationException();
    }

    @Override
    public FileSystem getFileSystem(URI uri) {
        throw new UnsupportedOperationException();
    }

    @Override
    public Path getPath(URI uri) {
        throw new UnsupportedOperationException();
    }
}
