package io.etcdagent.daemon.data;

/** Where an answer is written, as fast as the client reads it. For one writing thread. */
public interface Output {

    /**
     * Writes these bytes. Blocks while too many earlier ones are still to be sent. The array may be changed again when
     * this returns.
     *
     * @throws ClientDisconnectedException if the client has left
     */
    void write(byte[] bytes, int offset, int length) throws ClientDisconnectedException;

    /** Announces the total number of bytes, before the first write. */
    void setContentLength(long bytes);

    /**
     * Runs a task when the answer has ended, above all because the client has left. Replaces the task that was set
     * before. It may run on any thread, at once, and perhaps twice.
     */
    void onDisconnect(Runnable callback);
}
