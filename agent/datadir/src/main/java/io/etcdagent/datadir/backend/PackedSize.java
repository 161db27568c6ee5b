package io.etcdagent.datadir.backend;

/**
 * Estimates the size of a bucket's leaves after a defragmentation. etcd then has bbolt fill each to 90% of a page, but
 * with at least two entries ({@code node.splitIndex}).
 */
final class PackedSize {

    private static final int MIN_ENTRIES = 2;

    private final int pageSize;
    private long fullLeafBytes;
    private long leafBytes = Page.HEADER_BYTES;
    private int leafEntries;

    PackedSize(int pageSize) {
        this.pageSize = pageSize;
    }

    /** Adds an entry, whose size includes its element header. */
    void add(long storedBytes) {
        if (leafEntries >= MIN_ENTRIES && leafBytes + storedBytes > pageSize * 9L / 10) {
            fullLeafBytes = bytes();
            leafBytes = Page.HEADER_BYTES;
            leafEntries = 0;
        }
        leafBytes += storedBytes;
        leafEntries++;
    }

    long bytes() {
        return fullLeafBytes + (leafBytes + pageSize - 1) / pageSize * pageSize;
    }
}
