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
    private static final int MAX_BODY_LENGTH = 2000;

    /** More than there are routes. With lines of the usual length this is some 100 KiB per minute. */
    private static final int MAX_LINES_PER_CLIENT = 60;

    private static final int MAX_CLIENTS = 64;

    /** Control and format characters. */
    private static final Pattern UNSAFE_CHARACTERS = Pattern.compile("[\\p{Cc}\\p{Cf}]");

    private final Logger log = LoggerFactory.getLogger("audit");
    private final LogRateLimiter rateLimiter;

    /** @param nanoClock {@link System#nanoTime} */
    public AuditLog(LongSupplier nanoClock) {
        this.rateLimiter = new LogRateLimiter(log, MAX_LINES_PER_CLIENT, MAX_CLIENTS, nanoClock);
    }

    void record(Request request, Response.Document response) {
        if (shouldLog(request.caller())) {
            String outcome =
                    response.status() < 400 ? response.headers().getOrDefault("Location", "") : response.body();
            log.info(
                    "{} {} {} -> {} {}",
                    describeCaller(request.caller()),
                    describeRequest(request),
                    sanitize(request.body(), MAX_BODY_LENGTH),
                    response.status(),
                    sanitize(outcome));
        }
    }

    /** Logs that data is about to be read. */
    void recordRead(Request request) {
        if (shouldLog(request.caller())) {
            log.info("{} {} -> reads data", describeCaller(request.caller()), describeRequest(request));
        }
    }

    /** Logs a request that could not be parsed; it may have been meant to change something. */
    void recordMalformed(Caller caller, Problem problem) {
        if (rateLimiter.tryAcquire(rateLimitKey(caller))) {
            log.info(
                    "{} sent an unreadable request -> {} {}",
                    describeCaller(caller),
                    problem.status(),
                    sanitize(problem.detail()));
        }
    }

    private boolean shouldLog(Caller caller) {
        return caller.role().includes(Role.OPERATE) || rateLimiter.tryAcquire(rateLimitKey(caller));
    }

    private static String rateLimitKey(Caller caller) {
        return caller.client() + " role=" + caller.role().wireName();
    }

    private static String describeCaller(Caller caller) {
        return caller.name() + " role=" + caller.role().wireName();
    }

    private static String describeRequest(Request request) {
        return sanitize(request.method()) + ' ' + sanitize(request.target());
    }

    /** Text from clients, made safe for the log: it cannot start a line of its own, or control a terminal. */
    static String sanitize(String text) {
        return UNSAFE_CHARACTERS.matcher(text).replaceAll("?");
    }

    /** The same, cut to a length. */
    static String sanitize(String text, int maxLength) {
        return sanitize(text.length() <= maxLength ? text : text.substring(0, maxLength) + "...");
    }
}
