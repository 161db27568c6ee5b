package io.etcdagent.daemon.etcd.client;

import java.net.InetSocketAddress;
import java.time.Duration;

/**
 * A write whose call a member has accepted, but whose message has yet to be sent. It has a connection of its own. A member
 * that is stopping takes no new call, but still serves this one, and waits for it. Not thread-safe.
 */
public interface HeldWrite extends AutoCloseable {

    /** Returns this side's address of the connection. */
    InetSocketAddress clientAddress();

    /** Returns false once the call has ended, for example with its member. */
    boolean isOpen();

    /** Sends the message, and waits until the member has applied it. */
    void complete(Duration timeout) throws EtcdException;

    /** Closes the connection. Idempotent. */
    @Override
    void close();
}
