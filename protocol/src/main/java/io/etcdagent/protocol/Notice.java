package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * A result or a refusal, structured so that the client can format it. Failed gates are sent alongside a notice as
 * {@link GateView}s and are not repeated in its text.
 *
 * @param summary the outcome, in one or two complete sentences
 * @param details the causes and consequences, in complete sentences
 * @param next the commands to run next, most useful first
 */
@Json
public record Notice(String summary, List<String> details, List<NextStep> next) {

    public Notice {
        details = List.copyOf(details);
        next = List.copyOf(next);
    }

    public static Notice of(String summary) {
        return new Notice(summary, List.of(), List.of());
    }

    /**
     * Returns a copy with the given detail appended. Adds a final period if it is missing, unless the detail contains a
     * colon, because the text after a colon may be a command or a path.
     */
    public Notice withDetail(String detail) {
        boolean isComplete = detail.endsWith(".") || detail.contains(": ");
        List<String> allDetails = new ArrayList<>(details);
        allDetails.add(isComplete ? detail : detail + ".");
        return new Notice(summary, allDetails, next);
    }

    public Notice withDetails(List<String> additionalDetails) {
        Notice notice = this;
        for (String detail : additionalDetails) {
            notice = notice.withDetail(detail);
        }
        return notice;
    }

    public Notice withNext(List<NextStep> steps) {
        return new Notice(
                summary, details, Stream.concat(next.stream(), steps.stream()).toList());
    }

    public Notice withNext(NextStep step) {
        return withNext(List.of(step));
    }

    public Notice withoutSteps() {
        return new Notice(summary, details, List.of());
    }

    /** Returns a notice with {@code outcome} as its summary and this notice's summary as its first detail. */
    public Notice asCauseOf(String outcome) {
        return new Notice(outcome, List.of(), next).withDetail(summary).withDetails(details);
    }

    /** Returns the whole notice as one line, for logs and plain-text clients. */
    public String text() {
        List<String> parts = new ArrayList<>(details);
        next.forEach(step -> parts.add(step.text()));
        StringBuilder text = new StringBuilder(summary);
        for (String part : parts) {
            // A part that ends with a command or a path has no period, so that it can be copied.
            text.append(text.toString().endsWith(".") ? " " : "; ").append(part);
        }
        return text.toString();
    }

    /** Returns the summary, optionally with the first detail, which is the cause of a failure. */
    public String brief(boolean withCause) {
        return withCause && !details.isEmpty() ? summary + " " + details.get(0) : summary;
    }
}
