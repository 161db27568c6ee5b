package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.DataReader;
import io.etcdagent.daemon.inspect.DataReader.HistoryQuery;
import io.etcdagent.daemon.inspect.DataReader.Query;
import io.etcdagent.daemon.inspect.DataReader.TooManyReadsException;
import io.etcdagent.daemon.inspect.Output;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;

/** Serves data requests and translates etcd errors into API problems. */
final class DataApi implements AgentApi.Data {

    private final DataReader reader;

    DataApi(DataReader reader) {
        this.reader = reader;
    }

    @Override
    public void execute(Query query, Output output) throws ApiException, ClientDisconnectedException {
        try {
            reader.execute(query, output);
        } catch (EtcdException e) {
            if (query instanceof HistoryQuery && e.kind() == EtcdException.Kind.TOO_LARGE) {
                NextStep step =
                        NextStep.here("To save a copy to read with --file", Call.of(Call.Kind.SNAPSHOT, "FILE"));
                throw ProblemType.CONFLICT.toException(Notice.of(e.getMessage()).withNext(step), e);
            }
            throw toApiException(e, !query.stale());
        } catch (TooManyReadsException e) {
            throw ProblemType.BUSY.toException(Notice.of(e.getMessage() + " Try again later."), e);
        }
    }

    /**
     * Translates an etcd error.
     *
     * @param linearizable whether the read was linearizable, in which case a serializable read may still succeed
     */
    private static ApiException toApiException(EtcdException e, boolean linearizable) {
        Notice notice = Notice.of("Cannot read from etcd: " + e.getMessage() + ".");

        return switch (e.kind()) {
            case PERMISSION_DENIED ->
                ProblemType.DENIED_BY_ETCD.toException(
                        e.remedy()
                                .map(Notice.of("Cannot read from etcd: permission denied.")::withDetail)
                                .orElse(notice),
                        e);
            case COMPACTED ->
                ProblemType.COMPACTED.toException(
                        Notice.of("The requested revision has been compacted.")
                                .withDetail("Any output above is incomplete.")
                                .withDetail("Retry without a revision, or with a later one."),
                        e);
            case DAMAGED ->
                ProblemType.CONFLICT.toException(
                        Notice.of(e.getMessage())
                                .withDetail("etcd would crash on reading those keys, as it does at its next start.")
                                .withNext(NextStep.findCause().withPurpose("To see how to replace the data")),
                        e);
            case NOT_FOUND -> ProblemType.NOT_FOUND.toException(Notice.of(e.getMessage()), e);
            case UNREACHABLE, TIMEOUT, NO_LEADER -> {
                if (linearizable) {
                    notice = notice.withDetail(
                            "Without a quorum, use --consistency=s to read possibly stale data from one member.");
                }
                yield ProblemType.UNAVAILABLE.toException(notice.withNext(HealthApi.CHECK_HEALTH), e);
            }
            case NO_SPACE, TOO_LARGE, REFUSED -> ProblemType.CONFLICT.toException(notice, e);
        };
    }
}
