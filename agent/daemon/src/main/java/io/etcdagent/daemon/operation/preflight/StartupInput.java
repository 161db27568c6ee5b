package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.host.files.PathLookup;
import io.etcdagent.datadir.Sha256;
import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;

/**
 * An input that etcd or systemd reads only when etcd starts.
 *
 * @param name the name used in messages and as the key in the baseline
 * @param values the parsed content, for which comments and formatting are irrelevant
 * @param files the files whose entire content matters
 * @param origins the files from which {@code values} were parsed
 */
record StartupInput(String name, List<String> values, List<Path> files, List<Path> origins) {

    /** The largest file that is hashed. Larger ones are compared by their metadata, to keep a periodic check cheap. */
    private static final long MAX_HASHED_BYTES = 1 << 20;

    static StartupInput ofFiles(String name, List<Path> files) {
        return new StartupInput(name, List.of(), files, List.of());
    }

    static StartupInput ofValues(String name, List<String> values, List<Path> origins) {
        return new StartupInput(name, values, List.of(), origins);
    }

    /**
     * Returns a digest of the current content. For a file that only root can read, the metadata is hashed instead.
     *
     * @throws IOException if a file is missing or its metadata is not accessible
     */
    String digest() throws IOException {
        MessageDigest digest = Sha256.newDigest();
        values.forEach(value -> digest.update((value + '\0').getBytes(StandardCharsets.UTF_8)));
        for (Path file : files) {
            boolean hashable =
                    Files.size(file) <= MAX_HASHED_BYTES && Files.isRegularFile(file) && Files.isReadable(file);
            // Digests are saved, so this format must not change.
            String metadata = List.of(file, Fingerprint.of(file).attributes()).toString();
            digest.update(hashable ? SafeFiles.readAllBytes(file) : metadata.getBytes(StandardCharsets.UTF_8));
        }
        return HexFormat.of().formatHex(digest.digest());
    }

    /**
     * Returns whether a file, or a symbolic link that points to it, was modified in the given period. Uses the ctime,
     * which a copy or a package manager does not preserve.
     */
    boolean wasModified(Instant from, Instant to) throws IOException {
        List<Path> paths = new ArrayList<>();
        for (Path file : Stream.concat(files.stream(), origins.stream()).toList()) {
            paths.add(file.toRealPath());
            PathLookup.entries(file).stream().filter(Files::isSymbolicLink).forEach(paths::add);
        }
        for (Path path : paths) {
            Instant changedAt =
                    ((FileTime) Files.getAttribute(path, "unix:ctime", LinkOption.NOFOLLOW_LINKS)).toInstant();
            if (changedAt.isAfter(from) && !changedAt.isAfter(to)) {
                return true;
            }
        }
        return false;
    }
}
