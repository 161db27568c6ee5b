package io.etcdagent.daemon.cluster.view;

import java.util.Comparator;

/** A gRPC method of etcd and a status with which it fails, both by the names in etcd's metrics. */
public record RequestFailure(String method, String status) implements Comparable<RequestFailure> {

    /** A regular expression for the methods that are reported. */
    public static final String METHODS = "Range|Put|DeleteRange|Txn|LeaseGrant|Authenticate";

    /** A regular expression for the statuses that are reported. */
    public static final String STATUSES =
            "InvalidArgument|NotFound|PermissionDenied|Unauthenticated|ResourceExhausted|FailedPrecondition|OutOfRange";

    /** Describes the requests with their usual cause, according to api/v3rpc/rpctypes/error.go in etcd. */
    String describe() {
        boolean write = method.equals("Put") || method.equals("Txn");
        String usualCause = switch (status) {
            case "InvalidArgument" -> write ? ", as when they are too large for max-request-bytes" : "";
            case "NotFound" -> ", as when their lease has expired";
            default -> "";
        };
        return method + " requests a minute with " + status + usualCause;
    }

    @Override
    public int compareTo(RequestFailure other) {
        return Comparator.comparing(RequestFailure::method)
                .thenComparing(RequestFailure::status)
                .compare(this, other);
    }
}
