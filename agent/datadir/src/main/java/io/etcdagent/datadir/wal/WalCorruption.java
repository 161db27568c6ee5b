package io.etcdagent.datadir.wal;

import io.avaje.jsonb.Json;
import java.util.Locale;

/** A damaged place in a log, and what etcd does about it. */
@Json
public record WalCorruption(Kind kind, String file, long offset, String problem, EtcdAction etcdAction) {

    public enum Kind {
        /** A record is longer than the rest of its file. */
        TRUNCATED,
        /** The checksum of a record does not match its data. */
        CHECKSUM,
        /** Not a record that etcd writes. */
        MALFORMED,
        /** A segment does not continue the one before. */
        CHAIN,
        /** A segment is missing between two that are there. */
        SEGMENT_MISSING,
        /** Two segments belong to different members or clusters. */
        METADATA,
        /** Committed entries are missing at the end. */
        COMMIT_BEYOND_END,
        /** There are bytes other than zero after the last record. */
        TRAILING_DATA,
        /** Entries are missing at the beginning, and no snapshot covers them. */
        MISSING_START,
        SNAPSHOT;

        @Json.Value
        public String wireName() {
            return name().toLowerCase(Locale.ROOT).replace('_', '-');
        }
    }

    public enum EtcdAction {
        /** Treats it as a write cut off by a crash, and removes it with everything after it. */
        TRUNCATE,
        REFUSE,
        SKIP;

        @Json.Value
        public String wireName() {
            return name().toLowerCase(Locale.ROOT).replace('_', '-');
        }
    }

    @Override
    public String toString() {
        return file + ": at byte " + offset + ": " + problem;
    }
}
