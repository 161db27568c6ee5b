package io.etcdagent.daemon.cluster.coordination;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class LockQueueTest {

    private static final KeyValue FIRST = key("/lock/a", 10);
    private static final KeyValue SECOND = key("/lock/b", 20);
    private static final KeyValue THIRD = key("/lock/c", 30);

    @Test
    void queue_identifiesKeysByNameAndCreateRevision() {
        RestartLock.LockQueue queue = new RestartLock.LockQueue(List.of(FIRST, SECOND, THIRD));

        assertEquals(Optional.empty(), queue.predecessor(lockKey("/lock/a", 10)));
        assertEquals(Optional.of(FIRST), queue.predecessor(lockKey("/lock/b", 20)));
        assertEquals(Optional.of(SECOND), queue.predecessor(lockKey("/lock/c", 30)));
        assertTrue(queue.contains(lockKey("/lock/b", 20)));
        assertFalse(queue.contains(lockKey("/lock/b", 21)), "recreated key");
        assertFalse(queue.contains(lockKey("/lock/d", 20)));
    }

    private static RestartLock.LockKey lockKey(String key, long createRevision) {
        return new RestartLock.LockKey(key, createRevision, new LeaseId(7));
    }

    private static KeyValue key(String name, long createRevision) {
        return new KeyValue(name, "", createRevision, createRevision, 7);
    }
}
