package io.etcdagent.daemon.http;

import io.etcdagent.protocol.Problem;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs one line for every request that would change something, reads data, or was denied: who, what, and the result.
 * The logger is named {@code audit}, so that its lines can be sent elsewhere.
 *
 * <p>Requests of callers who may change something are always logged. Other callers could fill the disk by being denied
 * again and again. So for each of them only the first requests in a minute are logged, and then one line that says that
 * there are more. Up to 64 such clients are counted separately in a minute.
 */
public final class AuditLog {

    /** Enough for a request with the longest reason, and all gates that it overrides. */
    private static final int BODY_CHARACTERS = 2000;

    /** More than there are routes. With lines of the usual length this is some 100 KiB per minute. */
    private static final int LINES_OF_A_CLIENT = 60;

    private static final int CLIENTS = 64;

    /** Control and format characters. */
    private static final Pattern HARMFUL = Pattern.compile("[\\p{Cc}\\p{Cf}]");

    private final Logger log = LoggerFactory.getLogger("audit");
    private final LineLimit limit;

    /** @param nanoClock {@link System#nanoTime} */
    public AuditLog(LongSupplier nanoClock) {
        this.limit = new LineLimit(log, LINES_OF_A_CLIENT, CLIENTS, nanoClock);
    }

    void record(Request request, Response.Document answer) {
        if (mayWrite(request.caller())) {
            String outcome = answer.status() < 400 ? answer.headers().getOrDefault("Location", "") : answer.body();
            log.info(
                    "{} {} {} -> {} {}",
                    who(request.caller()),
                    what(request),
                    printable(request.body(), BODY_CHARACTERS),
                    answer.status(),
                    printable(outcome));
        }
    }

    /** Logs that data is about to be read. */
    void reads(Request request) {
        if (mayWrite(request.caller())) {
            log.info("{} {} -> reads data", who(request.caller()), what(request));
        }
    }

    /** Logs a request that could not be parsed; it may have been meant to change something. */
    void unread(Caller caller, Problem problem) {
        if (limit.admits(kind(caller))) {
            log.info(
                    "{} sent an unreadable request -> {} {}",
                    who(caller),
                    problem.status(),
                    printable(problem.detail()));
        }
    }

    private boolean mayWrite(Caller caller) {
        return caller.role().includes(Role.OPERATE) || limit.admits(kind(caller));
    }

    private static String kind(Caller caller) {
        return caller.client() + " role=" + caller.role().wireName();
    }

    private static String who(Caller caller) {
        return caller.name() + " role=" + caller.role().wireName();
    }

    private static String what(Request request) {
        return printable(request.method()) + ' ' + printable(request.target());
    }

    /** Text from clients, made safe for the log: it cannot start a line of its own, or control a terminal. */
    static String printable(String text) {
        return HARMFUL.matcher(text).replaceAll("?");
    }

    /** The same, cut to a length. */
    static String printable(String text, int most) {
        return printable(text.length() <= most ? text : text.substring(0, most) + "...");
    }
}
