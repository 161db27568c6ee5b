package io.etcdagent.protocol;

import org.jspecify.annotations.Nullable;

/** The fields of an {@link OperationRequest} that only some kinds have. {@link OperationKind} says which. */
@SuppressWarnings("ImmutableEnumChecker") // The accessors have no state.
public enum OperationField {
    TARGET_VERSION("targetVersion", OperationRequest::targetVersion),
    IF_REQUIRED("ifRequired", OperationRequest::ifRequired),
    ALLOW_OUTAGE("allowOutage", OperationRequest::allowOutage),
    PROGRAM("program", OperationRequest::program),
    FAILURE("failure", OperationRequest::failure),
    KEEP_REVISIONS("keepRevisions", OperationRequest::keepRevisions),
    ACCEPT_LOSS("acceptLoss", OperationRequest::acceptLoss),
    BACKUP("backup", OperationRequest::backup),
    CONTENTS("contents", OperationRequest::contents),
    PREPARED("prepared", OperationRequest::prepared),
    START_ETCD("startEtcd", OperationRequest::startEtcd),
    CLUSTER("cluster", OperationRequest::cluster),
    ENDPOINT("endpoint", OperationRequest::endpoint),
    MEMBER("member", OperationRequest::member);

    private interface Accessor {
        @Nullable
        Object get(OperationRequest request);
    }

    private final String jsonName;
    private final Accessor accessor;

    OperationField(String jsonName, Accessor accessor) {
        this.jsonName = jsonName;
        this.accessor = accessor;
    }

    public String jsonName() {
        return jsonName;
    }

    /** Returns whether the request has the field. A flag that is false counts as absent. */
    public boolean isSetIn(OperationRequest request) {
        Object value = accessor.get(request);
        return value != null && !value.equals(false);
    }
}
