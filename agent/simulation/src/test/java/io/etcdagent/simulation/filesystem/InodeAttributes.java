package io.etcdagent.simulation.filesystem;

import io.etcdagent.datadir.files.CurrentUser;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.attribute.BasicFileAttributeView;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileOwnerAttributeView;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.GroupPrincipal;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The attributes of an inode. It has only one timestamp, and is private to the user that runs the agent. */
record InodeAttributes(Inode inode) implements PosixFileAttributes, BasicFileAttributeView, FileOwnerAttributeView {

    private static final int AGENT_UID = readUid();

    private static int readUid() {
        try {
            return CurrentUser.effectiveUid();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns an attribute of the {@code unix} view. */
    Object get(String attribute) {
        return switch (attribute) {
            case "dev" -> inode.volume().device();
            case "ino" -> inode.number();
            case "size" -> size();
            case "uid" -> inode.belongsToOtherUser() ? AGENT_UID + 1 : AGENT_UID;
            case "gid", "mode" -> 0;
            case "ctime", "lastModifiedTime" -> lastModifiedTime();
            default -> throw new UnsupportedOperationException("the attribute " + attribute + " is not simulated");
        };
    }

    @Override
    public String name() {
        return "basic";
    }

    @Override
    public BasicFileAttributes readAttributes() {
        return this;
    }

    @Override
    public void setTimes(FileTime modified, @Nullable FileTime accessed, @Nullable FileTime created) {
        inode.setModifiedAt(modified.toInstant());
    }

    @Override
    public FileTime lastModifiedTime() {
        return FileTime.from(inode.modifiedAt());
    }

    @Override
    public FileTime lastAccessTime() {
        return lastModifiedTime();
    }

    @Override
    public FileTime creationTime() {
        return lastModifiedTime();
    }

    @Override
    public boolean isRegularFile() {
        return !inode.isDirectory();
    }

    @Override
    public boolean isDirectory() {
        return inode.isDirectory();
    }

    @Override
    public boolean isSymbolicLink() {
        return false;
    }

    @Override
    public boolean isOther() {
        return false;
    }

    @Override
    public long size() {
        return inode.content().size();
    }

    @Override
    public UserPrincipal owner() {
        return group();
    }

    @Override
    public UserPrincipal getOwner() {
        return owner();
    }

    /** Not simulated, because all files have the same owner. */
    @Override
    public void setOwner(UserPrincipal owner) {
        throw new UnsupportedOperationException();
    }

    @Override
    public GroupPrincipal group() {
        return () -> System.getProperty("user.name");
    }

    @Override
    public Set<PosixFilePermission> permissions() {
        return PosixFilePermissions.fromString(isDirectory() ? "rwx------" : "rw-------");
    }

    @Override
    public Object fileKey() {
        return inode;
    }
}
