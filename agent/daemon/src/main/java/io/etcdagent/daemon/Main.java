package io.etcdagent.daemon;

import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.Setting;
import io.etcdagent.daemon.config.SettingValues;
import io.etcdagent.daemon.discovery.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.operation.OperationStore;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.storage.AtomicFile;
import io.etcdagent.daemon.storage.DataDirectory;
import io.etcdagent.daemon.storage.SandboxMounts;
import io.etcdagent.daemon.unit.EnvironmentFile;
import io.etcdagent.daemon.unit.UnitException;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** {@code etcd-agent}: reads its settings, and runs the agent until a signal comes. */
public final class Main {

    private static final Logger log = LoggerFactory.getLogger(Main.class);

    private static final int EXIT_FAILURE = 1;
    private static final int EXIT_USAGE = 2;
    private static final int EXIT_HARMFUL_START = 3;

    /** How often to check whether etcd runs by now. Each check calls systemctl. */
    private static final long DISCOVERY_INTERVAL_SECONDS = 10;

    /**
     * How often to check whether the data directory was replaced. Each check reads all mounts, and the checks never
     * end.
     */
    private static final long DATA_DIRECTORY_CHECK_INTERVAL_SECONDS = 30;

    private static final String HELP = """
            Usage: etcd-agent [--help | --version | --check-config | --check-start | --data-paths]

            Runs beside one etcd member, in the foreground, until it gets SIGTERM; that never touches etcd.
            Ask it with etcd-agentctl, or with: curl --unix-socket SOCKET http://agent/v1/health

              --check-config   print each setting, its value and where it comes from, what is known of the etcd
                               member, and what is wrong; reads /etc/default/etcd-agent as the service does.
                               Run it as the agent's user: sudo -u etcd etcd-agent --check-config
              --check-start    print what would make a start of etcd harmful now; the rescue timer runs this
              --data-paths     print the directories that the agent has to write to so that 'recover' can move
                               the member's data aside and backups have their place; etcd-agent-adapt opens
                               the service's sandbox for them
              --version        print the version

            On a normal host nothing has to be set: the agent finds the member's URL, certificates, name and
            directories in etcd's systemd unit (Environment=, EnvironmentFile=, the flags of ExecStart= or the
            file of --config-file) and in the running process, whose own settings win. Certificates are read
            again when their files change.

            Settings are environment variables, for the service in /etc/default/etcd-agent:
            """;

    private static final String EXIT_STATUS_HELP = """

            Exit status: 0 stopped by a signal, 1 could not start, 2 wrong usage or configuration. With
            --check-config: 0 nothing is in the way (there may be warnings), 2 a setting is wrong or a problem
            keeps the agent from speaking with its member or etcd from coming back after a restart. With
            --check-start: 3 etcd must not be started.""";

    private final Map<String, String> environment;
    private final PrintStream out;
    private final PrintStream err;
    private final Platform platform;

    private Main(Map<String, String> environment, PrintStream out, PrintStream err, Platform platform) {
        this.environment = environment;
        this.out = out;
        this.err = err;
        this.platform = platform;
    }

    public static void main(String[] arguments) throws InterruptedException {
        runAndExit(arguments, new Platform());
    }

    static void runAndExit(String[] arguments, Platform platform) throws InterruptedException {
        // Otherwise a client of TLS 1.2 could repeat the costly part of the handshake on one connection. The JDK reads
        // this once, at the first handshake of the process, which may be one with etcd.
        System.setProperty("jdk.tls.rejectClientInitiatedRenegotiation", "true");
        System.exit(run(arguments, System.getenv(), System.out, System.err, platform));
    }

    /** Returns the exit status. */
    static int run(
            String[] arguments, Map<String, String> environment, PrintStream out, PrintStream err, Platform platform)
            throws InterruptedException {
        Main main = new Main(environment, out, err, platform);
        if (arguments.length > 1) {
            return main.fail(EXIT_USAGE, "one option at most; see: etcd-agent --help");
        }
        return switch (arguments.length == 0 ? "" : arguments[0]) {
            case "" -> main.serve();
            case "--help", "-h" -> main.help();
            case "--version" -> {
                out.println("etcd-agent " + version());
                yield 0;
            }
            case "--check-config" -> main.checkConfig();
            case "--check-start" -> main.checkStart();
            case "--data-paths" -> main.dataPaths();
            default -> main.fail(EXIT_USAGE, "no such option: " + arguments[0] + "; see: etcd-agent --help");
        };
    }

    private static String version() {
        String version = Main.class.getPackage().getImplementationVersion();
        return version == null ? "development" : version;
    }

    private int fail(int status, String message) {
        err.println("etcd-agent: " + message);
        return status;
    }

    private int help() {
        out.print(HELP);
        for (Setting setting : Setting.values()) {
            out.println();
            out.println("  " + setting.variable());
            out.println("      " + setting.help());
            out.println("      " + setting.defaultDescription());
        }
        out.println(EXIT_STATUS_HELP);
        return 0;
    }

    private int checkConfig() {
        Optional<ConfigReport> report = loadServiceConfig();
        if (report.isEmpty()) {
            return EXIT_USAGE;
        }
        ConfigReport checked = report.get()
                .withCertificates(Clock.systemUTC())
                .withFileChecks()
                .withPreflight(preflight(report.get()));
        checked.print(out);
        checked.errors().forEach(error -> err.println("etcd-agent: " + error));
        return checked.isValid() ? 0 : EXIT_USAGE;
    }

    /** Only a certain harm counts: if this fails for any other reason, the rescue timer must still start etcd. */
    private int checkStart() {
        Optional<ConfigReport> report = loadServiceConfig();
        if (report.isEmpty() || report.get().config().isEmpty()) {
            return EXIT_USAGE;
        }
        OperationStore journal = OperationStore.of(
                new AtomicFile(report.get().config().get().stateDirectory().resolve(OperationStore.FILE_NAME)));
        List<PreflightFinding> harmful = journal.withoutExpectedFindings(preflight(report.get())).findings().stream()
                .filter(finding -> finding.severity() == PreflightFinding.Severity.HARMFUL)
                .toList();
        harmful.forEach(
                finding -> out.println("etcd must not be started. " + finding.message() + " " + finding.remedy()));
        return harmful.isEmpty() ? 0 : EXIT_HARMFUL_START;
    }

    /** The preflight without the running agent, which may be dead: the cluster is as that agent saved it last. */
    private PreflightReport preflight(ConfigReport report) {
        if (report.config().isEmpty() || report.discovered().member().isEmpty()) {
            return PreflightReport.PASSED;
        }
        AgentConfig config = report.config().get();
        return platform.preflight(config, List.of())
                .check(MemberCache.loadView(config.stateDirectory(), platform.time()));
    }

    private int dataPaths() {
        Optional<ConfigReport> report = loadServiceConfig();
        if (report.isEmpty()) {
            return EXIT_USAGE;
        }
        Optional<LocalMember> member = report.get().discovered().member();
        if (member.isEmpty()) {
            return fail(EXIT_FAILURE, "etcd's data directory is not known; see: etcd-agent --check-config");
        }
        try {
            String user = report.get().discovered().unitUser().orElse("root");
            new DataDirectory(
                            member.get().settings().dataDirectory().value(),
                            member.get().walDirectory())
                    .writablePaths(user)
                    .forEach(out::println);
            // The service may write to the state directory anyway.
            report.get()
                    .config()
                    .filter(config -> !config.backups().directory().startsWith(config.stateDirectory()))
                    .ifPresent(config -> out.println(config.backups().directory()));
            return 0;
        } catch (IOException e) {
            return fail(EXIT_FAILURE, "etcd's data directories cannot be read: " + e);
        }
    }

    /**
     * Evaluates the settings of the service, overridden by those of this process. If they cannot be read, prints why
     * and returns empty.
     */
    private Optional<ConfigReport> loadServiceConfig() {
        Path file = platform.defaultsFile();
        try {
            Map<String, String> serviceEnvironment = Files.exists(file) ? EnvironmentFile.read(file) : Map.of();
            return Optional.of(report(SettingValues.of(Map.of())
                    .overriddenBy(serviceEnvironment, file.toString())
                    .overriddenBy(environment, "environment")));
        } catch (IOException e) {
            fail(EXIT_USAGE, file + " cannot be read: " + e.getMessage());
            return Optional.empty();
        }
    }

    private ConfigReport report(SettingValues values) {
        return ConfigReport.of(values, platform::discover);
    }

    private int serve() throws InterruptedException {
        boolean logsToJournal = environment.containsKey("JOURNAL_STREAM");
        // The journal's prefix for errors (sd-daemon(3)). A line without a prefix counts as informational.
        String errorPrefix = (logsToJournal ? "<3>" : "") + "etcd-agent: ";
        ConfigReport report = report(SettingValues.of(environment));
        if (report.config().isEmpty()) {
            boolean invalidSettings = !report.errors().isEmpty();
            List<String> messages = invalidSettings
                    ? report.errors()
                    : report.problems().stream().map(ConfigProblem::describe).toList();
            messages.forEach(line -> err.println(errorPrefix + line));
            return invalidSettings ? EXIT_USAGE : EXIT_FAILURE;
        }
        AgentConfig config = report.config().get();
        JournalLogFormatter.install(logsToJournal, config.logLevel());
        // Without that thread the agent would only seem to work. systemd starts a new process, which resumes.
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            log.error("thread {} failed with an internal error", thread.getName(), e);
            Runtime.getRuntime().halt(EXIT_FAILURE);
        });
        // An agent that is stopped by a signal has not failed, even if the signal comes during its start.
        AtomicInteger status = new AtomicInteger(0);
        try {
            Agent agent = new Agent(
                    config, () -> report.withCertificates(Clock.systemUTC()).problems(), version(), platform);
            // Otherwise SIGTERM makes a Java process exit with status 143, which systemd counts as a failure.
            Runtime.getRuntime()
                    .addShutdownHook(new Thread(
                            () -> {
                                agent.close();
                                Runtime.getRuntime().halt(status.get());
                            },
                            "shutdown"));
            agent.start();
            awaitRestartCondition(report, agent);
        } catch (IOException | UnitException e) {
            err.println(errorPrefix + e.getMessage());
        }
        status.set(EXIT_FAILURE);
        return EXIT_FAILURE;
    }

    /**
     * Returns when this agent must exit so that its supervisor restarts it, because it reads etcd's settings only when
     * it starts. If a signal comes, the shutdown hook ends the process instead.
     */
    private void awaitRestartCondition(ConfigReport report, Agent agent) throws InterruptedException {
        Optional<SandboxMounts> dataDirectory = report.discovered()
                .member()
                .filter(member -> environment.containsKey("NOTIFY_SOCKET"))
                .map(member ->
                        SandboxMounts.capture(member.settings().dataDirectory().value()));
        CountDownLatch never = new CountDownLatch(1);
        boolean provisional = report.isProvisional();
        while (provisional || dataDirectory.isPresent()) {
            if (provisional) {
                ConfigReport latest = report(SettingValues.of(environment));
                provisional = latest.config().isEmpty() || !latest.discovered().running();
                if (!provisional && report.isOutdatedBy(latest.config().orElseThrow())) {
                    log.warn(
                            "etcd is running now, at {}; the agent could not know that when it started ({}): exiting,"
                                    + " so that systemd restarts it",
                            latest.config().orElseThrow().endpoint(),
                            report.config().orElseThrow().endpoint());
                    return;
                }
            }
            if (dataDirectory.filter(SandboxMounts::wasReplaced).isPresent() && !agent.isOperationRunning()) {
                log.warn("etcd's data directory was replaced after this agent started, and the agent may not write to"
                        + " the new one: exiting, so that systemd restarts it");
                return;
            }
            never.await(
                    provisional ? DISCOVERY_INTERVAL_SECONDS : DATA_DIRECTORY_CHECK_INTERVAL_SECONDS, TimeUnit.SECONDS);
        }
        never.await();
    }
}
