package io.etcdagent.daemon.inspect;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.KeyEntry;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.jspecify.annotations.Nullable;

/**
 * Reads a key range from one member in pages, all at the revision of the first page. At most two pages are in memory at
 * a time. If the current page is large, the next one is not prefetched.
 *
 * <p>Only the first page may require a quorum. After that, the member has applied the revision, so the remaining pages
 * use serializable reads.
 */
final class KeyScanner {

    private static final Duration PAGE_TIMEOUT = Duration.ofSeconds(30);

    /** The share of the maximum page size (1/4) that a page may have for the next one to be prefetched. */
    private static final int PREFETCH_DIVISOR = 4;

    /** Receives the scanned keys in order. */
    @FunctionalInterface
    interface Visitor {

        /**
         * Visits a key. The entry must not be retained.
         *
         * @param hasValue false if values were not requested, or if the key and value exceed the maximum page size
         */
        void visit(KeyEntry key, boolean hasValue) throws ClientDisconnectedException;
    }

    private final EtcdConnection member;
    private final PageRequest range;
    private final Output output;
    private final PagePlanner planner;
    private final int maxPageBytes;
    private @Nullable Page page;
    private long revision;

    private record Page(KeyPage keys, boolean hasValues) {}

    private KeyScanner(EtcdConnection member, PageRequest range, PagePlanner.PageSizes sizes, Output output) {
        this.member = member;
        this.range = range;
        this.output = output;
        this.planner = new PagePlanner(range.from(), range.end(), sizes);
        this.maxPageBytes = sizes.maxBytes();
    }

    /**
     * Opens a scan by reading the first page.
     *
     * @param range the range to read. Its limit is ignored
     * @param output the response output. If its client disconnects, the pending request is canceled
     * @param timeout the timeout for the first page
     */
    static KeyScanner open(
            EtcdConnection member, PageRequest range, PagePlanner.PageSizes sizes, Output output, Duration timeout)
            throws EtcdException {
        KeyScanner scanner = new KeyScanner(member, range, sizes, output);
        Page firstPage = scanner.read(range.revision(), range.serializable(), timeout);
        scanner.page = firstPage;
        scanner.revision = range.revision() == 0 ? firstPage.keys().revision() : range.revision();
        return scanner;
    }

    /** Returns the member that serves the scan. */
    EtcdConnection member() {
        return member;
    }

    /** Returns the header line. Must be called before {@link #scan}. */
    InspectHeader header() {
        KeyPage firstPage = Objects.requireNonNull(page).keys();
        return new InspectHeader(firstPage.cluster().hex(), firstPage.member().hex(), revision, range.serializable());
    }

    /**
     * Passes every key to the visitor. May be called only once. The next page is fetched while the current one is
     * visited.
     *
     * @return the number of keys
     */
    long scan(Visitor visitor) throws EtcdException, ClientDisconnectedException {
        long count = 0;
        while (true) {
            boolean lastPage = planner.isDone();
            FutureTask<Page> nextPage = new FutureTask<>(() -> read(revision, true, PAGE_TIMEOUT));
            if (!lastPage && Objects.requireNonNull(page).keys().length() <= maxPageBytes / PREFETCH_DIVISOR) {
                new Thread(nextPage, "next-page").start();
            }
            count += visitPage(visitor);
            if (lastPage) {
                return count;
            }
            // No-op if the prefetch thread has already started the task.
            nextPage.run();
            page = await(nextPage);
        }
    }

    /**
     * Visits one page. This is a separate method so that the page can be garbage collected while {@code scan} waits for
     * the next one.
     */
    private int visitPage(Visitor visitor) throws ClientDisconnectedException {
        Page current = Objects.requireNonNull(page);
        page = null;
        for (KeyEntry entry : current.keys().entries()) {
            visitor.visit(entry, current.hasValues());
        }
        return current.keys().entries().size();
    }

    private static Page await(FutureTask<Page> read) throws EtcdException, ClientDisconnectedException {
        try {
            return read.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ClientDisconnectedException("the agent is shutting down");
        } catch (ExecutionException e) {
            if (e.getCause() instanceof EtcdException failure) {
                throw failure;
            }
            if (e.getCause() instanceof Error error) {
                throw error;
            }
            throw new IllegalStateException("Internal error while reading keys", e.getCause());
        }
    }

    /** Reads the next page. If it is too large, retries with fewer keys, and finally without values. */
    private Page read(long readRevision, boolean serializable, Duration timeout) throws EtcdException {
        boolean hasValues = !range.keysOnly();
        while (true) {
            Optional<KeyPage> read = member.readPage(
                    new PageRequest(
                            planner.from(),
                            planner.subrangeEnd(),
                            planner.limit(),
                            readRevision,
                            serializable,
                            !hasValues),
                    maxPageBytes,
                    timeout,
                    output::onDisconnect);
            if (read.isPresent()) {
                KeyPage nextPage = read.get();
                planner.recordPage(nextPage);
                return new Page(nextPage, hasValues);
            }
            if (!planner.shrink()) {
                if (!hasValues) {
                    throw new EtcdException(
                            EtcdException.Kind.TOO_LARGE,
                            "the name of a key exceeds the agent's limit of " + FileSize.format(maxPageBytes)
                                    + ". etcd has not failed, and etcdctl can read that key");
                }
                hasValues = false;
            }
        }
    }
}
