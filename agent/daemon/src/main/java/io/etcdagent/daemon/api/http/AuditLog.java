package io.etcdagent.daemon.api.http;

import io.etcdagent.protocol.Problem;
import java.util.function.LongSupplier;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs the caller, request and result of every mutating request, data read and denied request. The logger is named
 * {@code audit}, so that it can be routed separately.
 *
 * <p>Requests from operators are always logged. All other callers are rate limited, so that repeated denials cannot
 * fill the disk.
 */
public final class AuditLog {

    /** The maximum length of a logged body, enough for the longest reason and all gate overrides. */
    private static final int MAX_BODY_LENGTH = 2000;

    /**
     * The per-client limit per minute. It allows a client to call every route once, and caps typical output at about
     * 100 KiB per minute.
     */
    private static final int MAX_LINES_PER_CLIENT = 60;

    private static final int MAX_CLIENTS = 64;

    /** Unicode control and format characters. */
    private static final Pattern UNSAFE_CHARACTERS = Pattern.compile("[\\p{Cc}\\p{Cf}]");

    private final Logger log = LoggerFactory.getLogger("audit");
    private final LogRateLimiter rateLimiter;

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

    /** Logs a data read or an upload before it starts. */
    void recordStream(Request request, String kind) {
        if (shouldLog(request.caller())) {
            log.info("{} {} -> {}", describeCaller(request.caller()), describeRequest(request), kind);
        }
    }

    void recordAbandoned(Request request) {
        recordStream(request, "not started, because the caller had disconnected");
    }

    /** Logs a request that could not be parsed, because it may have been a mutating request. */
    void recordMalformed(Caller caller, Problem problem) {
        if (rateLimiter.tryAcquire(rateLimitKey(caller))) {
            log.info(
                    "{} sent a malformed request -> {} {}",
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

    /** Sanitizes untrusted text, so that it cannot forge log lines or inject terminal escape sequences. */
    static String sanitize(String text) {
        return UNSAFE_CHARACTERS.matcher(text).replaceAll("?");
    }

    /** Truncates and sanitizes untrusted text. */
    static String sanitize(String text, int maxLength) {
        return sanitize(text.length() <= maxLength ? text : text.substring(0, maxLength) + "...");
    }
}
