package io.etcdagent.daemon.operation.comparison;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.operation.preflight.MemberSetup;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.util.List;
import java.util.stream.Stream;

/** Says what an operation has lost, what has changed, and the way back. Performs no I/O. */
record LossReport(Comparison comparison, List<Loss> losses, Spelling spelling) {
    /** Returns the notice that takes the place of the operation's own. */
    Notice replace(Notice success) {
        Notice notice = Notice.of(losses.get(0).message())
                .withDetails(losses.stream().skip(1).map(Loss::message).toList());
        if (hasOnlyServices()) {
            notice = notice.withDetail(success.summary());
        } else {
            List<String> changes = MemberSetup.Change.describe(comparison.changes());
            notice = withWayBack(notice.withDetails(changes), changes.size());
        }
        // What follows a success, such as a join, is refused during an alarm.
        return notice.withDetails(success.details())
                .withNext(startServices())
                .withNext(hasAlarm() ? List.of() : success.next());
    }

    /** Adds the stopped services to the notice of an operation that has failed for another reason. */
    Notice addTo(Notice failure) {
        return failure.withDetails(losses.stream().map(Loss::message).toList()).withNext(startServices());
    }

    /** Returns whether the member itself has lost nothing, so that a second turn would gain nothing. */
    boolean hasOnlyServices() {
        return losses.stream().allMatch(loss -> loss.kind() == Loss.Kind.SERVICES);
    }

    private boolean hasAlarm() {
        return losses.stream().anyMatch(loss -> loss.kind() == Loss.Kind.ALARM);
    }

    /** The way back is also a sentence, because a rollout stores no steps. */
    private Notice withWayBack(Notice notice, int changes) {
        NextStep restart = spelling.here("Once that is undone", Operate.RESTART);
        return switch (losses.get(0).kind()) {
            case WRITES, ALARM, CLIENT_URL, API, SETTINGS_CHANGED, NEXT_START -> withUndo(notice, changes, restart);
            case MINOR_VERSION -> withFormerVersion(notice, restart);
            case TARGET_VERSION -> withInstalledProgram(notice);
            case RELOAD_NEEDED ->
                notice.withDetail("Have systemd load it, and restart the member again.")
                        .withNext(spelling.here("To apply it", UnitSpelling.RELOAD_UNITS, Operate.RESTART));
            case SETTINGS_NOT_APPLIED -> notice.withNext(spelling.here("To apply them", Operate.RESTART));
            case CLUSTER_ID, ROLES, SERVICES -> notice.withNext(NextStep.findCause());
        };
    }

    private Notice withUndo(Notice notice, int changes, NextStep restart) {
        if (changes == 0) {
            return notice.withNext(NextStep.findCause());
        }
        String undo = "To go back, undo " + (changes == 1 ? "that change" : "the change that is the cause")
                + " wherever you have made it";
        // A restart needs the lock, which cannot be had during an alarm.
        return hasAlarm()
                ? notice.withDetail(undo + ".")
                        .withNext(NextStep.findCause().withPurpose("Once that is undone, to see what remains"))
                : notice.withDetail(undo + ", and restart " + comparison.name() + " again.")
                        .withNext(restart);
    }

    private Notice withFormerVersion(Notice notice, NextStep restart) {
        EtcdVersion former = comparison.before().localVersion().orElseThrow();
        boolean reversible = comparison
                .after()
                .oldestVersion()
                .filter(oldest -> oldest.minor() <= former.minor())
                .isPresent();
        NextStep guide = NextStep.manual((reversible ? "To go on instead" : "To go back") + ", see " + Guides.UPGRADE);
        return reversible
                ? notice.withDetail(
                                "To go back, install etcd " + former + " again and restart " + comparison.name() + ".")
                        .withNext(restart)
                        .withNext(guide.optional())
                : notice.withNext(guide);
    }

    private Notice withInstalledProgram(Notice notice) {
        if (comparison.after().version() == null) {
            return notice.withNext(NextStep.findCause());
        }
        return notice.withDetail("The command has succeeded without installing that version.")
                .withDetails(Stream.ofNullable(comparison.after().nextStart())
                        .map(next -> next.unit() + " starts " + next.program() + ".")
                        .toList());
    }

    private List<NextStep> startServices() {
        List<String> services = comparison.stoppedServices();
        return services.isEmpty()
                ? List.of()
                : List.of(NextStep.here(
                        services.size() == 1 ? "To start it" : "To start them", UnitSpelling.startServices(services)));
    }
}
