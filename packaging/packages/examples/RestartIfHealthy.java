import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.function.Consumer;
import jnr.unixsocket.UnixSocket;
import jnr.unixsocket.UnixSocketAddress;
import jnr.unixsocket.UnixSocketChannel;

/**
 * An example controller: restarts the local etcd member if the cluster is healthy, and prints the progress. It uses only
 * the HTTP API on the control socket, which {@code /openapi.yaml} describes. This is the way for Java 8 and 11, which
 * have no Unix sockets of their own and cannot run the Java client.
 *
 * <p>Run it as root, with com.github.jnr:jnr-unixsocket, com.google.code.gson:gson and their dependencies in lib:
 *
 * <pre>
 * javac -cp 'lib/*' RestartIfHealthy.java
 * java -cp '.:lib/*' RestartIfHealthy /run/etcd-agent/agent.sock 'new settings'
 * </pre>
 *
 * <p>Exits with 0 if the member was restarted, 2 for wrong arguments, and otherwise with 1.
 */
public final class RestartIfHealthy {

    /** An event stream has heartbeats, so a longer silence means that the agent is stuck. */
    private static final int READ_TIMEOUT_MILLIS = 60_000;

    private final File socket;

    private RestartIfHealthy(File socket) {
        this.socket = socket;
    }

    public static void main(String[] arguments) {
        if (arguments.length != 2) {
            System.err.println("usage: RestartIfHealthy SOCKET REASON");
            System.exit(2);
        }
        try {
            System.exit(new RestartIfHealthy(new File(arguments[0])).run(arguments[1]) ? 0 : 1);
        } catch (IOException e) {
            System.err.println(arguments[0] + ": " + e.getMessage());
            System.exit(1);
        }
    }

    private boolean run(String reason) throws IOException {
        JsonObject health = call("GET /v1/health?fresh=true", "");
        if (!health.get("verdict").getAsString().equals("healthy")) {
            System.err.println("Nothing was restarted: " + health.getAsJsonObject("cluster").get("reasons"));
            return false;
        }
        JsonObject request = new JsonObject();
        request.addProperty("kind", "restart");
        request.addProperty("reason", reason);
        String path = "/v1/operations/" + call("POST /v1/operations", request.toString()).get("id").getAsString();

        // The operation goes on even if this program or the stream ends early.
        stream("GET " + path + "/events", "", event -> {
            JsonObject operation = event.getAsJsonObject("operation");
            System.out.println(operation.get("message").getAsString());
        });
        JsonElement state = call("GET " + path, "").get("state");
        System.out.println("state: " + state.getAsString());
        return state.getAsString().equals("succeeded");
    }

    private JsonObject call(String request, String body) throws IOException {
        JsonObject response = new JsonObject();
        stream(request, body, object -> response.asMap().putAll(object.asMap()));
        return response;
    }

    /** Passes on each JSON line of the response. With HTTP/1.0, the body is not chunked, and ends with the connection. */
    private void stream(String request, String body, Consumer<JsonObject> consumer) throws IOException {
        try (UnixSocket connection = new UnixSocket(UnixSocketChannel.open(new UnixSocketAddress(socket)))) {
            connection.setSoTimeout(READ_TIMEOUT_MILLIS);
            String head = request + " HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: "
                    + body.getBytes(UTF_8).length + "\r\n\r\n";
            connection.getOutputStream().write((head + body).getBytes(UTF_8));

            BufferedReader response = new BufferedReader(new InputStreamReader(connection.getInputStream(), UTF_8));
            String status = String.valueOf(response.readLine());
            boolean inBody = false;
            for (String line = response.readLine(); line != null; line = response.readLine()) {
                if (line.isEmpty()) {
                    inBody = true;
                } else if (inBody && !status.matches("HTTP/\\S+ 2.*")) {
                    throw new IOException(status + ": " + line);
                } else if (inBody) {
                    consumer.accept(JsonParser.parseString(line).getAsJsonObject());
                }
            }
            if (!inBody) {
                throw new IOException("the agent closed the connection");
            }
        }
    }
}
