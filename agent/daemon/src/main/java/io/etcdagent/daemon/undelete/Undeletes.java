package io.etcdagent.daemon.undelete;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.etcd.client.EtcdConnection.NewKey;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.inspect.ReadBudget;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.RequestKind;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.UndeleteRequest;
import io.etcdagent.protocol.UndeleteResult;
import io.etcdagent.protocol.transfer.Frames;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.ProtocolException;
import java.util.Base64;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Carries out undeletes. One needs no lock and no checkpoint: whatever part of it is done, it has only created absent
 * keys, and repeating it creates the rest.
 */
public record Undeletes(
        HostContext host, ClusterAccess cluster, Supplier<Quota> quota, ReadBudget memory, UndeleteHistory history) {

    private static final Logger log = LoggerFactory.getLogger(Undeletes.class);

    /** The limit for a name and its value together. It fits the share of the heap that a read of the file gets. */
    private static final int MAX_KEY_BYTES = 8 << 20;

    private static final int MAX_SUBJECT_BYTES = 200;

    /** Creates the keys that follow in the body. If the body ends early, the outcome is {@code UNFINISHED}. */
    public UndeleteResult run(UndeleteRequest request, DataInputStream body, String requestedBy) throws IOException {
        KeyCreator creator =
                new KeyCreator(cluster.newDataClient(), quota.get(), request.keys(), request.bytes(), host.time());
        UndeleteResult check = attempt(creator, RequestOutcome.REFUSED, creator::checkRoom);
        if (request.dryRun() || check.outcome() != RequestOutcome.SUCCEEDED) {
            return check;
        }
        return memory.readFile(() -> create(request, body, creator, requestedBy))
                .orElseGet(() -> toResult(
                        creator, RequestOutcome.REFUSED, "Other requests for data leave the agent no memory", false));
    }

    private UndeleteResult create(
            UndeleteRequest request, DataInputStream body, KeyCreator creator, String requestedBy) {
        ByteString prefix = ByteString.copyFrom(Base64.getDecoder().decode(request.prefix()));
        HistoryEntry entry = newEntry(prefix, request.keys(), requestedBy);
        history.record(entry);
        UndeleteResult result = attempt(creator, RequestOutcome.FAILED, () -> {
            for (long index = 0; index < request.keys(); index++) {
                creator.add(readKey(body, prefix));
            }
            creator.flush();
        });
        String message = result.describeCounts() + (result.cause() == null ? "" : " " + result.cause());
        history.record(UndeleteHistory.end(entry, result.outcome(), host.time().timestamp(), message));
        log.info("Undelete {} for {}: {}", entry.id(), requestedBy, message);
        return result;
    }

    private NewKey readKey(DataInputStream body, ByteString prefix) throws IOException {
        ByteString name = UnsafeByteOperations.unsafeWrap(Frames.read(body, MAX_KEY_BYTES));
        // An old record or lock of the agents would block them, or mislead them.
        if (name.isEmpty() || !name.startsWith(prefix) || name.startsWith(ByteString.copyFromUtf8(agentPrefix()))) {
            throw new ProtocolException("it is empty, lacks the prefix, or is one of the agents' own");
        }
        return new NewKey(name, UnsafeByteOperations.unsafeWrap(Frames.read(body, MAX_KEY_BYTES - name.size())));
    }

    private interface Work {
        void run() throws EtcdException, IOException, InterruptedException;
    }

    private UndeleteResult attempt(KeyCreator creator, RequestOutcome onFailure, Work work) {
        try {
            work.run();
            return toResult(creator, RequestOutcome.SUCCEEDED, null, false);
        } catch (EtcdException e) {
            boolean lacksSpace = e.kind() == EtcdException.Kind.NO_SPACE;
            return toResult(creator, onFailure, (lacksSpace ? "" : "etcd has failed: ") + e.getMessage(), lacksSpace);
        } catch (ProtocolException e) {
            return toResult(creator, onFailure, "A key was refused: " + e.getMessage(), false);
        } catch (IOException e) {
            return toResult(creator, RequestOutcome.UNFINISHED, "The client has not sent the rest", false);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return toResult(creator, RequestOutcome.UNFINISHED, "The agent was stopped", false);
        }
    }

    private UndeleteResult toResult(
            KeyCreator creator, RequestOutcome outcome, @Nullable String cause, boolean lacksSpace) {
        return new UndeleteResult(
                outcome,
                creator.created(),
                creator.existing(),
                cause == null ? null : cause + ".",
                lacksSpace,
                agentPrefix());
    }

    private String agentPrefix() {
        return host.keys().prefix() + "/";
    }

    private HistoryEntry newEntry(ByteString prefix, long keys, String requestedBy) {
        String subject = prefix.substring(0, Math.min(prefix.size(), MAX_SUBJECT_BYTES))
                .toStringUtf8()
                .replaceAll("\\p{C}", "?");
        String member = cluster.latestView().localMember().map(Member::name).orElse(host.name());
        String now = host.time().timestamp();
        return new HistoryEntry(
                Operations.newId(host.time()),
                RequestKind.UNDELETE,
                subject.isEmpty() ? "all keys" : subject,
                RequestOutcome.ONGOING,
                "",
                requestedBy,
                now,
                null,
                1,
                List.of(new HistoryEntry.Part(
                        null, null, member, now, null, requestedBy, "Keys to create: " + keys + ".")));
    }
}
