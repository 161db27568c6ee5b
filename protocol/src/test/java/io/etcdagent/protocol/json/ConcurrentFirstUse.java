package io.etcdagent.protocol.json;

import io.etcdagent.protocol.OperationView;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Serializes and parses a message on several threads at once, to test the initialization of {@link Messages}. */
public final class ConcurrentFirstUse implements Callable<String> {

    private static final int THREADS = 8;

    @Override
    public String call() throws Exception {
        CyclicBarrier barrier = new CyclicBarrier(THREADS);
        // The JSON library loads its adapters through the context class loader.
        ClassLoader classLoader = ConcurrentFirstUse.class.getClassLoader();
        ExecutorService threads = Executors.newFixedThreadPool(THREADS, task -> {
            Thread thread = new Thread(task);
            thread.setContextClassLoader(classLoader);
            return thread;
        });
        try {
            Callable<OperationView> roundTrip = () -> roundTrip(barrier);
            String result = "";
            for (Future<OperationView> future : threads.invokeAll(Collections.nCopies(THREADS, roundTrip))) {
                result = future.get().toString();
            }
            return result;
        } finally {
            threads.shutdown();
        }
    }

    private static OperationView roundTrip(CyclicBarrier barrier) throws Exception {
        OperationView operation = Samples.full(OperationView.class);
        barrier.await();
        return Messages.read(Messages.toBytes(operation), OperationView.class);
    }
}
