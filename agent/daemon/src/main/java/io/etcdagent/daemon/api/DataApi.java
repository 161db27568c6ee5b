package io.etcdagent.daemon.api;

import io.etcdagent.daemon.data.ClientDisconnectedException;
import io.etcdagent.daemon.data.DataReader;
import io.etcdagent.daemon.data.DataReader.Query;
import io.etcdagent.daemon.data.DataReader.TooManyReadsException;
import io.etcdagent.daemon.data.DataReader.WatchQuery;
import io.etcdagent.daemon.data.Output;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.http.ApiException;
import io.etcdagent.daemon.http.ProblemType;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.UsersView;
import java.util.stream.Collectors;

/** Serves data requests and translates etcd errors into API problems. */
public final class DataApi implements AgentApi.Data {

    private final DataReader reader;

    public DataApi(DataReader reader) {
        this.reader = reader;
    }

    @Override
    public void execute(Query query, Output output) throws ApiException, ClientDisconnectedException {
        try {
            reader.execute(query, output);
        } catch (EtcdException e) {
            if (query instanceof WatchQuery && e.oldestRevision().isPresent()) {
                throw ProblemType.COMPACTED.toException(e.getMessage()
                        + ". Some changes were missed. To resume from the oldest available revision: etcd-agentctl watch --rev "
                        + e.oldestRevision().getAsLong());
            }
            throw toApiException(e, !query.stale());
        } catch (TooManyReadsException e) {
            throw ProblemType.BUSY.toException(e.getMessage() + " Try again later.");
        }
    }

    @Override
    public UsersView users() throws ApiException {
        try {
            return reader.users();
        } catch (EtcdException e) {
            throw toApiException(e, false);
        }
    }

    @Override
    public RolesView roles() throws ApiException {
        try {
            return reader.roles();
        } catch (EtcdException e) {
            throw toApiException(e, false);
        }
    }

    /**
     * Translates an etcd error.
     *
     * @param linearizable whether the read was linearizable, in which case a serializable read may still succeed
     */
    private static ApiException toApiException(EtcdException e, boolean linearizable) {
        String message = e.getMessage();
        // etcd returns this error from a member that is partitioned from the quorum.
        boolean noLeader = message.contains("etcdserver: no leader");
        return switch (noLeader ? EtcdException.Kind.UNREACHABLE : e.kind()) {
            case PERMISSION_DENIED -> ProblemType.DENIED_BY_ETCD.toException(message);
            case COMPACTED ->
                ProblemType.COMPACTED.toException(message
                        + ". Any output so far is incomplete. Retry without a revision"
                        + e.oldestRevision().stream()
                                .mapToObj(oldest -> ", or with revision " + oldest + " or later")
                                .collect(Collectors.joining()));
            case NOT_FOUND -> ProblemType.NOT_FOUND.toException(message);
            case UNREACHABLE, TIMEOUT ->
                ProblemType.UNAVAILABLE.toException(message
                        + (linearizable
                                ? ". Without a quorum, use --consistency=s to read possibly stale data from one member. To check the cluster: etcd-agentctl health"
                                : ". To check the cluster: etcd-agentctl health"));
            case NO_SPACE, REFUSED -> ProblemType.CONFLICT.toException(message);
        };
    }
}
