package io.etcdagent.daemon.etcd.grpc;

import io.etcd.jetcd.api.AlarmRequest;
import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import java.net.URI;
import java.util.concurrent.TimeUnit;

/** gRPC calls that tests need but {@code EtcdConnection} does not offer. */
public final class RawStubs implements AutoCloseable {

    private final ManagedChannel channel;

    public RawStubs(URI endpoint) {
        channel = NettyChannelBuilder.forAddress(endpoint.getHost(), endpoint.getPort())
                .usePlaintext()
                .build();
    }

    /** Activates an alarm. */
    public void raise(Alarm alarm) {
        AlarmRequest request = AlarmRequest.newBuilder()
                .setAction(AlarmRequest.AlarmAction.ACTIVATE)
                .setMemberID(alarm.member().value())
                .setAlarmValue(alarm.number())
                .build();
        MaintenanceGrpc.newBlockingStub(channel)
                .withDeadlineAfter(10, TimeUnit.SECONDS)
                .alarm(request);
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }
}
