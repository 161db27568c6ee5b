package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs the shipped {@code etcd-agent-guard} with stubs that read the state of systemd from files. */
class GuardScriptTest {

    private static final Path SCRIPT =
            Path.of("src/main/units/etcd-agent-guard").toAbsolutePath();
    private static final String RESTART_JOB = "7 etcd.service restart waiting\n";
    private static final String CRASHED_AGENT = "ActiveState=activating SubState=auto-restart NRestarts=0 Job=";

    @TempDir
    Path directory;

    private final Map<String, String> environment =
            new HashMap<>(Map.of("GUARD_UNIT", "etcd.service", "GUARD_TIMEOUT", "300", "GUARD_REASON_FILE", "reason"));

    @BeforeEach
    void createStubs() throws IOException {
        environment.put("PATH", directory + ":" + System.getenv("PATH"));
        // The clock advances by a second with each sleep.
        write("ticks", "");
        StubScript.write(directory.resolve("sleep"), "echo >>ticks");
        StubScript.write(directory.resolve("cut"), "wc -l <ticks");
        StubScript.write(directory.resolve("setpriv"), "echo \"$1 $2\" >user; shift 5; exec \"$@\"");
        StubScript.write(directory.resolve("systemctl"), """
                case $* in
                    *list-jobs) [ ! -e fail-once ] || { rm fail-once; exit 1; }; cat jobs ;;
                    show*etcd-agent.service) tr ' ' '\\n' <agent ;;
                    show*) cat etcd ;;
                    cancel*) echo "$*" >>changes; mv next-jobs jobs; : >next-jobs ;;
                    *) echo "$*" >>changes ;;
                esac""");
        write("jobs", RESTART_JOB);
        write("etcd", "active");
        write("agent", "ActiveState=active SubState=running NRestarts=0 Job= User=etcd");
        write("calls", "");
        write("changes", "");
        write("next-jobs", "");
        respond("exit 0");
    }

    private void write(String file, String content) throws IOException {
        Files.writeString(directory.resolve(file), content);
    }

    /** Sets the commands that the etcd-agentctl stub runs on its first call, its second call, and so on. */
    private void respond(String... commands) throws IOException {
        write("responses", String.join("\n", commands) + "\n");
        StubScript.write(directory.resolve("etcd-agentctl"), """
                shift 5
                echo "$*" >>calls
                eval "$(sed -n "$(wc -l <calls)p" responses)"
                exit 3""");
    }

    private int run(String command) throws IOException {
        return execute(command).exitStatus();
    }

    private Command.Result execute(String command) throws IOException {
        return new Command(
                        List.of("sh", SCRIPT.toString(), command),
                        Duration.ofSeconds(60),
                        Optional.of(environment),
                        Optional.of(directory))
                .run();
    }

    /** Returns the recorded systemctl commands that change systemd's state. */
    private List<String> changes() throws IOException {
        return Files.readAllLines(directory.resolve("changes"));
    }

    /** Returns the requests to the agent. */
    private List<String> calls() throws IOException {
        return Files.readAllLines(directory.resolve("calls"));
    }

    private static String shutdownJobs(String target) {
        return "8 etcd.service stop waiting\n9 shutdown.target start waiting\n10 " + target + " start waiting\n";
    }

    @ParameterizedTest
    @CsvSource({
        "7 etcd.service restart waiting, restart",
        "7 etcd.service stop waiting, ''",
        "7 etcd.service start waiting, ''",
        "7 my-etcd.service stop waiting, ''",
        "7 etcd-agent-guard.service stop running, ''"
    })
    void wait_job_callsAgentOnlyIfJobRestartsEtcd(String job, String request) throws IOException {
        write("jobs", job);

        assertEquals(0, run("wait"));
        assertEquals(request.lines().toList(), calls());
    }

    @ParameterizedTest
    @CsvSource({"reboot.target, reboot", "kexec.target, reboot", "soft-reboot.target, ''", "poweroff.target, ''"})
    void wait_shutdown_callsAgentOnlyIfBootIdWillChange(String target, String request) throws IOException {
        write("jobs", shutdownJobs(target));

        assertEquals(0, run("wait"));
        assertEquals(request.lines().toList(), calls());
    }

    @Test
    void wait_etcdHasCrashed_succeedsWithoutCallingAgent() throws IOException {
        write("etcd", "activating");

        assertEquals(0, run("wait"));
        assertEquals(List.of(), calls());
    }

    @ParameterizedTest
    @CsvSource({
        "ActiveState=inactive SubState=dead NRestarts=0 Job=, 0",
        "ActiveState=failed SubState=failed NRestarts=0 Job=, 0",
        CRASHED_AGENT + ", 1",
        "ActiveState=activating SubState=start NRestarts=9 Job=5, 1",
        "ActiveState=activating SubState=start NRestarts=0 Job=5, 1",
        "ActiveState=deactivating SubState=stop-sigterm NRestarts=2 Job=5, 1",
        "ActiveState=inactive SubState=dead NRestarts=0 Job=5, 1"
    })
    void wait_agentNotActive_callsAgentOnlyDuringRestart(String properties, int requests) throws IOException {
        write("agent", properties);

        assertEquals(0, run("wait"));
        assertEquals(requests, calls().size());
    }

    @Test
    void wait_agentCrashesWhileWaiting_keepsPolling() throws IOException {
        respond("echo " + CRASHED_AGENT + " >agent; exit 6", "exit 1", "exit 0");

        assertEquals(0, run("wait"));
        assertEquals(3, calls().size());
    }

    @Test
    void wait_systemctlFails_retries() throws IOException {
        write("fail-once", "");

        assertEquals(0, run("wait"));
        assertEquals(List.of("restart"), calls());
    }

    @Test
    void wait_jobReplacedDuringRequest_sendsNewRequest() throws IOException {
        respond("echo 8 etcd.service restart waiting >jobs; exit 0", "exit 3");

        assertEquals(1, run("wait"));
        assertEquals(List.of("restart", "restart"), calls());
        assertEquals(List.of("cancel 8"), changes());
    }

    @Test
    void wait_refusedRestartBecomesStop_succeeds() throws IOException {
        respond("echo 8 etcd.service stop waiting >jobs; exit 3");

        assertEquals(0, run("wait"));
        assertEquals(List.of(), changes());
    }

    @Test
    void wait_request_runsAsUserOfAgent() throws IOException {
        assertEquals(0, run("wait"));
        assertEquals("--reuid etcd\n", Files.readString(directory.resolve("user")));
    }

    @Test
    void wait_refusedRestartBecomesReboot_sendsNewRequest() throws IOException {
        write("jobs", "8 etcd.service restart waiting");
        write("reboot", shutdownJobs("reboot.target"));
        respond("mv reboot jobs; exit 3", "exit 0");

        assertEquals(0, run("wait"));
        assertEquals(List.of("restart", "reboot"), calls());
    }

    @Test
    void wait_poweroffWhileWaiting_succeeds() throws IOException {
        write("poweroff", shutdownJobs("poweroff.target"));
        respond("mv poweroff jobs; exit 1");

        assertEquals(0, run("wait"));
    }

    @Test
    void wait_timeout_asksForDecision() throws IOException {
        environment.put("GUARD_TIMEOUT", "1");
        respond("exit 1", "exit 3");

        assertEquals(1, run("wait"));
        assertEquals(List.of("restart", "restart --no-wait"), calls());
    }

    @Test
    void wait_agentKeepsCrashing_succeedsAfterThirtySeconds() throws IOException {
        write("agent", CRASHED_AGENT);
        respond("exit 6\n".repeat(40));

        assertEquals(0, run("wait"));
        assertEquals(31, calls().size());
    }

    @ParameterizedTest
    @CsvSource({"5min", "090", "m", "500ms", "''"})
    void wait_invalidTimeout_usesDefault(String timeout) throws IOException {
        environment.put("GUARD_TIMEOUT", timeout);

        assertEquals(0, run("wait"));
        assertEquals(List.of("restart"), calls());
    }

    @Test
    void wait_timeoutDuringReboot_keepsPolling() throws IOException {
        environment.put("GUARD_TIMEOUT", "0");
        write("jobs", shutdownJobs("reboot.target"));
        respond("exit 1", "exit 0");

        assertEquals(0, run("wait"));
        assertEquals(List.of("reboot", "reboot"), calls());
    }

    @ParameterizedTest
    @CsvSource({"exit-code", "signal", "timeout"})
    void finish_waitDidNotSucceed_cancelsJobAndRepeatedJob(String result) throws IOException {
        write("next-jobs", "8 etcd.service restart waiting");
        environment.put("SERVICE_RESULT", result);

        run("finish");

        assertEquals(List.of("cancel 7", "cancel 8"), changes());
    }

    @Test
    void report_afterRefusal_printsReasonOnce() throws IOException {
        respond("echo the reason; exit 3");
        run("wait");
        run("finish");

        assertEquals("the reason\n", execute("report").stdout());
        assertEquals("", execute("report").stdout());
    }

    @Test
    void finish_waitSucceededOrHostReboots_cancelsNothing() throws IOException {
        environment.put("SERVICE_RESULT", "success");
        run("finish");
        environment.put("SERVICE_RESULT", "timeout");
        write("jobs", shutdownJobs("reboot.target"));
        run("finish");

        assertEquals(List.of(), changes());
    }
}
