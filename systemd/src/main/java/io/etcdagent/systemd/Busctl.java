package io.etcdagent.systemd;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Reads the definitions of services with busctl(1), with a timeout on every call. {@code systemctl show} would not do,
 * because it joins the arguments of a command without quotes.
 */
public final class Busctl implements ServiceDefinition.Reader {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private static final String SERVICE = "org.freedesktop.systemd1";
    private static final String MANAGER_PATH = "/org/freedesktop/systemd1";

    private final String program;

    public Busctl() {
        this("busctl");
    }

    /** Creates an instance that runs {@code program}, for tests. */
    public Busctl(String program) {
        this.program = program;
    }

    /** {@inheritDoc} A missing unit is reported through {@link ServiceDefinition#loadState()}. */
    @Override
    public ServiceDefinition read(UnitName unit) throws SystemdException {
        BusProperties properties = BusProperties.parseAll(
                run(unit, "call", SERVICE, objectPath(unit), "org.freedesktop.DBus.Properties", "GetAll", "s", ""));
        return ServiceDefinition.of(unit, properties, readManagerEnvironment(unit), Account::find);
    }

    /** Returns what the service manager gives to every service, such as this one. It is far quicker than {@link #read}. */
    public List<String> readManagerEnvironment(UnitName unit) throws SystemdException {
        return BusProperties.parseOne(
                        "Environment",
                        run(unit, "get-property", SERVICE, MANAGER_PATH, SERVICE + ".Manager", "Environment"))
                .texts("Environment");
    }

    /** Escapes the name as sd_bus_path_encode(3) does. systemd loads a unit when its object is first asked for. */
    private static String objectPath(UnitName unit) {
        return MANAGER_PATH + "/unit/"
                + Pattern.compile("^[0-9]|[^A-Za-z0-9]")
                        .matcher(unit.value())
                        .replaceAll(match -> "_"
                                + HexFormat.of()
                                        .toHexDigits((byte) match.group().charAt(0)));
    }

    private String run(UnitName unit, String... arguments) throws SystemdException {
        List<String> argv = new ArrayList<>(List.of(program, "--no-pager", "--json=short"));
        argv.addAll(List.of(arguments));
        Command.Result result;
        try {
            result = new Command(argv, TIMEOUT).run();
        } catch (IOException e) {
            throw new SystemdException("busctl failed: " + e.getMessage(), e);
        }
        if (!result.succeeded()) {
            throw new SystemdException("cannot ask systemd about " + unit + Systemctl.explainCause(result.stderr())
                    + " (busctl: " + result.firstErrorLine() + ")");
        }
        return result.stdout();
    }
}
