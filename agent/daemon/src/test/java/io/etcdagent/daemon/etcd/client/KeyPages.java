package io.etcdagent.daemon.etcd.client;

import io.etcd.jetcd.api.RangeResponse;
import io.etcd.jetcd.api.ResponseHeader;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.io.IOException;
import java.io.UncheckedIOException;

/** Creates {@link KeyPage}s for fake connections. */
public final class KeyPages {

    private KeyPages() {}

    /** Returns a page without keys. */
    public static KeyPage empty(ClusterId cluster, MemberId member, long revision) {
        ResponseHeader.Builder header = ResponseHeader.newBuilder()
                .setClusterId(cluster.value())
                .setMemberId(member.value())
                .setRevision(revision);
        try {
            return new KeyPage(
                    RangeResponse.newBuilder().setHeader(header).build().toByteArray());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
