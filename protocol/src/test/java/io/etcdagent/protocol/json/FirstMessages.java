package io.etcdagent.protocol.json;

import io.etcdagent.protocol.OperationView;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Lets several threads write and read the first messages of a process at the same time. Fails if one of them fails. */
public final class FirstMessages implements Callable<String> {

    private static final int THREADS = 8;

    @Override
    public String call() throws Exception {
        CyclicBarrier together = new CyclicBarrier(THREADS);
        // The library finds its adapters with the class loader of the thread.
        ClassLoader own = FirstMessages.class.getClassLoader();
        ExecutorService threads = Executors.newFixedThreadPool(THREADS, work -> {
            Thread thread = new Thread(work);
            thread.setContextClassLoader(own);
            return thread;
        });
        try {
            Callable<OperationView> roundTrip = () -> roundTrip(together);
            String seen = "";
            for (Future<OperationView> one : threads.invokeAll(Collections.nCopies(THREADS, roundTrip))) {
                seen = one.get().toString();
            }
            return seen;
        } finally {
            threads.shutdown();
        }
    }

    private static OperationView roundTrip(CyclicBarrier together) throws Exception {
        OperationView operation = Samples.full(OperationView.class);
        together.await();
        return Messages.read(Messages.toBytes(operation), OperationView.class);
    }
}
