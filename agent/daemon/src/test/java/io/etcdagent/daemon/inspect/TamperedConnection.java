package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.SnapshotReceiver;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.function.UnaryOperator;

/** Wraps a connection so that a test can modify snapshots in transit. */
final class TamperedConnection {

    private TamperedConnection() {}

    static EtcdConnection of(EtcdConnection delegate, UnaryOperator<SnapshotReceiver> tamper) {
        return (EtcdConnection) Proxy.newProxyInstance(
                EtcdConnection.class.getClassLoader(),
                new Class<?>[] {EtcdConnection.class},
                (proxy, method, arguments) -> {
                    if (arguments != null && arguments[0] instanceof SnapshotReceiver receiver) {
                        arguments[0] = tamper.apply(receiver);
                    }
                    try {
                        return method.invoke(delegate, arguments);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }
}
