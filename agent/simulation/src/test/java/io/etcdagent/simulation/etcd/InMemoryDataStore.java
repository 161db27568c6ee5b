package io.etcdagent.simulation.etcd;

import java.util.Optional;

/** A data directory without files, for scenarios in which no agent reads it. */
final class InMemoryDataStore implements DataStore {

    private Optional<EtcdData> data = Optional.empty();
    private Condition condition = Condition.USABLE;

    @Override
    public Condition condition() {
        return condition;
    }

    void setCondition(Condition condition) {
        this.condition = condition;
    }

    @Override
    public Optional<EtcdData> read() {
        return data;
    }

    @Override
    public void write(EtcdData data) {
        this.data = Optional.of(data);
    }

    void wipe() {
        data = Optional.empty();
    }
}
