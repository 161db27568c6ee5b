import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.SshTransport;
import io.etcdagent.protocol.client.Transport;
import io.etcdagent.protocol.client.UnixSocketTransport;
import java.nio.file.Path;
import java.time.Duration;

/**
 * Restarts all members with the Java client, once for each key. Exits with 0 if the rollout has succeeded.
 *
 * <pre>java -cp 'lib/*' RollingRestart.java ssh://etcd-1 change-4711</pre>
 */
public final class RollingRestart {

    public static void main(String[] arguments) throws AgentException, InterruptedException {
        Transport transport = arguments[0].startsWith(SshTransport.SCHEME)
                ? new SshTransport(arguments[0])
                : new UnixSocketTransport(Path.of(arguments[0]));
        AgentClient agent = new AgentClient(transport, Duration.ofSeconds(10));
        RolloutRequest request = RolloutRequest.of(RolloutKind.RESTART).withReason(arguments[1]);

        // A repeated key starts nothing, and returns its rollout.
        RolloutView rollout = agent.startRollout(request, arguments[1]);
        while (!rollout.isIdle()) {
            Thread.sleep(1000);
            rollout = agent.rollout(rollout.id());
        }
        System.out.println(rollout.message());
        System.exit(rollout.state() == RolloutState.SUCCEEDED ? 0 : 1);
    }
}
