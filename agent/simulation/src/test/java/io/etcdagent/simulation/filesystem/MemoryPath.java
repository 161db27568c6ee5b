package io.etcdagent.simulation.filesystem;

import java.io.IOException;
import java.net.URI;
import java.nio.file.FileSystem;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.ProviderMismatchException;
import java.nio.file.WatchEvent;
import java.nio.file.WatchKey;
import java.nio.file.WatchService;
import org.jspecify.annotations.Nullable;

/**
 * A path in a {@link MemoryFileSystem}.
 *
 * @param syntax the same path in the default file system, which is never accessed
 */
record MemoryPath(MemoryFileSystem fileSystem, Path syntax) implements Path {

    private Path wrap(Path path) {
        return new MemoryPath(fileSystem, path);
    }

    private @Nullable Path wrapNullable(@Nullable Path path) {
        return path == null ? null : wrap(path);
    }

    private static Path unwrap(Path path) {
        if (path instanceof MemoryPath memoryPath) {
            return memoryPath.syntax;
        }
        throw new ProviderMismatchException(path + " is not a simulated path");
    }

    @Override
    public FileSystem getFileSystem() {
        return fileSystem;
    }

    @Override
    public boolean isAbsolute() {
        return syntax.isAbsolute();
    }

    @Override
    public @Nullable Path getRoot() {
        return wrapNullable(syntax.getRoot());
    }

    @Override
    public @Nullable Path getFileName() {
        return wrapNullable(syntax.getFileName());
    }

    @Override
    public @Nullable Path getParent() {
        return wrapNullable(syntax.getParent());
    }

    @Override
    public int getNameCount() {
        return syntax.getNameCount();
    }

    @Override
    public Path getName(int index) {
        return wrap(syntax.getName(index));
    }

    @Override
    public Path subpath(int beginIndex, int endIndex) {
        return wrap(syntax.subpath(beginIndex, endIndex));
    }

    @Override
    public boolean startsWith(Path other) {
        return other instanceof MemoryPath path && syntax.startsWith(path.syntax);
    }

    @Override
    public boolean endsWith(Path other) {
        return other instanceof MemoryPath path && syntax.endsWith(path.syntax);
    }

    @Override
    public Path normalize() {
        return wrap(syntax.normalize());
    }

    @Override
    public Path resolve(Path other) {
        return wrap(syntax.resolve(unwrap(other)));
    }

    @Override
    public Path relativize(Path other) {
        return wrap(syntax.relativize(unwrap(other)));
    }

    @Override
    public Path toAbsolutePath() {
        return isAbsolute() ? this : fileSystem.getPath("/").resolve(this);
    }

    @Override
    public Path toRealPath(LinkOption... options) throws IOException {
        fileSystem.provider().checkAccess(this);
        return toAbsolutePath().normalize();
    }

    @Override
    public int compareTo(Path other) {
        return syntax.compareTo(unwrap(other));
    }

    @Override
    public URI toUri() {
        throw new UnsupportedOperationException();
    }

    @Override
    public WatchKey register(WatchService watcher, WatchEvent.Kind<?>[] events, WatchEvent.Modifier... modifiers) {
        throw new UnsupportedOperationException();
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof MemoryPath path && fileSystem == path.fileSystem && syntax.equals(path.syntax);
    }

    /** Excludes the identity hash of the file system, which would make the order of a hash map differ between runs. */
    @Override
    public int hashCode() {
        return syntax.hashCode();
    }

    @Override
    public String toString() {
        return syntax.toString();
    }
}
