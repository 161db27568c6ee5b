package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.protocol.DiagnosisId;
import java.util.Optional;

/** What a {@link Finding} has measured or identified. Its symptom determines the type. No detail holds free text. */
public sealed interface Detail {

    /** Returns the number that the symptom's description shows, or 0 if it has none. */
    default long number() {
        return 0;
    }

    /** No detail, for a symptom that needs none. */
    record None() implements Detail {}

    /** Why a member is down. */
    record Cause(DiagnosisId id, Optional<OsError> error) implements Detail {

        public Cause(DiagnosisId id) {
            this(id, Optional.empty());
        }

        /** Returns the number of the error, or 0 if there is none. */
        @Override
        public long number() {
            return error.map(OsError::number).orElse(0);
        }
    }

    /** How the changes since a member last worked relate to its trouble. Known only on its own host. */
    enum Suspicion implements Detail {
        /** The trouble began with a change, so the former setup is likely to work. */
        SUSPECT,
        /** The member had already failed with the former setup. The change is a repair, or a second mistake. */
        POSSIBLE_REPAIR,
        /** The former setup would no longer pass the preflight. */
        IRREVERSIBLE
    }

    /** The port of a failed connection, which is a peer port unless it is known to be a client port. */
    record Port(long number, boolean client) implements Detail {}

    /** How long a write or a round trip takes. */
    record Millis(long number) implements Detail {}

    /** How far two clocks differ. */
    record Seconds(long number) implements Detail {}

    /** A share of the time, or of a limit. */
    record Percent(long number) implements Detail {}

    /** How often something has happened in the period that the symptom names. */
    record Count(long number) implements Detail {}

    /** How many of the two ends of a link report it as lost. */
    record ReportingEnds(long number) implements Detail {}

    /** How often etcd has exited, and how it did the last time. */
    record Exits(long number, ServiceResult last) implements Detail {}

    /**
     * How many connections etcd has rejected, and why.
     *
     * @param missingAddress the IP address from which they come, if their certificate lacks it. It is not published
     */
    record Rejections(long number, Rejection reason, Optional<String> missingAddress) implements Detail {

        String describe() {
            return missingAddress
                    .map(address -> "they come from " + address + ", which their certificate does not include")
                    .orElse(reason.describe());
        }
    }

    /** How many requests a minute etcd refuses, and which. */
    record FailedRequests(long number, RequestFailure failure) implements Detail {}
}
