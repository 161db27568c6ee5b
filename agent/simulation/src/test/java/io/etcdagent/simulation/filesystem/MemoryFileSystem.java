package io.etcdagent.simulation.filesystem;

import java.nio.file.FileStore;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.nio.file.WatchService;
import java.nio.file.attribute.UserPrincipalLookupService;
import java.nio.file.spi.FileSystemProvider;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/** The file system tree of one host. Not thread-safe. */
public final class MemoryFileSystem extends FileSystem {

    /** A callback that runs on the thread performing an operation. It may wait, or throw to prevent the operation. */
    public interface Listener {

        /** Called before every operation. */
        default void beforeAccess() {}

        /** Called before a file or directory is created, written, synced, renamed or deleted. */
        default void beforeChange(String operation, Path path) {}
    }

    private final Supplier<Instant> clock;
    private final List<Volume> volumes = new ArrayList<>();
    private final MemoryProvider provider;

    /** Creates a file system with an empty root volume. */
    public MemoryFileSystem(Supplier<Instant> clock, Listener listener) {
        this.clock = clock;
        volumes.add(new Volume(0, clock));
        provider = new MemoryProvider(rootVolume().root(), listener);
    }

    public Volume rootVolume() {
        return volumes.get(0);
    }

    /** Mounts a new volume as an entry of a directory on the root volume. */
    public Volume mount(String directory, String name) {
        Volume volume = new Volume(volumes.size(), clock);
        volumes.add(volume);
        rootVolume().root().createDirectories(directory).link(name, volume.root());
        rootVolume().commitAll();
        return volume;
    }

    @Override
    public FileSystemProvider provider() {
        return provider;
    }

    @Override
    public Path getPath(String first, String... more) {
        return new MemoryPath(this, Path.of(first, more));
    }

    @Override
    public PathMatcher getPathMatcher(String syntaxAndPattern) {
        PathMatcher matcher = FileSystems.getDefault().getPathMatcher(syntaxAndPattern);
        return path -> matcher.matches(Path.of(path.toString()));
    }

    @Override
    public Iterable<Path> getRootDirectories() {
        return List.of(getPath("/"));
    }

    @Override
    public Iterable<FileStore> getFileStores() {
        return List.copyOf(volumes);
    }

    @Override
    public String getSeparator() {
        return "/";
    }

    @Override
    public boolean isOpen() {
        return true;
    }

    @Override
    public boolean isReadOnly() {
        return false;
    }

    @Override
    public Set<String> supportedFileAttributeViews() {
        return Set.of("basic", "unix");
    }

    @Override
    public void close() {
        throw new UnsupportedOperationException();
    }

    @Override
    public UserPrincipalLookupService getUserPrincipalLookupService() {
        throw new UnsupportedOperationException();
    }

    @Override
    public WatchService newWatchService() {
        throw new UnsupportedOperationException();
    }
}
