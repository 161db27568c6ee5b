package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Response.Subscriber;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.HistoryView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RequestKind;
import java.util.List;

/**
 * Withholds etcd's log from callers without the {@code inspect} role. It can contain keys and
 * secrets. They appear only in diagnoses, health reports and operation events, in the fields that this class redacts.
 * The history can name keys too.
 */
final class LogAccess {

    static final String WITHHELD = "(withheld: logs require root or the inspect role)";

    private LogAccess() {}

    static DiagnosisReport filter(DiagnosisReport report, Caller caller) {
        if (caller.role().includes(Role.INSPECT)) {
            return report;
        }
        return report.withReasons(withhold(report.reasons())).withLogTail(List.of(WITHHELD));
    }

    static HealthReport filter(HealthReport report, Caller caller) {
        if (caller.role().includes(Role.INSPECT)) {
            return report;
        }
        return report.withReasons(withhold(report.reasons()));
    }

    /** The prefix of an undelete can be the whole name of a key. */
    static HistoryView filter(HistoryView history, Caller caller) {
        if (caller.role().includes(Role.INSPECT)) {
            return history;
        }
        List<HistoryEntry> requests = history.requests().stream()
                .map(entry -> entry.kind() == RequestKind.UNDELETE ? entry.withSubject(null) : entry)
                .toList();
        return new HistoryView(history.host(), history.time(), requests, history.incidents());
    }

    static Subscriber<? super OperationEvent> filter(Subscriber<? super OperationEvent> subscriber, Caller caller) {
        if (caller.role().includes(Role.INSPECT)) {
            return subscriber;
        }
        return new Subscriber<OperationEvent>() {
            @Override
            public void onNext(OperationEvent event) {
                subscriber.onNext(new OperationEvent(
                        event.sequence(),
                        event.time(),
                        event.elapsedMillis(),
                        event.operation(),
                        event.output() == null ? null : WITHHELD,
                        event.minor()));
            }

            @Override
            public void onComplete() {
                subscriber.onComplete();
            }
        };
    }

    private static List<Reason> withhold(List<Reason> reasons) {
        return reasons.stream()
                .map(reason -> reason.withLogLine(reason.logLine() == null ? null : WITHHELD))
                .toList();
    }
}
