package io.etcdagent.daemon.host.spelling;

import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Step;
import java.util.List;

/**
 * Spells steps for one platform. {@code Platform} chooses it, together with the {@code EtcdUnit}.
 *
 * <p>Invariant: a spelling keeps the place and the condition of a step, and never turns a dry run into a change.
 */
public interface Spelling {

    /** What runs etcd. */
    enum Supervisor {
        SYSTEMD,
        /** The kubelet runs etcd as a static pod, which the agent can neither stop nor start. */
        KUBELET
    }

    /** Returns what runs etcd, for the few decisions that differ in more than their spelling. */
    Supervisor supervisor();

    NextStep spell(Step step);

    /** Returns whether etcd's output was last known to go to a file instead of the supervisor's log. */
    default boolean logsToFile() {
        return false;
    }

    default List<NextStep> spell(List<Step> steps) {
        return steps.stream().map(this::spell).toList();
    }

    /** Spells a step for this host. */
    default NextStep here(String purpose, Action... actions) {
        return spell(Step.here(purpose, actions));
    }
}
