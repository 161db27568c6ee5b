package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import java.time.Duration;

/** Fragments the database files of a cluster by writing, deleting and compacting large values. */
public final class DatabaseFragmenter {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int KEY_COUNT = 40;
    private static final String VALUE = "x".repeat(250_000);

    private final EtcdConnection member;

    public DatabaseFragmenter(EtcdConnection member) {
        this.member = member;
    }

    /** Frees about 10 MiB of pages, and waits until most of the member's database file is unused. */
    public void fragment() throws EtcdException {
        for (int i = 0; i < KEY_COUNT; i++) {
            member.commit(Transaction.begin().put("/filler/" + i, VALUE), TIMEOUT);
        }
        long revision = 0;
        for (int i = 0; i < KEY_COUNT; i++) {
            revision = member.commit(Transaction.begin().delete("/filler/" + i), TIMEOUT)
                    .revision();
        }
        new Etcdctl(member.endpoint()).run("compact", "--physical", Long.toString(revision));
        Await.until(
                "most of the database file is free",
                TIMEOUT,
                this::writeAndGetStatus,
                DatabaseFragmenter::isMostlyFree);
    }

    /** Writes a key first, because bbolt reports freed pages only after the next transaction. */
    private MemberStatus writeAndGetStatus() throws EtcdException {
        member.commit(Transaction.begin().put("/filler/last", ""), TIMEOUT);
        return member.status(TIMEOUT);
    }

    private static boolean isMostlyFree(MemberStatus status) {
        return status.dbSizeInUse() < status.dbSize() / 4;
    }
}
