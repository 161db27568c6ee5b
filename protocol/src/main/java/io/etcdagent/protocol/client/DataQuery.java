package io.etcdagent.protocol.client;

import io.etcdagent.protocol.Routes;

/** The immutable parameters of a data request. By default, all keys are read at the current revision. */
public final class DataQuery {

    private final String parameters;

    private DataQuery(String parameters) {
        this.parameters = parameters;
    }

    public static DataQuery all() {
        return new DataQuery("");
    }

    /** Restricts the query to keys with the given prefix. */
    public DataQuery prefix(byte[] prefix) {
        return with("prefix=" + Routes.percentEncode(prefix));
    }

    /** Reads at the given revision. */
    public DataQuery revision(long revision) {
        return with("revision=" + revision);
    }

    /** Uses a serializable read, which does not require a quorum but may return stale data. */
    public DataQuery stale() {
        return with("consistency=s");
    }

    /** Omits values and their sizes. */
    public DataQuery keysOnly() {
        return with("keysOnly=true");
    }

    /** Lists changes from the latest to the oldest. */
    public DataQuery newestFirst() {
        return with("newestFirst=true");
    }

    /** Limits the number of bytes returned per value. */
    public DataQuery valueBytes(int bytes) {
        return with("valueBytes=" + bytes);
    }

    /** Splits prefixes at this level, instead of descending to where the bytes are. */
    public DataQuery depth(int levels) {
        return with("depth=" + levels);
    }

    private DataQuery with(String parameter) {
        return new DataQuery(parameters + (parameters.isEmpty() ? '?' : '&') + parameter);
    }

    /** Returns the query string including the leading question mark, or an empty string if there are no parameters. */
    @Override
    public String toString() {
        return parameters;
    }
}
