package io.etcdagent.datadir.files;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserPrincipalLookupService;

/** The user that this process runs as. */
public final class CurrentUser {

    private static final boolean IS_ROOT = readIsRoot();

    private CurrentUser() {}

    /** Returns whether this process runs as root. Returns true if the user cannot be determined. */
    public static boolean isRoot() {
        return IS_ROOT;
    }

    /** Returns whether this process is known not to run as the user, who is given by name or by ID. */
    public static boolean differsFrom(String user) {
        UserPrincipalLookupService users = FileSystems.getDefault().getUserPrincipalLookupService();
        try {
            return !users.lookupPrincipalByName(user)
                    .equals(users.lookupPrincipalByName(String.valueOf(effectiveUid())));
        } catch (IOException e) {
            return false;
        }
    }

    private static boolean readIsRoot() {
        try {
            return effectiveUid() == 0;
        } catch (IOException e) {
            return true;
        }
    }

    /**
     * Returns the effective user ID of this process, from proc_pid_status(5). The owner of {@code /proc/self} is not
     * reliable, because it is root for non-dumpable processes.
     */
    public static int effectiveUid() throws IOException {
        return Files.readAllLines(Path.of("/proc/self/status"), StandardCharsets.ISO_8859_1).stream()
                .filter(line -> line.startsWith("Uid:"))
                .findFirst()
                .map(line -> Integer.parseUnsignedInt(line.split("\\s+", -1)[2]))
                .orElseThrow(() -> new IOException("/proc/self/status has no Uid line"));
    }
}
