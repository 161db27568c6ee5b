package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.operation.OperationRun;
import java.time.Duration;
import java.util.function.Supplier;

/** Reports the progress of a long step at a limited rate. A step shorter than one interval reports nothing. */
final class ProgressReporter {

    static final Duration REPORT_INTERVAL = Duration.ofSeconds(5);

    private final OperationRun run;
    private Deadline nextReport;

    ProgressReporter(OperationRun run) {
        this.run = run;
        this.nextReport = run.time().after(REPORT_INTERVAL);
    }

    /** Reports the message if the interval has elapsed. Otherwise, the supplier is not called. */
    void reportIfDue(Supplier<String> message) {
        if (nextReport.isExpired()) {
            run.events().reportMinor(message.get());
            nextReport = run.time().after(REPORT_INTERVAL);
        }
    }
}
