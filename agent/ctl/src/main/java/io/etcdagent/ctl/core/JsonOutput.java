package io.etcdagent.ctl.core;

import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.json.Messages;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The only writer of standard output under {@code -o json}. It collects what a command finds, and prints one document
 * at the end. A later result replaces an earlier one, as an operation does its dry run.
 *
 * <p>Invariant: the output is one document, unless the command has begun a stream with {@link #printLine}. A failure is
 * in the field {@code problem} of the document, or of the stream's last line.
 */
public final class JsonOutput {

    private final Terminal terminal;
    private final Map<AgentHost, Outcome> hosts = new LinkedHashMap<>();
    private @Nullable Record result;
    private @Nullable Notice notice;
    private @Nullable Problem problem;
    private @Nullable Verdict verdict;
    private boolean streaming;

    JsonOutput(Terminal terminal) {
        this.terminal = terminal;
    }

    /** Prints one line of a stream, without flushing. */
    public void printLine(Record line) {
        streaming = true;
        terminal.printBuffered(Messages.toJson(line));
    }

    /** Prints and flushes one line of a stream. */
    public void printLineNow(Record line) {
        printLine(line);
        terminal.out().flush();
    }

    /** Sets the result, for a command that prints its text in any case. */
    public void setResult(Record newResult) {
        result = newResult;
    }

    void setResult(AgentHost host, Record hostResult) {
        hosts.put(host, new Outcome(host.name(), null, null, null, hostResult, null));
    }

    public void setFailure(Failure failure) {
        problem = failure.toProblem();
    }

    /** Notes the failure of one host of a list. */
    public void setFailure(AgentHost host, Failure failure) {
        hosts.put(host, new Outcome(host.name(), null, failure.toProblem(), null, null, null));
    }

    /** Notes the health that several hosts report together. */
    public void setVerdict(Verdict overall) {
        verdict = overall;
    }

    /** Notes how a procedure on several hosts has ended. */
    public void setSummary(Notice summary) {
        notice = summary;
    }

    /** Prints the document, or ends the stream. */
    void finish() {
        if (!streaming) {
            Record document = result != null && problem == null
                    ? result
                    : new Outcome(
                            null,
                            verdict,
                            problem,
                            notice,
                            result,
                            hosts.isEmpty() ? null : List.copyOf(hosts.values()));
            terminal.printData(Messages.toPrettyJson(document).lines().toList());
        } else if (problem != null) {
            printLineNow(InspectLine.of(problem));
        }
    }
}
