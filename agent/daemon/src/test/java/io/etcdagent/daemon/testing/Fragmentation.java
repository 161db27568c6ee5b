package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import java.time.Duration;

/** Creates free pages in the backend files of a cluster: it writes much, deletes it, and compacts the history. */
public final class Fragmentation {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int KEY_COUNT = 40;
    private static final String VALUE = "x".repeat(250_000);

    private final EtcdConnection member;

    /** @param member the member to write to, and to wait for */
    public Fragmentation(EtcdConnection member) {
        this.member = member;
    }

    /** Creates about ten MiB of free pages, and waits until most of the member's file is free. */
    public void create() throws EtcdException {
        for (int i = 0; i < KEY_COUNT; i++) {
            member.commit(Transaction.begin().put("/waste/" + i, VALUE), TIMEOUT);
        }
        long revision = 0;
        for (int i = 0; i < KEY_COUNT; i++) {
            revision = member.commit(Transaction.begin().delete("/waste/" + i), TIMEOUT)
                    .revision();
        }
        new Etcdctl(member.endpoint()).run("compact", "--physical", Long.toString(revision));
        Await.until("most of the backend file is free", TIMEOUT, this::writeAndGetStatus, Fragmentation::isMostlyFree);
    }

    /** Pages that one transaction of the backend frees count as free only from the next one on. */
    private MemberStatus writeAndGetStatus() throws EtcdException {
        member.commit(Transaction.begin().put("/waste/again", ""), TIMEOUT);
        return member.status(TIMEOUT);
    }

    private static boolean isMostlyFree(MemberStatus status) {
        return status.dbSizeInUse() < status.dbSize() / 4;
    }
}
