package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.restore.Host;
import io.etcdagent.ctl.restore.HostException;
import io.etcdagent.ctl.restore.Obstacle;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.AgentProtocolException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import java.net.HttpURLConnection;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A {@link Host} that is reached over SSH or TLS. */
final class RemoteHost implements Host {

    /** How long to wait for the agent: enough for its restart, but short, because the cluster may be down. */
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    private final EtcdAgentCtl ctl;
    private final AgentHost host;
    private final OperationRunner runner;

    /** The result of the first health check, which has logged in to all hosts at once. Null once it is used. */
    private @Nullable Survey survey;

    RemoteHost(EtcdAgentCtl ctl, AgentHost host, Survey survey) {
        this.ctl = ctl;
        this.host = host;
        this.runner = new OperationRunner(ctl, host);
        this.survey = survey;
    }

    @Override
    public String name() {
        return host.name();
    }

    @Override
    public HealthReport health() throws HostException {
        Survey first = survey;
        survey = null;
        try {
            return first == null ? host.checkHealth() : first.require(host);
        } catch (AgentException e) {
            throw new HostException(toObstacle(e));
        }
    }

    @Override
    public Copy upload(OperationRequest request) throws HostException, InterruptedException {
        try {
            return RestoreFile.upload(ctl, host, request)::close;
        } catch (AgentException e) {
            throw new HostException(toObstacle(e));
        } catch (CommandException e) {
            Notice cause = e.failure().notice();
            Notice notice = new Notice("The file was not copied to " + name() + ".", causesOf(cause), cause.next());
            throw new HostException(new Obstacle(this, notice, List.of()));
        }
    }

    @Override
    public RestorePreview preview(OperationRequest request) {
        return PreviewScreen.request(ctl, host, request);
    }

    @Override
    public OperationView submit(OperationRequest request) throws HostException, InterruptedException {
        try {
            return runner.submitPatiently(request, TIMEOUT);
        } catch (AgentException | CommandException e) {
            throw new HostException(toObstacle(e));
        }
    }

    @Override
    public OperationView await(OperationView operation) throws HostException, InterruptedException {
        try {
            return runner.followBriefly(operation, TIMEOUT);
        } catch (AgentException | CommandException e) {
            throw new HostException(toObstacle(e));
        }
    }

    @Override
    public List<NextStep> adapt(List<NextStep> steps) {
        return ctl.steps(host).apply(steps);
    }

    /** Leaves out the summary of a refusal. It says that nothing was changed, which is true only for this host. */
    private static List<String> causesOf(Notice failure) {
        return failure.details().isEmpty() ? List.of(failure.summary()) : failure.details();
    }

    private Obstacle toObstacle(Exception failure) {
        if (failure instanceof AgentUnreachableException e) {
            Notice notice = e.reason().isOnAgentHost()
                    ? e.notice()
                    : Notice.of(e.notice().summary());
            return new Obstacle(this, notice, List.of(), e.reason().mayMeanHostIsDown());
        }
        if (failure instanceof AgentProblemException e && !e.gates().isEmpty()) {
            return new Obstacle(this, Notice.of(name() + " has refused the request."), e.gates());
        }
        Notice cause = failure instanceof CommandException e
                ? e.failure().notice()
                : Notice.of(String.valueOf(failure.getMessage()));
        List<String> details = causesOf(cause);
        if (failure instanceof AgentProtocolException
                || (failure instanceof AgentProblemException e
                        && e.problem().status() == HttpURLConnection.HTTP_BAD_REQUEST
                        && e.problem().notice() == null)) {
            details = List.of(cause.summary(), "Check that etcd-agent and etcd-agentctl are the same version.");
        }
        return new Obstacle(
                this, new Notice("The request to " + name() + " has failed.", details, List.of()), List.of());
    }
}
