package io.etcdagent.testkit;

import com.google.common.base.Suppliers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Locates the etcd binaries under test: in {@code ETCD_AGENT_TEST_ETCD_BIN} if that is set, or else where {@code
 * packaging/test.sh} has unpacked them, or else on the {@code PATH}. Without them, each method throws an {@link
 * IllegalStateException} that says how to get them.
 */
public final class EtcdBinaries {

    private static final String VARIABLE = "ETCD_AGENT_TEST_ETCD_BIN";
    private static final Pattern VERSION_PATTERN = Pattern.compile("etcd Version: (\\S+)");

    /** Cached, because it is needed for every member that is started. */
    private static final Supplier<String> CACHED_VERSION = Suppliers.memoize(EtcdBinaries::readVersion);

    private EtcdBinaries() {}

    public static Path etcd() {
        return findDirectory().resolve("etcd");
    }

    public static int minorVersion() {
        return Integer.parseInt(version().split("[.]", -1)[1]);
    }

    public static Path etcdctl() {
        return findDirectory().resolve("etcdctl");
    }

    /** Returns the etcd version, such as {@code 3.5.16}. */
    public static String version() {
        return CACHED_VERSION.get();
    }

    private static Path findDirectory() {
        Map<String, String> environment = System.getenv();
        String configured = environment.get(VARIABLE);
        if (configured != null) {
            if (!hasBinaries(Path.of(configured))) {
                throw new IllegalStateException(VARIABLE + " is " + configured + ", which lacks etcd or etcdctl.");
            }
            return Path.of(configured);
        }
        String cache = environment.getOrDefault("XDG_CACHE_HOME", environment.get("HOME") + "/.cache");
        String[] searchPath = environment.getOrDefault("PATH", "").split(":", -1);
        return Stream.concat(Stream.of(cache + "/etcd-agent/etcd-3.5/usr/bin"), Stream.of(searchPath))
                .map(Path::of)
                .filter(EtcdBinaries::hasBinaries)
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("The integration tests need etcd 3.5. To fetch it on"
                        + " Debian or Ubuntu, run 'bash packaging/test.sh --job etcd-3.5'. Elsewhere, unpack a release"
                        + " and set " + VARIABLE + " to its directory."));
    }

    private static boolean hasBinaries(Path directory) {
        return Files.isExecutable(directory.resolve("etcd")) && Files.isExecutable(directory.resolve("etcdctl"));
    }

    private static String readVersion() {
        String output = Commands.run(List.of(etcd().toString(), "--version"));
        Matcher matcher = VERSION_PATTERN.matcher(output);
        if (!matcher.find()) {
            throw new IllegalStateException("cannot parse the etcd version from: " + output);
        }
        return matcher.group(1);
    }
}
