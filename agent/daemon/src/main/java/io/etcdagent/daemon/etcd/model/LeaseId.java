package io.etcdagent.daemon.etcd.model;

import java.util.HexFormat;

/** A lease ID, printed as 16 hexadecimal digits as in etcdctl. */
public record LeaseId(long value) {

    public String hex() {
        return HexFormat.of().toHexDigits(value);
    }

    @Override
    public String toString() {
        return hex();
    }
}
