package io.etcdagent.datadir.wal;

import com.google.protobuf.ByteString;
import io.etcdagent.datadir.ProtoMessage;
import io.etcdagent.datadir.StoredMember;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/**
 * The request in an entry of the log (etcd, api/etcdserverpb/raft_internal.proto and rpc.proto, and raftpb.ConfChange).
 *
 * @param what the type of the request, in kebab-case as etcd names it; {@code none} for an entry that only marks a new
 *     leader
 * @param key the first key in the request; empty if there is none
 * @param detail more about the request, for people; may be empty
 */
record EntryContent(String what, ByteString key, String detail) {

    private static final int V2 = 2;

    /** The changes of members, in the order of the numbers in raftpb.ConfChangeType. */
    private static final List<String> CONF_CHANGES =
            List.of("add-node", "remove-node", "update-node", "add-learner-node");

    /**
     * Requests that are described by their name and the text in their first field. The numbers are those of their
     * fields in InternalRaftRequest.
     */
    private static final Map<Integer, String> NAMED = Map.ofEntries(
            Map.entry(1000, "auth-enable"),
            Map.entry(1011, "auth-disable"),
            Map.entry(1012, "authenticate"),
            Map.entry(1013, "auth-status"),
            Map.entry(1100, "auth-user-add"),
            Map.entry(1101, "auth-user-delete"),
            Map.entry(1102, "auth-user-get"),
            Map.entry(1103, "auth-user-change-password"),
            Map.entry(1104, "auth-user-grant-role"),
            Map.entry(1105, "auth-user-revoke-role"),
            Map.entry(1106, "auth-user-list"),
            Map.entry(1107, "auth-role-list"),
            Map.entry(1200, "auth-role-add"),
            Map.entry(1201, "auth-role-delete"),
            Map.entry(1202, "auth-role-get"),
            Map.entry(1203, "auth-role-grant-permission"),
            Map.entry(1204, "auth-role-revoke-permission"),
            Map.entry(1300, "cluster-version-set"));

    /**
     * The requests that change no key, user or role: none, v2, range, compaction, lease grant, alarm, lease checkpoint,
     * logins and reads of users and roles, and the cluster's own attributes.
     */
    private static final Set<Integer> WITHOUT_DATA =
            Set.of(0, V2, 3, 7, 8, 10, 11, 1012, 1013, 1102, 1106, 1107, 1202, 1300, 1301, 1302);

    private static final Set<String> V2_METHODS = Set.of("GET", "POST", "PUT", "DELETE", "QGET", "SYNC");

    /** @throws IOException if the entry is not as etcd writes it */
    static EntryContent of(WalRecord.Entry entry) throws IOException {
        if (entry.data().isEmpty()) {
            return undecoded("it is too long to be decoded");
        }
        ByteString data = entry.data().get();
        if (data.isEmpty()) {
            return of("none", "a leader's first entry");
        }
        return entry.confChange() ? confChange(new ProtoMessage(data)) : request(new ProtoMessage(data));
    }

    /** Whether applying the entry may change a key, a user or a role. One that cannot be decoded may. */
    static boolean mayChangeData(WalRecord.Entry entry) {
        if (entry.confChange() || entry.data().isEmpty()) {
            return !entry.confChange();
        }
        try {
            return !WITHOUT_DATA.contains(
                    requestField(new ProtoMessage(entry.data().get())));
        } catch (IOException e) {
            return true;
        }
    }

    static EntryContent undecoded(String why) {
        return of("undecoded", why);
    }

    private static EntryContent of(String what, String detail) {
        return new EntryContent(what, ByteString.EMPTY, detail);
    }

    /** An InternalRaftRequest has an id (1), a header (100), and one more field: the request. */
    private static int requestField(ProtoMessage all) {
        return all.fields().stream()
                .filter(number -> number != 1 && number != 100)
                .findFirst()
                .orElse(0);
    }

    private static EntryContent request(ProtoMessage all) throws IOException {
        int field = requestField(all);
        if (field == V2) {
            // Before 3.5, the entry is the request of the v2 API itself, and its second field is the method.
            return v2(V2_METHODS.contains(all.text(V2)) ? all : all.message(V2));
        }
        ProtoMessage request = all.message(field);
        return switch (field) {
            case 3, 4, 5 -> keyed(field, request);
            case 6 -> txn(request);
            case 7 -> of("compaction", "revision " + request.number(1));
            case 8 -> of("lease-grant", lease(request.number(2)) + ", " + request.number(1) + " s");
            case 9 -> of("lease-revoke", lease(request.number(1)));
            case 10 -> alarm(request);
            case 11 -> of("lease-checkpoint", request.allBytes(1).size() + " leases");
            case 1301 ->
                of(
                        "cluster-member-attr-set",
                        Long.toHexString(request.number(1))
                                + ' '
                                + request.message(2).text(1));
            case 1302 -> of("downgrade-info-set", request.text(2));
            default -> {
                String name = NAMED.get(field);
                yield name == null ? of("unknown", "request of field " + field) : of(name, request.text(1));
            }
        };
    }

    /** Describes a RangeRequest, PutRequest or DeleteRangeRequest, by its field in InternalRaftRequest. */
    private static EntryContent keyed(int field, ProtoMessage request) {
        if (field == 4) {
            String lease = request.number(3) == 0 ? "" : ", " + lease(request.number(3));
            return new EntryContent(
                    "put", request.bytes(1), "value of " + request.bytes(2).size() + " bytes" + lease);
        }
        return new EntryContent(
                field == 3 ? "range" : "delete-range",
                request.bytes(1),
                request.bytes(2).isEmpty() ? "" : "a range of keys from there on");
    }

    private static EntryContent txn(ProtoMessage txn) throws IOException {
        ByteString key = ByteString.EMPTY;
        String first = "";
        if (!txn.allBytes(2).isEmpty()) {
            ProtoMessage operation = new ProtoMessage(txn.allBytes(2).get(0));
            // RequestOp has the same requests in the same order. Its fourth field is a nested transaction.
            for (int field = 1; field <= 3; field++) {
                if (!operation.allBytes(field).isEmpty()) {
                    EntryContent content = keyed(field + 2, operation.message(field));
                    key = content.key();
                    first = " (" + content.what() + ")";
                }
            }
        }
        return new EntryContent(
                "txn",
                key,
                "if " + txn.allBytes(1).size() + ", then " + txn.allBytes(2).size() + first + ", else "
                        + txn.allBytes(3).size());
    }

    /** The id of a lease as etcd prints it. */
    private static String lease(long id) {
        return String.format("lease %016x", id);
    }

    private static EntryContent alarm(ProtoMessage request) {
        long action = request.number(1);
        long member = request.number(2);
        long alarm = request.number(3);
        String doing = action == 1 ? "activate" : action == 2 ? "deactivate" : "get";
        String name = alarm == 0 ? "" : alarm == 1 ? " NOSPACE" : alarm == 2 ? " CORRUPT" : " alarm " + alarm;
        return of("alarm", doing + name + (member == 0 ? "" : " of " + Long.toHexString(member)));
    }

    /**
     * Describes an etcdserverpb.Request of the v2 API. Members of etcd 3.3 and 3.4 publish their name and client URLs
     * with it.
     */
    private static EntryContent v2(ProtoMessage request) {
        return new EntryContent("v2-" + request.text(2).toLowerCase(Locale.ROOT), request.bytes(3), "");
    }

    /** Describes a raftpb.ConfChange. That of a new member also contains the peer URLs. */
    private static EntryContent confChange(ProtoMessage change) throws IOException {
        long type = change.number(2);
        if (type < 0 || type >= CONF_CHANGES.size()) {
            throw new IOException("there is no change of members of type " + Long.toUnsignedString(type));
        }
        String id = Long.toHexString(change.number(3));
        List<String> urls = change.bytes(4).isEmpty()
                ? List.of()
                : StoredMember.read(id, change.bytes(4)).peerUrls();
        return of(CONF_CHANGES.get((int) type), id + (urls.isEmpty() ? "" : " at " + String.join(",", urls)));
    }
}
