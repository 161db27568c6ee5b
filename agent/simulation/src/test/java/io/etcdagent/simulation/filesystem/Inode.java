package io.etcdagent.simulation.filesystem;

import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** A file or a directory. A process that has a file open keeps using it after it has been renamed or deleted. */
public final class Inode {

    private final Volume volume;
    private final long number;
    private final boolean directory;
    private final SortedMap<String, Inode> entries = new TreeMap<>();
    private Content content = Content.EMPTY;
    private Content syncedContent = Content.EMPTY;
    private Instant modifiedAt;
    private boolean foreign;

    /** Whether the process that has last locked this file still has it open. */
    private BooleanSupplier locked = () -> false;

    Inode(Volume volume, boolean directory) {
        this.volume = volume;
        this.number = volume.nextInodeNumber();
        this.directory = directory;
        this.modifiedAt = volume.now();
    }

    public Volume volume() {
        return volume;
    }

    public boolean isDirectory() {
        return directory;
    }

    public Content content() {
        return content;
    }

    /** Gives this file to a user other than the agent's. */
    public void giveToOtherUser() {
        foreign = true;
    }

    boolean belongsToOtherUser() {
        return foreign;
    }

    /**
     * Takes the exclusive lock of flock(2), unless another process has it. The lock belongs to the file, not to one of its names.
     *
     * @param open returns whether the caller still has the file open
     */
    public boolean tryLock(BooleanSupplier open) {
        if (locked.getAsBoolean()) {
            return false;
        }
        locked = open;
        return true;
    }

    long number() {
        return number;
    }

    Instant modifiedAt() {
        return modifiedAt;
    }

    void setModifiedAt(Instant time) {
        modifiedAt = time;
    }

    public Collection<String> names() {
        return entries.keySet();
    }

    /** Returns the inode at a path below this directory. */
    public Optional<Inode> find(String path) {
        Inode inode = this;
        for (int start = 0; inode != null && start < path.length(); ) {
            int slash = path.indexOf('/', start);
            int end = slash < 0 ? path.length() : slash;
            inode = end == start ? inode : inode.entries.get(path.substring(start, end));
            start = end + 1;
        }
        return Optional.ofNullable(inode);
    }

    /** Calls the visitor with the path and the inode of each file below this directory. */
    public void forEachFile(String path, BiConsumer<String, Inode> visitor) {
        if (!directory) {
            visitor.accept(path, this);
        }
        entries.forEach((name, entry) -> entry.forEachFile(path + "/" + name, visitor));
    }

    /** Replaces the content of this file. It is not durable until {@link #sync} is called. */
    public Inode write(Content newContent) {
        content = newContent;
        modifiedAt = volume.now();
        return this;
    }

    /** Makes the content of a file or the entries of a directory durable, as fsync(2) does. */
    public void sync() {
        syncedContent = content;
        if (directory) {
            volume.commit(this);
        }
    }

    /** Returns the file with this name in this directory, and creates it if necessary. */
    public Inode createFile(String name) {
        return create(name, false);
    }

    /** Returns the directory at a path below this one, and creates it and its parents if necessary. */
    public Inode createDirectories(String path) {
        Inode inode = this;
        for (String name : path.split("/", -1)) {
            inode = name.isEmpty() ? inode : inode.create(name, true);
        }
        return inode;
    }

    private Inode create(String name, boolean asDirectory) {
        Inode inode = entries.get(name);
        if (inode == null) {
            inode = new Inode(volume, asDirectory);
            volume.log(List.of(this), link(name, inode));
        }
        return inode;
    }

    /** Gives a file a further name in this directory. Like any new entry, it is not durable at once. */
    void createLink(String name, Inode file) {
        volume.log(List.of(this), link(name, file));
    }

    /** Deletes an entry of this directory with everything below it. */
    public void delete(String name) {
        volume.log(List.of(this), link(name, null));
    }

    /** Moves an entry of this directory atomically. */
    public void rename(String name, Inode targetDirectory, String targetName) {
        Inode inode = entries.get(name);
        Runnable restoreSource = link(name, null);
        Runnable restoreTarget = targetDirectory.link(targetName, inode);
        volume.log(List.of(this, targetDirectory), () -> {
            restoreTarget.run();
            restoreSource.run();
        });
    }

    /** Sets or removes an entry, and returns an action that reverts the change. */
    Runnable link(String name, @Nullable Inode inode) {
        Inode previous = inode == null ? entries.remove(name) : entries.put(name, inode);
        modifiedAt = volume.now();
        return () -> link(name, previous);
    }

    /** Reverts each file below this directory to its synced content, unless the kernel happened to write it back. */
    void loseUnsyncedContent(Random random) {
        if (content != syncedContent && random.nextBoolean()) {
            content = syncedContent;
        }
        syncedContent = content;
        entries.values().stream()
                .filter(entry -> entry.volume == volume)
                .forEach(entry -> entry.loseUnsyncedContent(random));
    }

    /** Returns a deep copy without the other volumes that are mounted below this directory. */
    Inode copy() {
        Inode copy = new Inode(volume, directory);
        copy.copyFrom(this);
        return copy;
    }

    /** Copies the files of the source's volume, which may be on another host. Volumes that are mounted here stay. */
    void copyFrom(Inode source) {
        content = source.content;
        syncedContent = source.content;
        modifiedAt = source.modifiedAt;
        Map<String, Inode> previous = Map.copyOf(entries);
        entries.clear();
        source.entries.forEach((name, entry) -> {
            Inode existing = previous.get(name);
            if (entry.volume != source.volume) {
                entries.put(name, volume == source.volume || existing == null ? entry : existing);
                return;
            }
            Inode copy = new Inode(volume, entry.directory);
            if (existing != null) {
                copy.entries.putAll(existing.entries);
            }
            copy.copyFrom(entry);
            entries.put(name, copy);
        });
    }
}
