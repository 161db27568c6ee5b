package io.etcdagent.protocol;

/** What has become of an operator's request. If its hosts differ, the one that is declared last holds for the whole. */
public enum RequestOutcome implements WireEnum {
    SUCCEEDED,
    REFUSED,
    CANCELED,
    /** The operator has ended a rollout. */
    ABORTED,
    /** What the request had changed was taken back. */
    UNDONE,
    /** The client has not carried out the rest, or not yet. */
    UNFINISHED,
    FAILED,
    PAUSED,
    /** The work goes on, or the member is still stopped for it. */
    ONGOING;

    public static RequestOutcome of(OperationState state) {
        return switch (state) {
            case RUNNING -> ONGOING;
            case SUCCEEDED -> SUCCEEDED;
            case REFUSED -> REFUSED;
            case CANCELED -> CANCELED;
            case FAILED -> FAILED;
        };
    }
}
