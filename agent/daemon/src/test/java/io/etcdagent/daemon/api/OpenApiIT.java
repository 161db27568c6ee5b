package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.Curl;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Routes;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Checks the responses of a real agent against the OpenAPI specification. */
@ExtendWith(SharedClusterExtension.class)
@Tag("ci")
final class OpenApiIT {

    private final OpenApiSpec spec = new OpenApiSpec();

    @Test
    void getRoutes_realAgent_matchSpec(TestAgents agents) throws Exception {
        TestAgent agent = agents.get(0);
        String id = agent.submit(OperationKind.RESTART);
        agent.awaitResult(id);
        agents.awaitHealthy();
        int requests = 0;
        for (String route : spec.operations().keySet()) {
            // The stream of an owner never ends, and has no content.
            if (!route.startsWith("GET ") || route.contains(Routes.OWNERS)) {
                continue;
            }
            OpenApiSpec.Example example = spec.examples(route).get(0);
            String target = example.target().replace("/5f3a", "/" + id);
            Curl.Result response = Curl.run(agent.socket(), "http://localhost" + target);
            spec.assertMatches(route, example, response);
            assertTrue(response.status() < 500 || route.contains("health"), () -> route + " " + response);
            requests++;
        }
        assertTrue(requests > 20, requests + " routes");
    }
}
