import io.netty.channel.Channel;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.graalvm.nativeimage.ProcessProperties;
import org.graalvm.nativeimage.RuntimeOptions;
import org.graalvm.nativeimage.VMRuntime;
import org.graalvm.nativeimage.c.function.CFunction;
import org.graalvm.nativeimage.hosted.Feature;
import org.graalvm.nativeimage.hosted.RuntimeReflection;

/**
 * Entry point of the native binary, which runs as the agent or as etcd-agentctl depending on its invocation name. One
 * binary is smaller than two, because they share much of their code.
 */
final class Program {

    private static final long MIB = 1 << 20;

    public static void main(String[] args) throws Exception {
        String name = ProcessProperties.getArgumentVectorProgramName();
        if (name.endsWith("ctl")) {
            // etcd-agentctl needs a large heap, because it keeps all keys of a database file in memory.
            RuntimeOptions.set("MaximumHeapSizePercent", 25);
            initializeRuntime(32 * MIB);
            io.etcdagent.ctl.Main.main(args);
            return;
        }
        // Allow a larger heap if the TLS listener is enabled, which accepts up to 128 more connections.
        RuntimeOptions.set("MaxHeapSize", (System.getenv("ETCD_AGENT_LISTEN") == null ? 32 : 48) * MIB);
        initializeRuntime(3 * MIB);
        // Traffic is too low to benefit from buffer pools.
        System.setProperty("io.netty.allocator.type", "unpooled");
        System.setProperty("io.grpc.netty.useCustomAllocator", "false");
        // Without Unsafe, which Netty avoids on Java 25, only the garbage collector can free direct buffers. A snapshot
        // download would accumulate 20 MiB of them.
        System.setProperty("io.netty.noUnsafe", "false");
        Thread cleaner = new Thread(Program::releaseStartupPages, "page-cleaner");
        cleaner.setDaemon(true);
        cleaner.start();
        io.etcdagent.daemon.Main.main(args);
    }

    /**
     * Initializes the runtime, including signal handlers and shutdown hooks. Otherwise that happens only when runtime
     * options are parsed from the command line.
     *
     * @param maxNewSize the maximum size of the young generation, in bytes
     */
    private static void initializeRuntime(long maxNewSize) {
        RuntimeOptions.set("MaxNewSize", maxNewSize);
        VMRuntime.initialize();
    }

    private static void releaseStartupPages() {
        try {
            TimeUnit.MINUTES.sleep(1);
            releaseFilePages();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Defined in image.c. */
    @CFunction
    private static native void releaseFilePages();

    /**
     * Fails the build unless the binary will encode file names and the arguments of child processes as UTF-8. It keeps
     * the encoding of the builder's locale, whatever the locale at run time.
     */
    static final class EncodingCheck implements Feature {

        @Override
        public void afterRegistration(AfterRegistrationAccess access) {
            String encoding = System.getProperty("sun.jnu.encoding");
            if (!encoding.equals("UTF-8")) {
                throw new IllegalStateException("The builder needs the locale C.UTF-8, but runs with " + encoding);
            }
        }
    }

    /**
     * Registers classes for reflection based on their type and package, so that no explicit list has to be maintained.
     * Libraries provide their own reflection metadata in their jars.
     */
    static final class Reflection implements Feature {

        @Override
        public void beforeAnalysis(BeforeAnalysisAccess access) {
            // The Messages class validates records by reading their components reflectively.
            access.registerSubtypeReachabilityHandler((analysis, type) -> registerRecord(type), Record.class);
            // picocli reads the commands' options and instantiates the classes that they refer to.
            access.registerSubtypeReachabilityHandler((analysis, type) -> registerCommand(type), Object.class);
            registerAll(access.findClassByName("picocli.CommandLine$AutoHelpMixin"));
            // Netty instantiates channels reflectively.
            access.registerSubtypeReachabilityHandler(
                    (analysis, type) -> RuntimeReflection.register(type.getDeclaredConstructors()), Channel.class);
            // gRPC looks up TCP_USER_TIMEOUT in this class.
            RuntimeReflection.register(access.findClassByName("io.netty.channel.epoll.EpollChannelOption")
                    .getFields());
        }

        private static void registerRecord(Class<?> type) {
            if (type.isRecord() && type.getName().startsWith("io.etcdagent.")) {
                RuntimeReflection.registerAllRecordComponents(type);
                Stream.of(type.getRecordComponents())
                        .forEach(component -> RuntimeReflection.register(component.getAccessor()));
            }
        }

        private static void registerCommand(Class<?> type) {
            if (type.getName().startsWith("io.etcdagent.ctl.") && !type.isRecord()) {
                registerAll(type);
            }
        }

        private static void registerAll(Class<?> type) {
            RuntimeReflection.register(type);
            RuntimeReflection.register(type.getDeclaredConstructors());
            RuntimeReflection.register(type.getDeclaredMethods());
            RuntimeReflection.register(type.getDeclaredFields());
        }
    }
}
