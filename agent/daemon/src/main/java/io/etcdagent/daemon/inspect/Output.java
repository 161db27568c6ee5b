package io.etcdagent.daemon.inspect;

/** The destination of a streamed response, with backpressure. Only one thread may write to it. */
public interface Output {

    /**
     * Writes bytes, blocking while the send buffer is full. The array may be reused after this returns.
     *
     * @throws ClientDisconnectedException if the client has disconnected
     */
    void write(byte[] bytes, int offset, int length) throws ClientDisconnectedException;

    /** Returns whether the next write would return without waiting for the client. */
    boolean isWritable();

    /** Sets the total length. Must be called before the first write. */
    void setContentLength(long bytes);

    /** Adds a header to the response. Must be called before the first write. */
    void setHeader(String name, String value);

    /**
     * Sets the callback to run when the client disconnects or the response ends, replacing any previous one. The
     * callback may run immediately, on any thread, and more than once.
     */
    void onDisconnect(Runnable callback);
}
