package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.decision.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.replace.Uploads;
import io.etcdagent.protocol.OperationKind;
import java.io.InputStream;
import java.util.Optional;
import java.util.function.Function;

/** Receives the files that callers restore. */
public final class UploadsApi implements AgentApi.Uploader {

    private final Uploads uploads;
    private final Function<OperationKind, Optional<String>> restartCheck;

    /** Creates an instance. See {@link OperationsApi#OperationsApi} for {@code restartCheck}. */
    public UploadsApi(Uploads uploads, Function<OperationKind, Optional<String>> restartCheck) {
        this.uploads = uploads;
        this.restartCheck = restartCheck;
    }

    @Override
    public Uploads.Hold receive(String requestId, long bytes, InputStream content) throws ApiException {
        // Otherwise the restore would cause that restart, which deletes the copy.
        OperationsApi.refuseIfRestarting(restartCheck.apply(OperationKind.RESTORE));
        try {
            return uploads.receive(requestId, bytes, content);
        } catch (RequestRefusedException e) {
            throw OperationsApi.toApiException(e);
        }
    }
}
