package io.etcdagent.testkit;

import com.google.common.base.Suppliers;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Locates the etcd binaries under test, in {@code ETCD_AGENT_TEST_ETCD_BIN} or {@code /usr/bin}. */
public final class EtcdBinaries {

    private static final Path DIRECTORY = Path.of(System.getenv().getOrDefault("ETCD_AGENT_TEST_ETCD_BIN", "/usr/bin"));
    private static final Pattern VERSION_PATTERN = Pattern.compile("etcd Version: (\\S+)");

    /** Cached, because it is needed for every member that is started. */
    private static final Supplier<String> CACHED_VERSION = Suppliers.memoize(EtcdBinaries::readVersion);

    private EtcdBinaries() {}

    public static Path etcd() {
        return DIRECTORY.resolve("etcd");
    }

    public static int minorVersion() {
        return Integer.parseInt(version().split("[.]", -1)[1]);
    }

    public static Path etcdctl() {
        return DIRECTORY.resolve("etcdctl");
    }

    /** Returns the etcd version, such as {@code 3.5.16}. */
    public static String version() {
        return CACHED_VERSION.get();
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
