package io.etcdagent.daemon.etcd;

import io.etcd.jetcd.api.HashKVResponse;

/**
 * A member's hash over its keys up to a revision. The hashes of two members can be compared only if both revisions here
 * are the same (server/etcdserver/corrupt.go). For the exact revision of a compaction, a member since 3.5 may return
 * the hash that it saved back then, with the previous compact revision. So compare at a later revision.
 *
 * @param hash an unsigned 32-bit number
 * @param compactRevision up to where the member has compacted its history; -1 for never
 * @param revision up to where the keys were hashed
 */
public record KvHash(long hash, long compactRevision, long revision) {

    /**
     * Converts the member's response. etcd reports the hashed revision only since 3.6. If no revision was requested, it
     * is the newest one, which is in the header.
     */
    static KvHash of(long requestedRevision, HashKVResponse response) {
        return new KvHash(
                Integer.toUnsignedLong(response.getHash()),
                response.getCompactRevision(),
                requestedRevision == 0 ? response.getHeader().getRevision() : requestedRevision);
    }

    public boolean isComparableTo(KvHash other) {
        return revision == other.revision && compactRevision == other.compactRevision;
    }
}
