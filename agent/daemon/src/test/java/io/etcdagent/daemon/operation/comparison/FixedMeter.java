package io.etcdagent.daemon.operation.comparison;

/** A member on which nothing ever changes. */
public record FixedMeter(Measurement measurement) implements Meter {
    @Override
    public Measurement measureBefore(Aim aim) {
        return measurement;
    }

    @Override
    public Measurement measureAfter(Aim aim, Measurement before) {
        return measurement;
    }
}
