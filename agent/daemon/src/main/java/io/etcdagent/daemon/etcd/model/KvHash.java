package io.etcdagent.daemon.etcd.model;

import io.etcd.jetcd.api.HashKVResponse;

/**
 * The hash of a member's keys up to a revision. Hashes are comparable only if their revisions and compact revisions
 * match. For the exact revision of a compaction, etcd 3.5 and later may return a cached hash with the previous compact
 * revision, so callers should compare at a later revision.
 *
 * @param hash an unsigned 32-bit value
 * @param compactRevision the member's compact revision, or -1 if it has never compacted
 * @param revision the last revision included in the hash
 */
public record KvHash(long hash, long compactRevision, long revision) {

    /**
     * Converts a response. Before 3.6, etcd does not report the hashed revision; if none was requested, it is the
     * revision in the header.
     */
    public static KvHash of(long requestedRevision, HashKVResponse response) {
        return new KvHash(
                Integer.toUnsignedLong(response.getHash()),
                response.getCompactRevision(),
                requestedRevision == 0 ? response.getHeader().getRevision() : requestedRevision);
    }

    public boolean isComparableTo(KvHash other) {
        return revision == other.revision && compactRevision == other.compactRevision;
    }
}
