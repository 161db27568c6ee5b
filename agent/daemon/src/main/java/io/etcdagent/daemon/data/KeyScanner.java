package io.etcdagent.daemon.data;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KeyEntry;
import io.etcdagent.daemon.etcd.KeyPage;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/**
 * Reads a range of keys from one member, page by page, at the revision of the first page. No more than two pages are in
 * memory at a time, and only one if it is long.
 *
 * <p>Only the first page may need a quorum. The member has then applied that revision, and can answer the rest from its
 * own state.
 */
final class KeyScanner {

    private static final Duration PAGE_TIMEOUT = Duration.ofSeconds(30);
    private static final byte[] NO_KEY = {};

    /** A page is long if it is larger than this part of the limit. There is not enough memory for one more. */
    private static final int PREFETCH_DIVISOR = 4;

    /** Receives the keys, one after the other. */
    @FunctionalInterface
    interface Visitor {

        /**
         * Receives a key. Do not keep it.
         *
         * @param hasValue false if no values were requested, or if key and value are longer than a page may be
         */
        void visit(KeyEntry visit, boolean hasValue) throws ClientDisconnectedException;
    }

    private final EtcdConnection member;
    private final PageRequest range;
    private final Output output;
    private final PagePlanner planner;
    private final int maxPageBytes;
    private Optional<Page> page = Optional.empty();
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
     * Reads the first page.
     *
     * @param range everything to read; its limit is ignored
     * @param output if its client leaves, the request for the current page is cancelled
     * @param timeout for the first page
     */
    static KeyScanner open(
            EtcdConnection member, PageRequest range, PagePlanner.PageSizes sizes, Output output, Duration timeout)
            throws EtcdException {
        KeyScanner scanner = new KeyScanner(member, range, sizes, output);
        Page first = scanner.read(range.revision(), range.serializable(), timeout);
        scanner.page = Optional.of(first);
        scanner.revision = range.revision() == 0 ? first.keys().revision() : range.revision();
        return scanner;
    }

    /** The member that answers, and the revision. */
    InspectHeader header() {
        KeyPage first = page.orElseThrow().keys();
        return new InspectHeader(first.cluster().hex(), first.member().hex(), revision, range.serializable());
    }

    /**
     * Passes every key to the visitor. Call this once. etcd already makes the next page while the visitor gets the keys
     * of this one, which saves a sixth of the time.
     *
     * @return the number of keys
     */
    long scan(Visitor visitor) throws EtcdException, ClientDisconnectedException {
        long count = 0;
        while (true) {
            boolean lastPage = planner.done();
            FutureTask<Page> nextPage = new FutureTask<>(() -> read(revision, true, PAGE_TIMEOUT));
            if (!lastPage && page.orElseThrow().keys().length() <= maxPageBytes / PREFETCH_DIVISOR) {
                new Thread(nextPage, "next-page").start();
            }
            count += visitPage(visitor);
            if (lastPage) {
                return count;
            }
            // Reads the page on this thread, unless the other one does.
            nextPage.run();
            page = Optional.of(await(nextPage));
        }
    }

    /**
     * Passes on one page. This is a method of its own so that the page can be freed while {@code run} waits for the
     * next one.
     */
    private int visitPage(Visitor visitor) throws ClientDisconnectedException {
        Page current = page.orElseThrow();
        page = Optional.empty();
        for (int i = 0; i < current.keys().size(); i++) {
            visitor.visit(current.keys().entry(i), current.hasValues());
        }
        return current.keys().size();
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
            throw new IllegalStateException("reading keys had an internal error", e.getCause());
        }
    }

    /** Reads the next page. If it is too long, tries shorter ones, and at last a single key without its value. */
    private Page read(long readRevision, boolean serializable, Duration timeout) throws EtcdException {
        boolean hasValues = !range.keysOnly();
        while (true) {
            Optional<KeyPage> read = member.page(
                    new PageRequest(
                            planner.from(),
                            planner.blockEnd(),
                            planner.limit(),
                            readRevision,
                            serializable,
                            !hasValues),
                    maxPageBytes,
                    timeout,
                    output::onDisconnect);
            if (read.isPresent()) {
                KeyPage nextPage = read.get();
                boolean hasKeys = nextPage.size() > 0;
                planner.recordPage(
                        nextPage.size(),
                        hasKeys ? nextPage.firstKey() : NO_KEY,
                        hasKeys ? nextPage.lastKey() : NO_KEY,
                        nextPage.length(),
                        nextPage.hasMore(),
                        nextPage.count());
                return new Page(nextPage, hasValues);
            }
            if (!planner.shrink()) {
                if (!hasValues) {
                    throw new EtcdException(
                            EtcdException.Kind.REFUSED,
                            member.endpoint() + ": a key is longer than " + maxPageBytes
                                    + " bytes, which is more than can be shown");
                }
                hasValues = false;
            }
        }
    }
}
