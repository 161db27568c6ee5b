package io.etcdagent.protocol.client;

import io.etcdagent.protocol.Routes;

/** Which data to read, and how. By default everything, at the newest revision. Immutable. */
public final class DataQuery {

    private final String parameters;

    private DataQuery(String parameters) {
        this.parameters = parameters;
    }

    public static DataQuery all() {
        return new DataQuery("");
    }

    /** Only keys that begin with these bytes. */
    public DataQuery prefix(byte[] prefix) {
        return with("prefix=" + Routes.percentEncode(prefix));
    }

    /** At this revision instead of the newest. For a watch, the changes from this revision on. */
    public DataQuery revision(long revision) {
        return with("revision=" + revision);
    }

    /** From one member alone. That needs no quorum, but may be old. */
    public DataQuery stale() {
        return with("consistency=s");
    }

    /** Without values, and so without their sizes. */
    public DataQuery keysOnly() {
        return with("keysOnly=true");
    }

    /** With at most that many bytes of each value. */
    public DataQuery valueBytes(int bytes) {
        return with("valueBytes=" + bytes);
    }

    /** Tables with that many levels. */
    public DataQuery depth(int levels) {
        return with("depth=" + levels);
    }

    private DataQuery with(String parameter) {
        return new DataQuery(parameters + (parameters.isEmpty() ? '?' : '&') + parameter);
    }

    /** The query string with its question mark; empty if there are no parameters. */
    @Override
    public String toString() {
        return parameters;
    }
}
