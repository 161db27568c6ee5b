package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.restore.Uploads;
import io.etcdagent.protocol.OperationKind;
import java.io.InputStream;

/** Receives the files that callers restore. */
public final class UploadsApi implements AgentApi.Uploader {

    private final Uploads uploads;
    private final RestartCheck restartCheck;

    public UploadsApi(Uploads uploads, RestartCheck restartCheck) {
        this.uploads = uploads;
        this.restartCheck = restartCheck;
    }

    @Override
    public Uploads.Hold receive(String requestId, long bytes, InputStream content) throws ApiException {
        // Otherwise the restore would cause that restart, which deletes the copy.
        restartCheck.refuseIfRestarting(OperationKind.RESTORE);
        try {
            return uploads.receive(requestId, bytes, content);
        } catch (RequestRefusedException e) {
            throw OperationsApi.toApiException(e);
        }
    }
}
