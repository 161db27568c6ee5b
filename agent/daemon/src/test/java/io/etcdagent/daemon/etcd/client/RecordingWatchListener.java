package io.etcdagent.daemon.etcd.client;

import io.etcdagent.daemon.etcd.client.EtcdConnection.WatchListener;
import io.etcdagent.testkit.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

/** Records the callbacks of a watch. */
public final class RecordingWatchListener implements WatchListener {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final AtomicInteger starts = new AtomicInteger();
    private final AtomicInteger changes = new AtomicInteger();
    private final List<EtcdException> errors = new CopyOnWriteArrayList<>();

    @Override
    public void onStart() {
        starts.incrementAndGet();
    }

    @Override
    public void onChange(List<String> keys) {
        changes.incrementAndGet();
    }

    @Override
    public void onError(EtcdException error) {
        errors.add(error);
    }

    public boolean hasStarted() {
        return starts.get() > 0;
    }

    public int changes() {
        return changes.get();
    }

    public List<EtcdException> errors() {
        return List.copyOf(errors);
    }

    public void awaitStart() {
        Await.until("the watch is established", TIMEOUT, starts::get, count -> count == 1);
    }

    public void awaitChanges(int count) {
        Await.until(count + " changes are reported", TIMEOUT, changes::get, actual -> actual == count);
    }

    public EtcdException awaitError(Duration timeout) {
        return Await.until("the watch fails", timeout, this::errors, actual -> !actual.isEmpty())
                .get(0);
    }
}
