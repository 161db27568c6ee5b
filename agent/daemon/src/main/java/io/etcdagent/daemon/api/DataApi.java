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

/** Answers questions about the data in etcd, and turns etcd's errors into problems of the API. */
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
                        + ". Changes not shown yet are lost. Continue with: etcd-agentctl watch --rev "
                        + e.oldestRevision().getAsLong());
            }
            throw toApiException(e, !query.stale());
        } catch (TooManyReadsException e) {
            throw ProblemType.BUSY.toException(
                    e.getMessage() + ". Nothing was read; try again when one of them has finished.");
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
     * Turns an error of etcd into a problem of the API.
     *
     * @param linearizable whether this was a linearizable read, so that one member could still answer without a quorum
     */
    private static ApiException toApiException(EtcdException e, boolean linearizable) {
        String message = e.getMessage();
        // A member that is cut off from the others answers with this error.
        boolean noLeader = message.contains("etcdserver: no leader");
        return switch (noLeader ? EtcdException.Kind.UNREACHABLE : e.kind()) {
            case PERMISSION_DENIED -> ProblemType.DENIED_BY_ETCD.toException(message);
            case COMPACTED ->
                ProblemType.COMPACTED.toException(message
                        + ". An answer that had started is incomplete. Try again without a revision"
                        + e.oldestRevision().stream()
                                .mapToObj(oldest -> ", or with revision " + oldest + " (the oldest) or later")
                                .collect(Collectors.joining()));
            case NOT_FOUND -> ProblemType.NOT_FOUND.toException(message);
            case UNREACHABLE, TIMEOUT ->
                ProblemType.UNAVAILABLE.toException(message
                        + (linearizable
                                ? ". Without a quorum only --consistency=s works: it reads from one member, whose data"
                                        + " may be stale; see: etcd-agentctl health"
                                : "; see: etcd-agentctl health"));
            case NO_SPACE, REFUSED -> ProblemType.CONFLICT.toException(message);
        };
    }
}
