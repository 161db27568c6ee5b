package io.etcdagent.simulation.filesystem;

import java.nio.file.FileStore;
import java.nio.file.attribute.FileAttributeView;
import java.nio.file.attribute.FileStoreAttributeView;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import java.util.function.Supplier;

/**
 * A mounted volume with a journaling file system. Changes to directories are atomic and become durable in order, at the
 * latest when an affected directory is synced. The content of a file becomes durable independently of its name.
 */
public final class Volume extends FileStore {

    private static final long TOTAL_BYTES = 100L << 30;
    private static final long FREE_BYTES = 80L << 30;

    /** The state of a volume at one moment, like a snapshot of a virtual disk. */
    public record Image(Inode root) {}

    private record Change(List<Inode> directories, Runnable undo) {}

    private final long device;
    private final Supplier<Instant> clock;
    private final List<Change> uncommittedChanges = new ArrayList<>();
    private final Inode root;
    private long inodeCount;
    private long changeCount;
    private boolean full;
    private long freeBytes = FREE_BYTES;

    Volume(long device, Supplier<Instant> clock) {
        this.device = device;
        this.clock = clock;
        this.root = new Inode(this, true);
    }

    public Inode root() {
        return root;
    }

    public boolean isFull() {
        return full;
    }

    /** While the volume is full, the agent can rename and delete files, but not create or write them. */
    public void setFull(boolean newFull) {
        full = newFull;
    }

    /** Sets the free space that is reported, or restores the default. Writes succeed regardless. */
    public void limitUsableSpace(OptionalLong bytes) {
        freeBytes = bytes.orElse(FREE_BYTES);
    }

    /** Returns a number that increases with every change to a directory. */
    public long changeCount() {
        return changeCount;
    }

    /** Discards a random subset of the unsynced changes. */
    public void cutPower(Random random) {
        int survivingCount = random.nextInt(uncommittedChanges.size() + 1);
        for (int i = uncommittedChanges.size() - 1; i >= survivingCount; i--) {
            uncommittedChanges.get(i).undo().run();
        }
        root.loseUnsyncedContent(random);
        commitAll();
    }

    public Image saveImage() {
        return new Image(root.copy());
    }

    /** Replaces all files with those of an image of this volume, or of the same volume of another host. */
    public void restore(Image image) {
        root.copyFrom(image.root());
        commitAll();
    }

    /** Makes all changes to directories durable. */
    public void commitAll() {
        uncommittedChanges.clear();
        changeCount++;
    }

    void log(List<Inode> directories, Runnable undo) {
        uncommittedChanges.add(new Change(directories, undo));
        changeCount++;
    }

    void commit(Inode directory) {
        int count = uncommittedChanges.size();
        while (count > 0 && !uncommittedChanges.get(count - 1).directories().contains(directory)) {
            count--;
        }
        uncommittedChanges.subList(0, count).clear();
    }

    long device() {
        return device;
    }

    long nextInodeNumber() {
        return ++inodeCount;
    }

    Instant now() {
        return clock.get();
    }

    @Override
    public String name() {
        return "volume" + device;
    }

    @Override
    public String type() {
        return "simulated";
    }

    @Override
    public boolean isReadOnly() {
        return false;
    }

    @Override
    public long getTotalSpace() {
        return TOTAL_BYTES;
    }

    @Override
    public long getUsableSpace() {
        return full ? 0 : freeBytes;
    }

    @Override
    public long getUnallocatedSpace() {
        return getUsableSpace();
    }

    @Override
    public boolean supportsFileAttributeView(Class<? extends FileAttributeView> viewType) {
        return false;
    }

    @Override
    public boolean supportsFileAttributeView(String viewName) {
        return false;
    }

    @Override
    public <V extends FileStoreAttributeView> V getFileStoreAttributeView(Class<V> viewType) {
        throw new UnsupportedOperationException();
    }

    @Override
    public Object getAttribute(String attribute) {
        throw new UnsupportedOperationException();
    }
}
