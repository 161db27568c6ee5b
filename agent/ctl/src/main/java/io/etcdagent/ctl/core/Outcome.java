package io.etcdagent.ctl.core;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.Verdict;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The JSON of a command that has failed or has asked several hosts, and of each of those hosts. Any other command prints
 * its result alone.
 *
 * @param host the name in {@code --host}; only in the elements of {@code hosts}
 * @param verdict that of {@code health} on all hosts together
 * @param notice what a procedure on several hosts has achieved
 * @param result the message that the command prints if it asks one host and does not fail
 */
@Json
public record Outcome(
        @Nullable String host,
        @Nullable Verdict verdict,
        @Nullable Problem problem,
        @Nullable Notice notice,
        @Nullable Object result,
        @Nullable List<Outcome> hosts) {}
