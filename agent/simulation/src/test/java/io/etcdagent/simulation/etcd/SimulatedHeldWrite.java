package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.HeldWrite;
import io.etcdagent.daemon.etcd.client.Transaction;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;

/** A held write. A simulated member serves until its stop ends, so this is an ordinary write that is sent later. */
public final class SimulatedHeldWrite implements HeldWrite {

    /** A simulated member has one client port, so there is one such connection. */
    public static final InetSocketAddress ADDRESS = new InetSocketAddress(InetAddress.getLoopbackAddress(), 40_000);

    private final EtcdConnection member;
    private final Transaction write;
    private boolean open = true;

    private SimulatedHeldWrite(EtcdConnection member, Transaction write) {
        this.member = member;
        this.write = write;
    }

    static HeldWrite begin(EtcdConnection member, Transaction write, Duration timeout) throws EtcdException {
        member.status(timeout);
        return new SimulatedHeldWrite(member, write);
    }

    @Override
    public InetSocketAddress clientAddress() {
        return ADDRESS;
    }

    @Override
    public boolean isOpen() {
        return open;
    }

    @Override
    public void complete(Duration timeout) throws EtcdException {
        open = false;
        member.commit(write, timeout);
    }

    @Override
    public void close() {
        open = false;
    }
}
