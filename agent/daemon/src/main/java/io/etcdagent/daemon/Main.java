package io.etcdagent.daemon;

import io.etcdagent.daemon.cluster.assessment.StartVerdict;
import io.etcdagent.daemon.cluster.probe.MemberCache;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.Setting;
import io.etcdagent.daemon.config.SettingValues;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.systemd.EnvironmentFile;
import io.etcdagent.daemon.host.systemd.JournalLogFormatter;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.operation.preflight.DataPlaceCheck;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.StartSafety;
import io.etcdagent.daemon.operation.state.FileOperationStore;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.datadir.files.CurrentUser;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.text.Paragraph;
import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.SystemdException;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.ToIntFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The entry point of {@code etcd-agent}. */
public final class Main {

    private static final Logger log = LoggerFactory.getLogger(Main.class);

    private static final int EXIT_FAILURE = 1;
    private static final int EXIT_USAGE = 2;

    /**
     * The exit status that forbids starting etcd: EX_CONFIG in sysexits(3). A runtime that crashes or runs out of
     * memory exits with 1, 3, 99 or a signal instead.
     */
    private static final int EXIT_UNSAFE_START = 78;

    private static final String HELP = """
            Usage: etcd-agent [--help | --version | --check-config | --check-start]

            Monitors and manages the etcd member on this host. Runs in the foreground until SIGTERM.
            Stopping the agent does not stop etcd.
            Query the agent with etcd-agentctl, or with: curl --unix-socket SOCKET http://agent/v1/health

              --check-config   Print the settings that are set, with their sources, the discovered etcd
                               configuration, and any problems. Reads /etc/default/etcd-agent, and connects to etcd.
                               When run as root, switches to etcd's user for the checks.
              --check-start    Check whether it is safe to start etcd now. Used by the rescue timer.
              --version        Print the version, and that of the Java runtime.

            No configuration is needed on a typical host. The agent discovers the member's URL, certificates,
            name and directories from etcd's systemd unit (Environment=, EnvironmentFile=, ExecStart= flags
            or --config-file) and from the running process, which takes precedence, or else from the
            manifest of kubeadm's static pod. Certificates are reloaded when their files change.

            Settings are environment variables. The service reads them from /etc/default/etcd-agent.
            """;

    private static final String EXIT_STATUS_HELP = """

            Exit status:
              0  Stopped by a signal, or the check passed (possibly with warnings).
              1  The agent could not start.
              2  Invalid usage or configuration. Also returned by --check-config if etcd rejects the
                 agent, if the agent cannot control etcd, or if etcd would fail to restart.
             78  With --check-start: etcd must not be started.""";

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
        // Prevents TLS 1.2 clients from repeating the expensive handshake on one connection. The JDK reads the property
        // only once, at the first handshake, which may be with etcd.
        System.setProperty("jdk.tls.rejectClientInitiatedRenegotiation", "true");
        System.exit(run(arguments, System.getenv(), System.out, System.err, platform));
    }

    /** Runs the command and returns its exit status. */
    static int run(
            String[] arguments, Map<String, String> environment, PrintStream out, PrintStream err, Platform platform)
            throws InterruptedException {
        Main main = new Main(environment, out, err, platform);
        if (arguments.length > 1) {
            return main.failUsage("too many options; see 'etcd-agent --help'");
        }
        return switch (arguments.length == 0 ? "" : arguments[0]) {
            case "" -> main.serve();
            case "--help", "-h" -> main.printHelp();
            case "--version" -> {
                out.println("etcd-agent " + version() + " (Java " + System.getProperty("java.version") + ")");
                yield 0;
            }
            // This check reports what the agent can read, so it must not have access to additional files.
            case "--check-config" -> main.runCheck(main::checkConfig, /* exportsUnitFiles= */ false);
            case "--check-start" -> main.runCheck(main::checkStart, /* exportsUnitFiles= */ true);
            default -> main.failUsage("unknown option: " + arguments[0] + "; see 'etcd-agent --help'");
        };
    }

    private static String version() {
        String version = Main.class.getPackage().getImplementationVersion();
        return version == null ? "development" : version;
    }

    private int failUsage(String message) {
        printError(message);
        return EXIT_USAGE;
    }

    private void printError(String message) {
        Paragraph.print(err, "etcd-agent: " + message, Paragraph.columns(environment));
    }

    private int printHelp() {
        out.print(HELP);
        for (Setting setting : Setting.values()) {
            if (!setting.isDocumented()) {
                continue;
            }
            out.println();
            out.println("  " + setting.variable());
            out.println("      " + setting.help());
            out.println("      " + setting.defaultDescription());
        }
        out.println(EXIT_STATUS_HELP);
        return 0;
    }

    /**
     * Runs a check with the settings of the service, overridden by the environment of this process. When run as root,
     * delegates the check to a child process that runs as etcd's user.
     */
    private int runCheck(ToIntFunction<ConfigReport> check, boolean exportsUnitFiles) {
        Path file = platform.defaultsFile();
        SettingValues values;
        try {
            values = platform.adaptedSettings()
                    .overriddenBy(
                            Files.exists(file) ? EnvironmentFile.read(file, environment) : Map.of(), file.toString())
                    .overriddenBy(environment, "environment");
        } catch (IOException e) {
            return failUsage("cannot read " + file + ": " + e.getMessage());
        }
        Optional<UnitName> unit = ConfigReport.deployment(values).flatMap(Deployment::unit);
        Optional<Command.Result> result;
        try {
            result = unit.isEmpty() ? Optional.empty() : platform.rerunAsEtcdUser(unit.get(), exportsUnitFiles);
        } catch (IOException | SystemdException e) {
            return failUsage("cannot run the check as etcd's user: " + e.getMessage());
        }
        if (result.isEmpty()) {
            return check.applyAsInt(loadConfig(values));
        }
        out.print(sanitize(result.get().stdout()));
        err.print(sanitize(result.get().stderr()));
        return result.get().exitStatus();
    }

    private static String sanitize(String output) {
        return output.replaceAll("[\\p{C}&&[^\\n]]", "?");
    }

    private int checkConfig(ConfigReport report) {
        // Another user would find problems with every file that only etcd's user can read.
        if (!CurrentUser.isRoot()
                && report.discoveryResult()
                        .unitUser()
                        .filter(CurrentUser::differsFrom)
                        .isPresent()) {
            return failUsage("only root and etcd's user can check etcd's files; run 'sudo etcd-agent --check-config'");
        }
        List<PreflightFinding> findings = new ArrayList<>(runPreflight(report).findings());
        // This command runs outside the agent's sandbox.
        report.discoveryResult()
                .member()
                .filter(member -> member.settings().isCertain())
                .ifPresent(member ->
                        findings.addAll(DataPlaceCheck.predict(member.settings(), platform.sandboxedDirectories())));
        report.config()
                .flatMap(config -> platform.etcdTool(config.deployment()).find())
                .flatMap(platform.processLauncher()::blocker)
                .map(reason -> "A rebuild would be refused: " + reason + ".")
                .ifPresent(text -> findings.add(new PreflightFinding(Kind.NOT_CHECKED, text, ProcessLauncher.REMEDY)));
        ConfigReport checkedReport = report.withCertificates(Clock.systemUTC())
                .withFileChecks()
                .withProblems(report.config().map(platform::checkAccess).orElse(List.of()));
        if (report.config().isPresent()) {
            checkedReport = checkedReport.withPreflight(
                    new PreflightReport(findings),
                    Platform.spelling(report.config().get()));
        }
        checkedReport.print(out, Paragraph.columns(environment));
        checkedReport.errors().forEach(this::printError);
        if (!checkedReport.isValid()) {
            out.println("The check failed.");
            return EXIT_USAGE;
        }
        out.println(checkedReport.problems().isEmpty() ? "The check passed." : "The check passed, with warnings.");
        return 0;
    }

    /**
     * Runs the preflight check for the rescue timer. Only {@link #EXIT_UNSAFE_START} prevents the timer from starting
     * etcd. Any other exit status must not block the start.
     */
    private int checkStart(ConfigReport report) {
        if (report.config().isEmpty()) {
            return EXIT_USAGE;
        }
        OperationStore store = new FileOperationStore(
                new AtomicFile(report.config().get().stateDirectory().resolve(OperationStore.FILE_NAME)));
        StartVerdict verdict = StartSafety.judge(store.withoutExpectedFindings(runPreflight(report)), Optional.empty());
        if (verdict.safe()) {
            return 0;
        }
        out.println("etcd must not be started. " + verdict.evidence() + " "
                + NextStep.join(Platform.spelling(report.config().get()).spell(verdict.nextSteps())));
        return EXIT_UNSAFE_START;
    }

    /** Runs the preflight check against the last saved cluster view, because the agent may not be running. */
    private PreflightReport runPreflight(ConfigReport report) {
        if (report.config().isEmpty() || report.discoveryResult().member().isEmpty()) {
            return PreflightReport.PASSED;
        }
        AgentConfig config = report.config().get();
        return platform.createPreflight(config, config::tls, List.of())
                .check(MemberCache.loadView(config.stateDirectory(), platform.time()));
    }

    private ConfigReport loadConfig(SettingValues values) {
        return ConfigReport.of(values, platform::discover);
    }

    private int serve() throws InterruptedException {
        boolean logsToJournal = environment.containsKey("JOURNAL_STREAM");
        // <3> is the journal's error priority (sd-daemon(3)). Lines without a prefix are logged as info.
        String errorPrefix = (logsToJournal ? "<3>" : "") + "etcd-agent: ";
        ConfigReport report = loadConfig(SettingValues.of(environment));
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
        // The agent cannot work correctly after a thread has died. Exit, so that systemd restarts it.
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            log.error("Uncaught exception in thread {}", thread.getName(), e);
            Runtime.getRuntime().halt(EXIT_FAILURE);
        });
        // Exit with status 0 on a signal, even during startup.
        AtomicInteger status = new AtomicInteger(0);
        try {
            Daemon daemon = new Daemon(
                    config,
                    () -> report.withCertificates(Clock.systemUTC()).problems(),
                    () -> loadConfig(SettingValues.of(environment)),
                    version(),
                    platform);
            // By default the JVM exits with status 143 on SIGTERM, which systemd treats as a failure.
            Runtime.getRuntime()
                    .addShutdownHook(new Thread(
                            () -> {
                                daemon.close();
                                Runtime.getRuntime().halt(status.get());
                            },
                            "shutdown"));
            daemon.start();
            // Blocks until a restart is requested. On a signal, the shutdown hook terminates the process.
            log.warn("{} Exiting so that systemd restarts the agent.", daemon.awaitRestartRequest());
        } catch (IOException | UnitException e) {
            err.println(errorPrefix + e.getMessage());
        }
        status.set(EXIT_FAILURE);
        return EXIT_FAILURE;
    }
}
