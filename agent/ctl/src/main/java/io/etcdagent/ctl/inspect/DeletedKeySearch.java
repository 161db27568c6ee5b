package io.etcdagent.ctl.inspect;

import static io.etcdagent.ctl.core.EtcdAgentCtl.IDLE_TIMEOUT;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.inspect.DeletedKeys.Change;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataQuery;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalLong;

/**
 * Feeds {@link DeletedKeys} from etcd's history or from a file. The values are then in memory, so a compaction no longer
 * matters.
 */
@SuppressWarnings("ArrayRecordComponent") // never compared or modified
record DeletedKeySearch(EtcdAgentCtl ctl, byte[] prefix, OptionalLong revision) {

    static final long MAX_MEMORY_BYTES = Runtime.getRuntime().maxMemory() / 2;

    DeletedKeys inHistory() throws AgentException, CommandException {
        DeletedKeys keys = DeletedKeys.inHistory(revision, MAX_MEMORY_BYTES);
        DataQuery query = DataQuery.all().prefix(prefix);
        try (ProgressLine progress = new ProgressLine(ctl.terminal())) {
            KeySource.fromAgent(ctl.agent().changes(query.newestFirst(), IDLE_TIMEOUT))
                    .read(ctl, line -> {
                        EventView event = line.event();
                        if (event != null) {
                            keys.add(toChange(event));
                            progress.update(() -> "Reading the history: revision "
                                    + event.key().modRevision());
                        }
                    });
        }
        if (revision.isPresent()) {
            // Fails for a compacted revision. Afterward, so that no compaction can have come in between.
            ctl.agent()
                    .keys(query.revision(revision.getAsLong()).keysOnly(), IDLE_TIMEOUT)
                    .close();
        }
        return keys;
    }

    private static Change toChange(EventView event) {
        KeyView key = event.key();
        return new Change(
                nameOf(key),
                key.modRevision(),
                event.kind() == EventKind.DELETE,
                key.createRevision(),
                key.lease() != null,
                () -> KeyPrinter.decodeValue(key));
    }

    private static ByteString nameOf(KeyView key) {
        return UnsafeByteOperations.unsafeWrap(Base64.getDecoder().decode(key.name()));
    }

    /** Without a revision, takes the keys that the file has. Those that were deleted before a backup stay deleted. */
    DeletedKeys inFile(DatabaseFile file) throws AgentException, CommandException {
        Map<ByteString, Long> present = new HashMap<>();
        KeySource.fromAgent(ctl.agent().keys(DataQuery.all().prefix(prefix).keysOnly(), IDLE_TIMEOUT))
                .read(ctl, line -> {
                    if (line.key() != null) {
                        present.put(nameOf(line.key()), line.key().modRevision());
                    }
                });
        ByteString selector = ByteString.copyFrom(prefix);
        return file.readIntact(store -> {
            DeletedKeys keys = new DeletedKeys(
                    OptionalLong.of(store.resolveRevision(revision)),
                    newest -> present.getOrDefault(newest.key(), 0L),
                    MAX_MEMORY_BYTES);
            store.forEachChange(
                    Long.MAX_VALUE,
                    /* newestFirst= */ true,
                    (key, valueBytes) -> key.startsWith(selector),
                    change -> keys.add(new Change(
                            // A copy, so that the name does not retain its page.
                            ByteString.copyFrom(change.key().asReadOnlyByteBuffer()),
                            change.revision(),
                            change.deleted(),
                            change.createRevision(),
                            change.lease() != 0,
                            change.value()::toByteArray)));
            return keys;
        });
    }
}
