package io.etcdagent.daemon;

import io.etcdagent.testkit.AgentProgram;
import io.etcdagent.testkit.TestAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/** Runs an agent with the heap size of the release build, and measures its memory. */
final class LimitedHeapAgent {

    private LimitedHeapAgent() {}

    /**
     * Returns an agent program with the given maximum heap. The heap sizes of the release build are defined in
     * packaging/packages/native/Program.java.
     */
    static AgentProgram withHeap(int heapMib, Map<String, String> settings) {
        Map<String, String> environment = new HashMap<>(settings);
        environment.put(
                "_JAVA_OPTIONS",
                "-XX:+UseSerialGC -Xms12m -Xmn3m -Xmx" + heapMib + "m -Xss256k -XX:TieredStopAtLevel=1"
                        + " -XX:ReservedCodeCacheSize=16m -XX:+ExitOnOutOfMemoryError"
                        + " -Dio.netty.allocator.type=unpooled -Dio.grpc.netty.useCustomAllocator=false");
        environment.put("MALLOC_ARENA_MAX", "1");
        return new AgentProgram(ChildProcessMain.class.getName(), environment);
    }

    /** Returns a memory field of {@code /proc/PID/status} (proc(5)). */
    static long memoryKib(TestAgent agent, String field) throws IOException {
        return Files.readAllLines(Path.of("/proc/" + agent.pid() + "/status")).stream()
                .filter(line -> line.startsWith(field + ":"))
                .mapToLong(line -> Long.parseLong(line.replaceAll("[^0-9]", "")))
                .findFirst()
                .orElseThrow();
    }
}
