package io.etcdagent.daemon;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
import io.etcdagent.testkit.TestAgent;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/** The complete response to a key query. */
public record KeyListing(InspectHeader header, List<KeyView> keys) {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    public static KeyListing fetch(TestAgent agent, DataQuery query) throws AgentException {
        List<KeyView> keys = new ArrayList<>();
        try (DataStream data = agent.client().keys(query, TIMEOUT)) {
            for (InspectLine line = data.next(); line.trailer() == null; line = data.next()) {
                keys.add(Objects.requireNonNull(line.key()));
            }
            return new KeyListing(data.header(), keys);
        }
    }

    /** Returns a query for all keys under a prefix, with untruncated values. */
    public static DataQuery prefixQuery(String prefix) {
        return DataQuery.all().prefix(prefix.getBytes(UTF_8)).valueBytes(Integer.MAX_VALUE);
    }
}
