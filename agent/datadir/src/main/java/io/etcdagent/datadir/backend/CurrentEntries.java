package io.etcdagent.datadir.backend;

import io.etcdagent.datadir.CorruptionException;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.Consumer;

/**
 * Tells the current entries of a database from its old revisions, without keeping all keys in memory.
 *
 * <p>The entries arrive newest first, so an entry is old if its key has been seen before. A key has to be remembered
 * only if an older entry can follow, that is, if it was overwritten or deleted after the last compaction. Only a hash
 * of 64 bits is kept; with a million such keys, one count in 30 million is wrong by one key. If even the hashes do not
 * fit, half of them are left to another pass over the entries.
 */
final class CurrentEntries<E extends CurrentEntries.KeyEntry> {

    /** The largest table of hashes takes 4 MiB, and is full at 458,752 keys. */
    static final int MAX_SLOTS = 1 << 19;

    private static final int MIN_SLOTS = 1 << 6;

    /** An entry of the key bucket. */
    interface KeyEntry {
        long revision();

        byte[] key();

        boolean deleted();

        /** Returns the number of writes since the key was created, or 0 for a deletion. */
        long version();
    }

    /** The entries of one commit. */
    @FunctionalInterface
    interface Entries<E> {
        /** Visits all entries, newest first. Every call visits the same ones. */
        void forEach(Consumer<E> visitor) throws IOException, CorruptionException;
    }

    @FunctionalInterface
    interface Visitor<E> {
        void visit(E entry, boolean isCurrent);
    }

    private final Entries<E> entries;
    private final long compactedRevision;
    private final int maxSlots;

    /**
     * Creates an instance without reading.
     *
     * @param compactedRevision the revision of the last finished compaction, up to which no key has two entries
     */
    CurrentEntries(Entries<E> entries, long compactedRevision, int maxSlots) {
        this.entries = entries;
        this.compactedRevision = compactedRevision;
        this.maxSlots = maxSlots;
    }

    /** Visits each entry exactly once, in no particular order. */
    void forEach(Visitor<E> visitor) throws IOException, CorruptionException {
        Deque<Share> shares = new ArrayDeque<>();
        shares.add(new Share(0, 0, 0));
        while (!shares.isEmpty()) {
            entries.forEach(new Pass(shares.remove(), shares, visitor)::visit);
        }
    }

    /**
     * The keys that one pass visits: those whose hashes have the given bits under the mask.
     *
     * @param doneEntries the number of leading entries that an earlier pass has visited for these keys
     */
    private record Share(long mask, long bits, long doneEntries) {

        boolean contains(long hash) {
            return (hash & mask) == bits;
        }
    }

    private final class Pass {

        private final Deque<Share> laterShares;
        private final Visitor<E> visitor;
        private Share share;

        /** The hashes of the keys that have a newer entry, in a table with linear probing. 0 is a free slot. */
        private long[] slots = new long[MIN_SLOTS];

        private int usedSlots;
        private long visitedEntries;

        Pass(Share share, Deque<Share> laterShares, Visitor<E> visitor) {
            this.share = share;
            this.laterShares = laterShares;
            this.visitor = visitor;
        }

        void visit(E entry) {
            visitedEntries++;
            long hash = hash(entry.key());
            if (!share.contains(hash)) {
                return;
            }
            boolean hasNewerEntry = slots[findSlot(hash)] != 0;
            if (visitedEntries > share.doneEntries()) {
                visitor.visit(entry, !hasNewerEntry && !entry.deleted());
            }
            if (!hasNewerEntry && entry.version() != 1 && entry.revision() > compactedRevision) {
                add(hash);
                if (usedSlots >= slots.length / 8 * 7) {
                    makeRoom();
                }
            }
        }

        private void add(long hash) {
            slots[findSlot(hash)] = hash;
            usedSlots++;
        }

        /** Returns the slot that has the hash, or else the free one for it. Shares use the hash's low bits. */
        private int findSlot(long hash) {
            int slot = (int) (hash >>> 32) & (slots.length - 1);
            while (slots[slot] != 0 && slots[slot] != hash) {
                slot = (slot + 1) & (slots.length - 1);
            }
            return slot;
        }

        /** Doubles the table or, at its limit, leaves half of the keys to a later pass. */
        private void makeRoom() {
            if (slots.length < maxSlots) {
                long[] hashes = slots;
                slots = new long[2 * hashes.length];
                usedSlots = 0;
                for (long hash : hashes) {
                    if (hash != 0) {
                        add(hash);
                    }
                }
                return;
            }
            long bit = share.mask() + 1;
            laterShares.add(
                    new Share(share.mask() | bit, share.bits() | bit, Math.max(share.doneEntries(), visitedEntries)));
            share = new Share(share.mask() | bit, share.bits(), share.doneEntries());
            // In place, because there is no room for a second table. Starting at a free slot, each hash is added
            // again after all those that it may have skipped.
            int freeSlot = findSlot(0);
            for (int i = 1; i < slots.length; i++) {
                int slot = (freeSlot + i) & (slots.length - 1);
                long hash = slots[slot];
                if (hash != 0) {
                    slots[slot] = 0;
                    usedSlots--;
                    if (share.contains(hash)) {
                        add(hash);
                    }
                }
            }
        }
    }

    /** Returns a multiplicative hash that is not 0. It is folded after each byte, so that the low bits mix too. */
    static long hash(byte[] key) {
        long hash = 0xcbf29ce484222325L;
        for (byte next : key) {
            hash = (hash ^ (next & 0xff)) * 0x9e3779b97f4a7c15L;
            hash ^= hash >>> 32;
        }
        return hash == 0 ? 1 : hash;
    }
}
