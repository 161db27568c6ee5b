package io.etcdagent.simulation.etcd;

import java.math.BigInteger;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** An immutable set of the {@linkplain AcknowledgedWrite#id IDs} of client writes. */
public record WriteSet(BigInteger bits) {

    public static final WriteSet EMPTY = new WriteSet(BigInteger.ZERO);

    /** Returns the IDs from 0 to {@code count - 1}. */
    public static WriteSet firstIds(int count) {
        return new WriteSet(BigInteger.ONE.shiftLeft(count).subtract(BigInteger.ONE));
    }

    public static WriteSet of(Optional<EtcdData> data) {
        return data.map(EtcdData::writes).orElse(EMPTY);
    }

    public static WriteSet union(Stream<WriteSet> sets) {
        return sets.reduce(EMPTY, WriteSet::plus);
    }

    public WriteSet with(int id) {
        return new WriteSet(bits.setBit(id));
    }

    public WriteSet plus(WriteSet other) {
        return new WriteSet(bits.or(other.bits));
    }

    public WriteSet minus(WriteSet other) {
        return new WriteSet(bits.andNot(other.bits));
    }

    public WriteSet intersect(WriteSet other) {
        return new WriteSet(bits.and(other.bits));
    }

    public boolean contains(int id) {
        return bits.testBit(id);
    }

    public boolean containsAll(WriteSet other) {
        return other.minus(this).isEmpty();
    }

    public boolean isEmpty() {
        return bits.signum() == 0;
    }

    public int size() {
        return bits.bitCount();
    }

    public int first() {
        return bits.getLowestSetBit();
    }

    public int last() {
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
