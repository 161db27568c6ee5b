package io.etcdagent.datadir.wal;

import io.avaje.jsonb.Json;
import io.etcdagent.datadir.Corruption;
import java.util.Locale;

/** A corruption in the WAL, and how etcd handles it at startup. */
@Json
public record WalCorruption(Kind kind, String file, long offset, String problem, EtcdAction etcdAction) {

    public enum Kind {
        /** A record extends past the end of its segment. */
        TRUNCATED,
        /** A record's checksum does not match its data. */
        CHECKSUM,
        /** A record cannot be parsed. */
        MALFORMED,
        /** A segment does not continue the CRC chain of the previous one. */
        CHAIN,
        /** There is a gap in the segment sequence. */
        SEGMENT_MISSING,
        /** The metadata is missing, or segments belong to different members or clusters. */
        METADATA,
        /** Committed entries are missing at the end. */
        COMMIT_BEYOND_END,
        /** There are non-zero bytes after the last record. */
        TRAILING_DATA,
        /** Entries are missing at the beginning, and no snapshot covers them. */
        MISSING_START,
        /** A snapshot file has an invalid checksum. */
        SNAPSHOT;

        @Json.Value
        public String wireName() {
            return name().toLowerCase(Locale.ROOT).replace('_', '-');
        }
    }

    public enum EtcdAction {
        /** etcd treats the corruption as a torn write and truncates the WAL at that point. */
        TRUNCATE,
        /** etcd refuses to start. */
        REFUSE,
        /** etcd ignores the file. */
        SKIP;

        @Json.Value
        public String wireName() {
            return name().toLowerCase(Locale.ROOT).replace('_', '-');
        }
    }

    @Override
    public String toString() {
        return new Corruption(file, offset, problem).toString();
    }
}
