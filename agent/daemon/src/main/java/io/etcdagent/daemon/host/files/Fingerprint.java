package io.etcdagent.daemon.host.files;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;

/**
 * The attributes that reveal a change to a file without reading it. They change when it is written or replaced, when
 * its permissions change, and when an entry is added to or removed from a directory.
 *
 * @param attributes empty if the file is missing or inaccessible
 */
public record Fingerprint(Path file, Map<String, Object> attributes) {

    public static Fingerprint of(Path file) {
        try {
            return new Fingerprint(file, Files.readAttributes(file, "unix:dev,ino,size,ctime"));
        } catch (IOException e) {
            return new Fingerprint(file, Map.of());
        }
    }

    /** Returns the time of the last change, or the epoch if the file is missing or inaccessible. */
    public FileTime changeTime() {
        return (FileTime) attributes.getOrDefault("ctime", FileTime.fromMillis(0));
    }
}
