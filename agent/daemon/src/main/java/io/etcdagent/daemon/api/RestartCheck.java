package io.etcdagent.daemon.api;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.ProblemType;
import io.etcdagent.protocol.OperationKind;
import java.util.Optional;

/** Keeps an operation from starting in an agent that is about to restart itself, such as for new settings. */
@FunctionalInterface
public interface RestartCheck {

    /** Returns the reason, as a sentence, if the agent must restart before it can run an operation of that kind. */
    Optional<String> checkBefore(OperationKind kind);

    /** Refuses the request if the agent must restart first. The client may repeat it. */
    default void refuseIfRestarting(OperationKind kind) throws ApiException {
        Optional<String> reason = checkBefore(kind);
        if (reason.isPresent()) {
            throw ProblemType.RESTARTING.toException(reason.get() + " The agent is restarting. Nothing was changed.");
        }
    }
}
