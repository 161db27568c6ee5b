package io.etcdagent.datadir.wal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.backend.ShortLeases;
import io.etcdagent.datadir.testing.EtcdFixture;
import java.io.IOException;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Appends to the WAL of a real etcd, which judges the framing, the checksums and the requests. */
@Tag("ci")
class WalAppenderIT {

    private static final ByteString OWN_KEYS = ByteString.copyFromUtf8("/own/");

    private static <T> T read(Path file, MvccStore.Query<T> query) throws IOException, CorruptionException {
        return MvccStore.read(file, query).requireIntact();
    }

    private static void put(EtcdFixture etcd, String key, String value, long lease) {
        etcd.ctl().run("put", key, value, "--lease=" + Long.toHexString(lease));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void append_locksOfLaterData_etcdServesThemInPlaceOfItsOwn(boolean authentication) throws Exception {
        try (EtcdFixture old = new EtcdFixture();
                EtcdFixture present = new EtcdFixture()) {
            put(old, "/leader", "former", old.grantLease(300));
            put(old, "/gone", "former", old.grantLease(300));
            put(old, "/event", "old", old.grantLease(301));
            if (authentication) {
                old.ctl().run("user", "add", "root:secret");
                old.ctl().run("user", "grant-role", "root", "root");
                old.ctl().run("auth", "enable");
            }
            long lease = present.grantLease(300);
            put(present, "/waiter-b", "first", lease);
            put(present, "/waiter-a", "second", present.grantLease(200));
            put(present, "/waiter-b", "first", lease);
            put(present, "/leader", "current", lease);
            put(present, "/released", "x", lease);
            present.ctl().run("del", "/released");
            put(present, "/own/lock", "x", lease);
            put(present, "/event", "new", present.grantLease(301));
            old.member().stop();
            present.member().stop();

            Path wal = old.member().dataDirectory().resolve("member/wal");
            WalAppender.append(wal, read(old.databaseFile(), ShortLeases::of).toRevocations());
            WalAppender.append(
                    wal, read(present.databaseFile(), store -> ShortLeases.toCreations(store, OWN_KEYS)).stream());
            old.member().start();

            String login = authentication ? "--user=root:secret" : "--debug=false";
            assertEquals(
                    "/event old /waiter-b first /waiter-a second /leader current",
                    String.join(
                            " ",
                            old.ctl()
                                    .run("get", "--prefix", "/", "--sort-by=CREATE", login)
                                    .lines()
                                    .toList()));
            String kept = old.ctl().run("lease", "timetolive", "--keys", Long.toHexString(lease), login);
            assertTrue(kept.contains("TTL(300s)") && kept.contains("/leader"), kept);
        }
    }

    @Test
    void append_dataHasAlarm_etcdDisarmsItAndAcceptsThePut() throws Exception {
        try (EtcdFixture etcd = new EtcdFixture()) {
            etcd.raiseAlarm(1);
            etcd.raiseAlarm(2);
            etcd.member().stop();

            WalAppender.append(
                    etcd.member().dataDirectory().resolve("member/wal"),
                    Stream.concat(
                            read(etcd.databaseFile(), MvccStore::toDisarmRequests).stream(),
                            Stream.of(RaftRequests.put(OWN_KEYS, ByteString.copyFromUtf8("value"), 0))));
            etcd.member().start();

            assertEquals("value", etcd.key(OWN_KEYS, 0).getValue().toStringUtf8());
            assertEquals("", etcd.ctl().run("alarm", "list").strip());
        }
    }

    @Test
    void append_etcdIsRunning_isRefused() {
        try (EtcdFixture etcd = new EtcdFixture()) {
            Path wal = etcd.member().dataDirectory().resolve("member/wal");

            assertThrows(IOException.class, () -> WalAppender.append(wal, Stream.of(RaftRequests.revokeLease(1))));
        }
    }
}
