package io.etcdagent.daemon.simulation;

import java.math.BigInteger;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** An immutable set of the {@linkplain AcknowledgedWrite#id IDs} of client writes. */
record WriteSet(BigInteger bits) {

    static final WriteSet EMPTY = new WriteSet(BigInteger.ZERO);

    /** Returns the IDs from 0 to {@code count - 1}. */
    static WriteSet firstIds(int count) {
        return new WriteSet(BigInteger.ONE.shiftLeft(count).subtract(BigInteger.ONE));
    }

    static WriteSet of(Optional<EtcdData> data) {
        return data.map(EtcdData::writes).orElse(EMPTY);
    }

    static WriteSet union(Stream<WriteSet> sets) {
        return sets.reduce(EMPTY, WriteSet::plus);
    }

    WriteSet with(int id) {
        return new WriteSet(bits.setBit(id));
    }

    WriteSet plus(WriteSet other) {
        return new WriteSet(bits.or(other.bits));
    }

    WriteSet minus(WriteSet other) {
        return new WriteSet(bits.andNot(other.bits));
    }

    WriteSet intersect(WriteSet other) {
        return new WriteSet(bits.and(other.bits));
    }

    boolean contains(int id) {
        return bits.testBit(id);
    }

    boolean containsAll(WriteSet other) {
        return other.minus(this).isEmpty();
    }

    boolean isEmpty() {
        return bits.signum() == 0;
    }

    int size() {
        return bits.bitCount();
    }

    int first() {
        return bits.getLowestSetBit();
    }

    int last() {
        return bits.bitLength() - 1;
    }

    IntStream ids() {
        return IntStream.rangeClosed(0, last()).filter(this::contains);
    }

    @Override
    public String toString() {
        return isEmpty() ? "no writes" : size() + " writes (" + first() + " to " + last() + ")";
    }
}
