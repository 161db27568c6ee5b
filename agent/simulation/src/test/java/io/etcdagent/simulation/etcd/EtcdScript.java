package io.etcdagent.simulation.etcd;

import static io.etcdagent.simulation.etcd.ScriptRunner.TIMEOUT;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.simulation.etcd.ScriptRunner.Server;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/** Sequences of calls with their expected outcomes. Both the simulated etcd and a real one must pass each of them. */
enum EtcdScript {
    /** A member starts on an empty directory while the others are running. */
    WIPED_MEMBER {
        @Override
        void run(ScriptRunner runner) throws Exception {
            List<Server> servers = runner.startCluster(3);
            Server leader = servers.get(0);
            Server wiped = servers.get(2);
            MemberId id = wiped.id();
            assertEquals(Membership.memberId(wiped.settings().peerUrl(), NodeSettings.DEFAULT_TOKEN), id);
            wiped.put("/a");
            wiped.stop();

            startEmpty(wiped).awaitExit(1, "member " + id + " has already been bootstrapped");
            startEmpty(wiped.with(settings -> settings.withName("stranger"))).awaitExit(1, "couldn't find local name");
            startEmpty(existing(runner.server(3, 4))).awaitExit(1, "member count is unequal");

            // With a different token, the member is not recognized and creates a cluster that never has a quorum.
            startEmpty(wiped.with(settings -> settings.withToken("other"))).awaitLog("cluster ID mismatch");
            leader.awaitLog("cluster ID mismatch");
            assertEquals(3, leader.members().members().size());
            wiped.stop();

            startEmpty(existing(wiped)).awaitExit(2, "is out of range [lastIndex(0)]");

            // A new leader has no match index for the member.
            runner.makeLeader(servers.get(1), servers.subList(0, 2));
            assertTrue(existing(wiped).start().has("/a"));
            assertEquals(id, wiped.id());
        }
    },

    /** Members start on empty directories while the only one with data is down. */
    WIPED_MAJORITY {
        @Override
        void run(ScriptRunner runner) throws Exception {
            List<Server> servers = runner.startCluster(3);
            Server first = servers.get(0);
            ClusterId clusterId = first.status().clusterId();
            assertEquals(
                    Membership.initial(first.settings().initialPeers(), NodeSettings.DEFAULT_TOKEN)
                            .initialClusterId(),
                    clusterId);
            first.put("/a");
            stopAll(servers);

            startEmpty(existing(first)).awaitExit(1, "cannot fetch cluster info from peer urls");
            runner.testbed().blockStart(servers.get(2).host());
            servers.get(2).start().awaitExit(1, "cannot access data directory");

            startEmpty(first);
            startEmpty(servers.get(1));
            assertFalse(first.has("/a"));
            assertEquals(clusterId, first.status().clusterId());
        }
    },

    /** etcd's check for a previous bootstrap covers only the IDs of the initial members. */
    WIPED_ADDED_MEMBER {
        @Override
        void run(ScriptRunner runner) throws Exception {
            Server first = runner.startCluster(1).get(0);
            Server added = join(first, runner.server(2, 2));
            first.put("/a");
            added.stop();
            first.assertNoQuorum();

            Server alone = runner.server(2, 2)
                    .with(settings -> settings.withInitialCluster(settings.name() + "=" + settings.peerUrl()));
            assertFalse(startEmpty(alone).has("/a"));
            assertNotEquals(first.status().clusterId(), alone.status().clusterId());
            alone.stop();

            startEmpty(runner.server(2, 2)).awaitLog("cluster ID mismatch");
            first.assertNoQuorum();
        }
    },

    LEARNER {
        @Override
        void run(ScriptRunner runner) throws Exception {
            Server first = runner.startCluster(1).get(0);
            Server learner = existing(runner.server(2, 2));
            EtcdConnection etcd = first.etcd();
            MemberId firstId = first.id();
            first.put("/a");
            runner.awaitRefusal("not enough started members", () -> etcd.removeMember(firstId, TIMEOUT));

            Member added = etcd.addMember(learner.peerUrls(), true, TIMEOUT);
            assertEquals(new Member(added.id(), "", learner.peerUrls(), List.of(), true), added);
            runner.awaitRefusal("Peer URLs already exists", () -> etcd.addMember(learner.peerUrls(), true, TIMEOUT));
            runner.awaitRefusal(
                    "too many learner members in cluster",
                    () -> etcd.addMember(runner.server(3, 3).peerUrls(), true, TIMEOUT));
            runner.awaitRefusal("which is in sync with leader", () -> etcd.promoteMember(added.id(), TIMEOUT));

            assertTrue(learner.start().status().learner());
            assertEquals(added.id(), learner.id());
            Set<Call> served = EnumSet.of(Call.STATUS, Call.SERIALIZABLE_READ, Call.SNAPSHOT);
            assertEquals(served, Call.findAllWithout(Kind.REFUSED, learner.etcd(), added.id()));
            runner.awaitRefusal("bad leader transferee", () -> etcd.moveLeader(added.id(), TIMEOUT));

            // A learner does not count toward the quorum, and can be promoted while it is down.
            for (int i = 0; i < 30; i++) {
                first.put("/a");
            }
            long index = first.status().raftIndex();
            runner.await("the learner catches up", () -> learner.status().raftAppliedIndex() >= index);
            learner.stop();
            first.put("/b");
            assertEquals(2, etcd.promoteMember(added.id(), TIMEOUT).voters().size());
            first.assertNoQuorum();
            assertTrue(learner.start().has("/b"));
            runner.awaitRefusal("can only promote a learner member", () -> etcd.promoteMember(added.id(), TIMEOUT));
        }
    },

    REMOVAL {
        @Override
        void run(ScriptRunner runner) throws Exception {
            List<Server> servers = runner.startCluster(3);
            Server first = servers.get(0);
            Server second = servers.get(1);
            Server third = servers.get(2);
            EtcdConnection etcd = first.etcd();
            MemberId secondId = second.id();
            MemberId thirdId = third.id();
            List<URI> spareUrls = runner.server(4, 4).peerUrls();

            // A voter that has not started blocks further additions, but can be removed.
            Member unstarted = runner.retry(() -> etcd.addMember(spareUrls, false, TIMEOUT));
            runner.awaitRefusal(
                    "unhealthy cluster",
                    () -> etcd.addMember(runner.server(5, 5).peerUrls(), true, TIMEOUT));
            etcd.removeMember(unstarted.id(), TIMEOUT);
            runner.awaitError(Kind.NOT_FOUND, "member not found", () -> etcd.removeMember(unstarted.id(), TIMEOUT));

            third.stop();
            first.put("/a");
            runner.awaitRefusal("unhealthy cluster", () -> etcd.addMember(spareUrls, true, TIMEOUT));
            runner.awaitRefusal("unhealthy cluster", () -> etcd.removeMember(secondId, TIMEOUT));
            assertEquals(2, etcd.removeMember(thirdId, TIMEOUT).members().size());
            third.start().awaitExit(0, REMOVED);

            second.put("/b");
            runner.retry(() -> etcd.removeMember(secondId, TIMEOUT));
            second.awaitExit(0, REMOVED);
            assertTrue(first.has("/b"));
        }
    },

    FIVE_MEMBERS {
        @Override
        void run(ScriptRunner runner) throws Exception {
            List<Server> servers = runner.startCluster(5);
            stopAll(servers.subList(3, 5));
            servers.get(0).put("/a");
            servers.get(2).stop();
            servers.get(0).assertNoQuorum();
            assertTrue(servers.get(4).start().has("/a"));
        }
    },

    ROLLBACK {
        @Override
        void run(ScriptRunner runner) throws Exception {
            List<Server> servers = runner.startCluster(3);
            Server leader = servers.get(0);
            List<Server> followers = servers.subList(1, 3);
            for (Server follower : followers) {
                follower.stop();
                runner.testbed().saveDisk(follower.host());
                follower.start().revision();
            }
            // The lost part of the log must be longer than what the followers write after their rollback.
            for (int i = 0; i < 30; i++) {
                followers.get(1).put("/lost");
            }

            followers.get(1).stop();
            runner.testbed().rollBackDisk(followers.get(1).host());
            followers.get(1).start().awaitExit(2, "Was the raft log corrupted, truncated, or lost?");

            // Without the old leader, nothing reveals the rollback.
            stopAll(servers.subList(0, 2));
            runner.testbed().rollBackDisk(followers.get(0).host());
            for (Server follower : followers) {
                follower.start();
            }
            assertFalse(followers.get(0).has("/lost"));
            followers.get(0).put("/new");

            // The old leader follows the new one but keeps its own log, so it cannot publish its attributes.
            leader.start().awaitLog("elected leader");
            runner.awaitError(Kind.TIMEOUT, "", () -> leader.etcd().status(TIMEOUT));
            assertFalse(followers.get(0).has("/lost"));
        }
    },

    FORCE_NEW_CLUSTER {
        @Override
        void run(ScriptRunner runner) throws Exception {
            List<Server> servers = runner.startCluster(3);
            Server forced = servers.get(2);
            forced.put("/a");
            MemberStatus before = forced.status();
            forced.stop();
            servers.get(0).put("/lost");

            forced.with(settings -> settings.withForceNewCluster(true)).start();

            servers.get(0).awaitExit(0, REMOVED);
            servers.get(1).awaitExit(0, REMOVED);
            MemberList members = forced.members();
            assertEquals(before.clusterId(), members.clusterId());
            assertEquals(
                    List.of(before.memberId()),
                    members.members().stream().map(Member::id).toList());
            assertTrue(forced.has("/a"));
            assertFalse(forced.has("/lost"));
        }
    },

    RESTORE {
        @Override
        void run(ScriptRunner runner) throws Exception {
            Server source = runner.startCluster(1).get(0);
            Server restored = runner.server(2, 2)
                    .with(settings -> settings.withToken("restored")
                            .withInitialCluster(settings.name() + "=" + settings.peerUrl()));
            source.put("/a");
            LeaseId lease = source.etcd().grantLease(Duration.ofHours(1), TIMEOUT);
            long revision = source.revision();
            runner.testbed().restore(source.etcd(), restored.settings(), 1_000);
            source.put("/later");

            assertEquals(revision + 1_000, restored.start().revision());
            assertEquals(
                    Membership.initial(restored.settings().initialPeers(), "restored")
                            .initialClusterId(),
                    restored.members().clusterId());
            assertEquals(1, restored.members().members().size());
            assertTrue(restored.has("/a"));
            assertFalse(restored.has("/later"));
            assertEquals(Duration.ofHours(1), restored.etcd().keepAlive(lease, TIMEOUT));
            runner.awaitError(Kind.COMPACTED, COMPACTED, () -> restored.etcd().hashKv(revision, TIMEOUT));
        }
    },

    QUOTA {
        @Override
        void run(ScriptRunner runner) throws Exception {
            long quota = 1 << 20;
            List<Server> servers = runner.startCluster(2, settings -> settings.withQuota(quota));
            Server first = servers.get(0);
            EtcdConnection etcd = first.etcd();
            Transaction largePut = Transaction.begin().put("/large", "x".repeat(100_000));
            Transaction smallPut = Transaction.begin().put("/a", "");
            runner.await("the alarm is raised", () -> {
                try {
                    etcd.commit(largePut, TIMEOUT);
                    return false;
                } catch (EtcdException e) {
                    return e.kind() == Kind.NO_SPACE;
                }
            });
            runner.await(
                    "the status shows the alarm",
                    () -> first.status().errors().stream().anyMatch(error -> error.contains("alarm:NOSPACE")));
            runner.awaitError(
                    Kind.NO_SPACE, NO_SPACE, () -> servers.get(1).etcd().commit(smallPut, TIMEOUT));
            runner.awaitError(Kind.NO_SPACE, NO_SPACE, () -> etcd.grantLease(Duration.ofMinutes(1), TIMEOUT));

            // Neither a deletion nor a compaction shrinks the file.
            long revision =
                    etcd.commit(Transaction.begin().delete("/large"), TIMEOUT).revision();
            runner.awaitRefusal("future revision", () -> etcd.compact(revision + 1, TIMEOUT));
            runner.awaitRefusal("future revision", () -> etcd.hashKv(revision + 1, TIMEOUT));
            etcd.compact(revision, TIMEOUT);
            runner.awaitError(Kind.COMPACTED, COMPACTED, () -> etcd.compact(revision, TIMEOUT));
            runner.awaitError(Kind.COMPACTED, COMPACTED, () -> etcd.hashKv(revision - 1, TIMEOUT));
            assertTrue(first.status().dbSize() > quota * 0.9);

            for (Server server : servers) {
                server.revision();
                runner.await("the file has shrunk", () -> {
                    server.etcd().defragment(Duration.ofMinutes(1));
                    return server.status().dbSize() < quota / 4;
                });
            }
            runner.awaitError(Kind.NO_SPACE, NO_SPACE, () -> etcd.commit(smallPut, TIMEOUT));
            for (Alarm alarm : etcd.alarms(TIMEOUT)) {
                etcd.disarm(alarm, TIMEOUT);
            }
            etcd.commit(smallPut, TIMEOUT);
            etcd.commit(largePut, TIMEOUT);

            long latest = servers.get(1).revision();
            KvHash hash = etcd.hashKv(latest, TIMEOUT);
            assertEquals(revision, hash.compactRevision());
            assertEquals(hash, servers.get(1).etcd().hashKv(latest, TIMEOUT));
            assertNotEquals(hash.hash(), etcd.hashKv(latest - 1, TIMEOUT).hash());
        }
    },

    WRONG_PASSWORD {
        @Override
        void run(ScriptRunner runner) throws Exception {
            Server server = runner.startCluster(1).get(0);
            MemberId id = server.id();
            runner.testbed().useWrongPassword(server.settings().clientUrl());

            assertEquals(
                    EnumSet.of(
                            Call.STATUS,
                            Call.MEMBERS,
                            Call.HEALTH_READ,
                            Call.GRANT_LEASE,
                            Call.KEEP_ALIVE,
                            Call.REVOKE_LEASE,
                            Call.ALARMS,
                            Call.DISARM,
                            Call.MOVE_LEADER,
                            Call.COMPACT),
                    Call.findAllWithout(Kind.PERMISSION_DENIED, server.etcd(), id));
        }
    };

    private static final String REMOVED = "the member has been permanently removed from the cluster";
    private static final String COMPACTED = "required revision has been compacted";
    private static final String NO_SPACE = "database space exceeded";

    abstract void run(ScriptRunner runner) throws Exception;

    /** The calls that the agent makes, with arguments that do not affect the rest of a script. */
    private enum Call {
        STATUS,
        MEMBERS,
        HEALTH_READ,
        READ,
        SERIALIZABLE_READ,
        COMMIT,
        GRANT_LEASE,
        KEEP_ALIVE,
        REVOKE_LEASE,
        ALARMS,
        DISARM,
        ADD_MEMBER,
        REMOVE_MEMBER,
        PROMOTE_MEMBER,
        MOVE_LEADER,
        DEFRAGMENT,
        HASH,
        COMPACT,
        SNAPSHOT;

        /** Returns the calls that do not fail with the given kind of error. */
        static Set<Call> findAllWithout(Kind kind, EtcdConnection etcd, MemberId id) throws IOException {
            Set<Call> calls = EnumSet.allOf(Call.class);
            for (Call call : values()) {
                try {
                    call.send(etcd, id);
                } catch (EtcdException e) {
                    if (e.kind() == kind) {
                        calls.remove(call);
                    }
                }
            }
            return calls;
        }

        private void send(EtcdConnection etcd, MemberId id) throws EtcdException, IOException {
            LeaseId lease = new LeaseId(1);
            List<URI> urls = List.of(URI.create("http://127.0.0.1:1"));
            switch (this) {
                case STATUS -> etcd.status(TIMEOUT);
                case MEMBERS -> etcd.members(TIMEOUT);
                case HEALTH_READ -> etcd.linearizableRead(TIMEOUT);
                case READ -> etcd.get("/a", TIMEOUT);
                case SERIALIZABLE_READ ->
                    etcd.readPage(
                            new PageRequest(new byte[] {'a'}, new byte[0], 1, 0, true, true),
                            1 << 20,
                            TIMEOUT,
                            cancel -> {});
                case COMMIT -> etcd.commit(Transaction.begin().put("/a", ""), TIMEOUT);
                case GRANT_LEASE -> etcd.grantLease(Duration.ofMinutes(1), TIMEOUT);
                case KEEP_ALIVE -> etcd.keepAlive(lease, TIMEOUT);
                case REVOKE_LEASE -> etcd.revokeLease(lease, TIMEOUT);
                case ALARMS -> etcd.alarms(TIMEOUT);
                case DISARM -> etcd.disarm(new Alarm(id, ClusterState.NOSPACE), TIMEOUT);
                case ADD_MEMBER -> etcd.addMember(urls, true, TIMEOUT);
                case REMOVE_MEMBER -> etcd.removeMember(id, TIMEOUT);
                case PROMOTE_MEMBER -> etcd.promoteMember(id, TIMEOUT);
                case MOVE_LEADER -> etcd.moveLeader(id, TIMEOUT);
                case DEFRAGMENT -> etcd.defragment(TIMEOUT);
                case HASH -> etcd.hashKv(0, TIMEOUT);
                case COMPACT -> etcd.compact(1, TIMEOUT);
                case SNAPSHOT -> etcd.snapshot((bytes, remaining) -> {}, TIMEOUT, TIMEOUT);
            }
        }
    }

    private static Server existing(Server server) {
        return server.with(settings -> settings.withExisting(true));
    }

    private static Server startEmpty(Server server) throws Exception {
        server.runner().testbed().wipe(server.host());
        return server.start();
    }

    /** Stops the servers in reverse order, so that the first one does not transfer its leadership. */
    private static void stopAll(List<Server> servers) {
        for (int i = servers.size() - 1; i >= 0; i--) {
            servers.get(i).stop();
        }
    }

    /** Adds a server as a learner, starts it and promotes it. */
    private static Server join(Server leader, Server newServer) throws Exception {
        ScriptRunner runner = leader.runner();
        Member added = runner.retry(() -> leader.etcd().addMember(newServer.peerUrls(), true, TIMEOUT));
        existing(newServer).start().status();
        runner.retry(() -> leader.etcd().promoteMember(added.id(), TIMEOUT));
        return newServer;
    }
}
