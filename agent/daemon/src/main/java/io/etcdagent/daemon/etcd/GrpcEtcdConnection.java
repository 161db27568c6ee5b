package io.etcdagent.daemon.etcd;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Empty;
import com.google.protobuf.WireFormat;
import io.etcd.jetcd.api.AlarmRequest;
import io.etcd.jetcd.api.AlarmRequest.AlarmAction;
import io.etcd.jetcd.api.AuthGrpc;
import io.etcd.jetcd.api.AuthRoleGetRequest;
import io.etcd.jetcd.api.AuthRoleGetResponse;
import io.etcd.jetcd.api.AuthRoleListRequest;
import io.etcd.jetcd.api.AuthUserGetRequest;
import io.etcd.jetcd.api.AuthUserGetResponse;
import io.etcd.jetcd.api.AuthUserListRequest;
import io.etcd.jetcd.api.ClusterGrpc;
import io.etcd.jetcd.api.CompactionRequest;
import io.etcd.jetcd.api.DefragmentRequest;
import io.etcd.jetcd.api.HashKVRequest;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.LeaseGrantRequest;
import io.etcd.jetcd.api.LeaseGrpc;
import io.etcd.jetcd.api.LeaseKeepAliveRequest;
import io.etcd.jetcd.api.LeaseKeepAliveResponse;
import io.etcd.jetcd.api.LeaseRevokeRequest;
import io.etcd.jetcd.api.LeaseTimeToLiveRequest;
import io.etcd.jetcd.api.LeaseTimeToLiveResponse;
import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcd.jetcd.api.MemberAddRequest;
import io.etcd.jetcd.api.MemberListRequest;
import io.etcd.jetcd.api.MemberListResponse;
import io.etcd.jetcd.api.MemberPromoteRequest;
import io.etcd.jetcd.api.MemberPromoteResponse;
import io.etcd.jetcd.api.MemberRemoveRequest;
import io.etcd.jetcd.api.MemberRemoveResponse;
import io.etcd.jetcd.api.MoveLeaderRequest;
import io.etcd.jetcd.api.Permission;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.RangeRequest.SortOrder;
import io.etcd.jetcd.api.RangeRequest.SortTarget;
import io.etcd.jetcd.api.StatusRequest;
import io.etcd.jetcd.api.TxnResponse;
import io.etcdagent.daemon.etcd.Credentials.RequiredPermission;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.RolesView.PermissionView;
import io.etcdagent.protocol.RolesView.RoleView;
import io.etcdagent.protocol.UsersView;
import io.etcdagent.protocol.UsersView.UserView;
import io.grpc.Context;
import io.grpc.Context.CancellableContext;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.protobuf.ProtoUtils;
import io.grpc.stub.ClientCalls;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.function.Consumer;

/** One member's endpoint over gRPC, through the stubs that jetcd generates from etcd's protocol. */
final class GrpcEtcdConnection implements EtcdConnection {

    /** The limit for responses about leases, because of the agent's small memory. */
    private static final int MAX_LEASE_RESPONSE_BYTES = 2 << 20;

    /** The key that {@code etcdctl endpoint health} reads; it need not exist. */
    private static final String HEALTH_KEY = "health";

    /**
     * {@code LeaseLeases}, which etcd has since 3.3 and jetcd's copy of the protocol lacks. Its request has no fields.
     */
    private static final MethodDescriptor<Empty, List<LeaseId>> LEASES_METHOD =
            MethodDescriptor.<Empty, List<LeaseId>>newBuilder()
                    .setType(MethodDescriptor.MethodType.UNARY)
                    .setFullMethodName(MethodDescriptor.generateFullMethodName(LeaseGrpc.SERVICE_NAME, "LeaseLeases"))
                    .setRequestMarshaller(ProtoUtils.marshaller(Empty.getDefaultInstance()))
                    .setResponseMarshaller(new RawMarshaller<>(GrpcEtcdConnection::parseLeaseIds))
                    .build();

    private static final MethodDescriptor<RangeRequest, KeyPage> PAGE_METHOD =
            RawMarshaller.method(KVGrpc.getRangeMethod(), KeyPage::new);

    private final URI endpoint;
    private final EtcdChannel channel;
    private final RpcInvoker rpc;
    private final String keyPrefix;

    private volatile Optional<CachedCluster> cachedCluster = Optional.empty();

    /**
     * The cluster that a status reported, and the channel in use just before that call. As long as the channel is still
     * the current one, the answer came over it.
     */
    private record CachedCluster(ManagedChannel channel, ClusterId cluster) {}

    /** @param credentials who the agent is to this member */
    GrpcEtcdConnection(URI endpoint, EtcdChannel channel, Credentials credentials) {
        this.endpoint = endpoint;
        this.channel = channel;
        this.rpc = new RpcInvoker(endpoint, channel, credentials);
        this.keyPrefix = credentials.prefix();
    }

    @Override
    public URI endpoint() {
        return endpoint;
    }

    EtcdChannel channel() {
        return channel;
    }

    @Override
    public MemberList members(Duration timeout) throws EtcdException {
        MemberListRequest request = MemberListRequest.getDefaultInstance();
        MemberListResponse response = rpc.call(ClusterGrpc.getMemberListMethod(), request, "list members", timeout);
        return MemberList.of(response.getHeader(), response.getMembersList());
    }

    @Override
    public MemberStatus status(Duration timeout) throws EtcdException {
        Optional<ManagedChannel> channelBeforeCall = channel.current();
        MemberStatus status = MemberStatus.of(
                rpc.call(MaintenanceGrpc.getStatusMethod(), StatusRequest.getDefaultInstance(), "status", timeout));
        cachedCluster = channelBeforeCall.map(rpcChannel -> new CachedCluster(rpcChannel, status.clusterId()));
        return status;
    }

    @Override
    public Optional<ClusterId> cachedClusterId() {
        return cachedCluster
                .filter(cached -> channel.current().equals(Optional.of(cached.channel())))
                .map(CachedCluster::cluster);
    }

    /** {@inheritDoc} Sorted, because etcd lists them in a different order each time, which would look like a change. */
    @Override
    public List<Alarm> alarms(Duration timeout) throws EtcdException {
        AlarmRequest request =
                AlarmRequest.newBuilder().setAction(AlarmAction.GET).build();
        return rpc.call(MaintenanceGrpc.getAlarmMethod(), request, "list alarms", timeout).getAlarmsList().stream()
                .map(Alarm::of)
                .sorted(Comparator.comparing(Alarm::member).thenComparing(Alarm::kind))
                .toList();
    }

    @Override
    public void disarm(Alarm alarm, Duration timeout) throws EtcdException {
        AlarmRequest request = AlarmRequest.newBuilder()
                .setAction(AlarmAction.DEACTIVATE)
                .setMemberID(alarm.member().value())
                .setAlarmValue(alarm.number())
                .build();
        String action =
                "disarm the alarm " + alarm.kind() + " of " + alarm.member().hex();
        rpc.call(MaintenanceGrpc.getAlarmMethod(), request, action, timeout);
    }

    @Override
    public Member addMember(List<URI> peerUrls, boolean learner, Duration timeout) throws EtcdException {
        List<String> urls = peerUrls.stream().map(URI::toString).toList();
        MemberAddRequest request = MemberAddRequest.newBuilder()
                .addAllPeerURLs(urls)
                .setIsLearner(learner)
                .build();
        String action = "add a member at " + String.join(",", urls);
        return Member.of(rpc.call(ClusterGrpc.getMemberAddMethod(), request, action, timeout)
                .getMember());
    }

    @Override
    public MemberList removeMember(MemberId member, Duration timeout) throws EtcdException {
        MemberRemoveRequest request =
                MemberRemoveRequest.newBuilder().setID(member.value()).build();
        MemberRemoveResponse response =
                rpc.call(ClusterGrpc.getMemberRemoveMethod(), request, "remove member " + member.hex(), timeout);
        return MemberList.of(response.getHeader(), response.getMembersList());
    }

    @Override
    public MemberList promoteMember(MemberId learner, Duration timeout) throws EtcdException {
        MemberPromoteRequest request =
                MemberPromoteRequest.newBuilder().setID(learner.value()).build();
        MemberPromoteResponse response =
                rpc.call(ClusterGrpc.getMemberPromoteMethod(), request, "promote learner " + learner.hex(), timeout);
        return MemberList.of(response.getHeader(), response.getMembersList());
    }

    @Override
    public void moveLeader(MemberId transferee, Duration timeout) throws EtcdException {
        MoveLeaderRequest request =
                MoveLeaderRequest.newBuilder().setTargetID(transferee.value()).build();
        rpc.call(MaintenanceGrpc.getMoveLeaderMethod(), request, "move leadership to " + transferee.hex(), timeout);
    }

    @Override
    public void defragment(Duration timeout) throws EtcdException {
        DefragmentRequest request = DefragmentRequest.getDefaultInstance();
        rpc.call(MaintenanceGrpc.getDefragmentMethod(), request, "defragment", timeout);
    }

    @Override
    public void snapshot(SnapshotReceiver receiver, Duration timeout, Duration idleTimeout)
            throws EtcdException, IOException {
        SnapshotDownload snapshot =
                new SnapshotDownload(rpc.errors(), Deadline.after(timeout, System::nanoTime), idleTimeout);
        rpc.<Long, IOException>invoke(
                SnapshotDownload.ACTION,
                RequiredPermission.ROOT,
                timeout,
                (rpcChannel, options) -> snapshot.download(rpcChannel, options, receiver));
    }

    @Override
    public void linearizableRead(Duration timeout) throws EtcdException {
        try {
            rpc.call(KVGrpc.getRangeMethod(), singleKeyRequest(HEALTH_KEY), "read through the quorum", timeout);
        } catch (EtcdException e) {
            // etcd checks permissions only after a quorum has confirmed the read.
            if (e.kind() != Kind.PERMISSION_DENIED) {
                throw e;
            }
        }
    }

    @Override
    public long revision(Duration timeout) throws EtcdException {
        // The agent's own role may read this key.
        return rpc.call(KVGrpc.getRangeMethod(), singleKeyRequest(keyPrefix + "/"), "ask for the revision", timeout)
                .getHeader()
                .getRevision();
    }

    @Override
    public KvHash hashKv(long revision, Duration timeout) throws EtcdException {
        HashKVRequest request = HashKVRequest.newBuilder().setRevision(revision).build();
        return KvHash.of(
                revision,
                rpc.call(MaintenanceGrpc.getHashKVMethod(), request, "hash the keys up to " + revision, timeout));
    }

    @Override
    public void compact(long revision, Duration timeout) throws EtcdException {
        CompactionRequest request = CompactionRequest.newBuilder()
                .setRevision(revision)
                .setPhysical(true)
                .build();
        rpc.call(KVGrpc.getCompactMethod(), request, "compact up to revision " + revision, timeout);
    }

    @Override
    public Optional<KeyValue> get(String key, Duration timeout) throws EtcdException {
        return keyValues(singleKeyRequest(key), "get " + key, timeout).stream().findFirst();
    }

    @Override
    public List<KeyValue> list(String prefix, Duration timeout) throws EtcdException {
        byte[] prefixBytes = prefix.getBytes(StandardCharsets.UTF_8);
        RangeRequest request = RangeRequest.newBuilder()
                .setKey(ByteString.copyFrom(prefixBytes))
                .setRangeEnd(ByteString.copyFrom(KeyPage.prefixEnd(prefixBytes)))
                .setSortTarget(SortTarget.CREATE)
                .setSortOrder(SortOrder.ASCEND)
                .build();
        return keyValues(request, "list keys under " + prefix, timeout);
    }

    private List<KeyValue> keyValues(RangeRequest request, String action, Duration timeout) throws EtcdException {
        return rpc.call(KVGrpc.getRangeMethod(), request, action, timeout).getKvsList().stream()
                .map(KeyValue::of)
                .toList();
    }

    private static RangeRequest singleKeyRequest(String key) {
        return RangeRequest.newBuilder().setKey(ByteString.copyFromUtf8(key)).build();
    }

    @Override
    public Transaction.Outcome commit(Transaction transaction, Duration timeout) throws EtcdException {
        TxnResponse response =
                rpc.call(KVGrpc.getTxnMethod(), transaction.toRequest(), "commit a transaction", timeout);
        return new Transaction.Outcome(
                response.getSucceeded(), response.getHeader().getRevision());
    }

    @Override
    public Optional<KeyPage> page(PageRequest page, int maxBytes, Duration timeout, Consumer<Runnable> canceller)
            throws EtcdException {
        RangeRequest request = RangeRequest.newBuilder()
                .setKey(ByteString.copyFrom(page.from()))
                .setRangeEnd(ByteString.copyFrom(page.end()))
                .setLimit(page.limit())
                .setRevision(page.revision())
                .setSerializable(page.serializable())
                .setKeysOnly(page.keysOnly())
                .build();
        CancellableContext context = Context.ROOT.withCancellation();
        canceller.accept(() -> context.cancel(new CancellationException("nobody wants the keys any more")));
        Context previousContext = context.attach();
        try {
            return Optional.of(
                    rpc.call(PAGE_METHOD, request, "read keys", RequiredPermission.USER_DATA, timeout, maxBytes));
        } catch (EtcdException e) {
            if (GrpcErrorMapper.isResponseTooLarge(e.getCause())) {
                return Optional.empty();
            }
            throw e;
        } finally {
            context.detach(previousContext);
        }
    }

    @Override
    public WatchStream changes(byte[] prefix, long fromRevision, Duration timeout) throws EtcdException {
        return EtcdWatch.read(rpc, prefix, fromRevision, timeout);
    }

    @Override
    public Watch watch(String prefix, WatchListener listener) {
        return EtcdWatch.listen(rpc, prefix, listener);
    }

    @Override
    public LeaseId grantLease(Duration timeToLive, Duration timeout) throws EtcdException {
        LeaseGrantRequest request = LeaseGrantRequest.newBuilder()
                .setTTL(Math.max(1, timeToLive.plusSeconds(1).minusNanos(1).toSeconds()))
                .build();
        return new LeaseId(rpc.call(LeaseGrpc.getLeaseGrantMethod(), request, "grant a lease", timeout)
                .getID());
    }

    @Override
    public Duration keepAlive(LeaseId lease, Duration timeout) throws EtcdException {
        LeaseKeepAliveRequest request =
                LeaseKeepAliveRequest.newBuilder().setID(lease.value()).build();
        String action = "renew lease " + lease.hex();
        return rpc.invoke(action, RequiredPermission.AGENT_KEYS, timeout, (rpcChannel, options) -> {
            // etcd answers the requests of this stream one by one, and ends the stream once we have ended our side. So
            // one request followed by the end gives one response and the end.
            Iterator<LeaseKeepAliveResponse> responses = ClientCalls.blockingServerStreamingCall(
                    rpcChannel, LeaseGrpc.getLeaseKeepAliveMethod(), options, request);
            if (!responses.hasNext()) {
                throw rpc.errors().exception(Kind.UNREACHABLE, "\"" + action + "\" ended without an answer", null);
            }
            long seconds = responses.next().getTTL();
            responses.forEachRemaining(unexpected -> {});
            if (seconds <= 0) {
                throw expired(lease);
            }
            return Duration.ofSeconds(seconds);
        });
    }

    private EtcdException expired(LeaseId lease) {
        return rpc.errors().exception(Kind.NOT_FOUND, "lease " + lease.hex() + " has expired", null);
    }

    @Override
    public void revokeLease(LeaseId lease, Duration timeout) throws EtcdException {
        LeaseRevokeRequest request =
                LeaseRevokeRequest.newBuilder().setID(lease.value()).build();
        try {
            rpc.call(LeaseGrpc.getLeaseRevokeMethod(), request, "revoke lease " + lease.hex(), timeout);
        } catch (EtcdException e) {
            if (e.kind() != Kind.NOT_FOUND) {
                throw e;
            }
        }
    }

    @Override
    public List<LeaseId> leases(Duration timeout) throws EtcdException {
        return rpc.call(
                LEASES_METHOD,
                Empty.getDefaultInstance(),
                "list leases",
                RequiredPermission.USER_DATA,
                timeout,
                MAX_LEASE_RESPONSE_BYTES);
    }

    /** Parses a {@code LeaseLeasesResponse}: its field 2 is a lease, whose field 1 is the id. */
    private static List<LeaseId> parseLeaseIds(byte[] response) throws IOException {
        List<LeaseId> ids = new ArrayList<>();
        CodedInputStream fields = CodedInputStream.newInstance(response);
        for (int tag = fields.readTag(); tag != 0; tag = fields.readTag()) {
            if (WireFormat.getTagFieldNumber(tag) != 2) {
                fields.skipField(tag);
                continue;
            }
            int previousLimit = fields.pushLimit(fields.readRawVarint32());
            for (int field = fields.readTag(); field != 0; field = fields.readTag()) {
                if (WireFormat.getTagFieldNumber(field) == 1) {
                    ids.add(new LeaseId(fields.readInt64()));
                } else {
                    fields.skipField(field);
                }
            }
            fields.popLimit(previousLimit);
        }
        return ids;
    }

    @Override
    public LeaseInfo lease(LeaseId lease, Duration timeout) throws EtcdException {
        Deadline deadline = Deadline.after(timeout, System::nanoTime);
        try {
            return lease(lease, true, timeout);
        } catch (EtcdException e) {
            if (GrpcErrorMapper.isResponseTooLarge(e.getCause())) {
                return lease(lease, false, deadline.remaining());
            }
            throw e;
        }
    }

    private LeaseInfo lease(LeaseId lease, boolean withKeys, Duration timeout) throws EtcdException {
        LeaseTimeToLiveRequest request = LeaseTimeToLiveRequest.newBuilder()
                .setID(lease.value())
                .setKeys(withKeys)
                .build();
        String action = "ask for lease " + lease.hex();
        LeaseTimeToLiveResponse response = rpc.call(
                LeaseGrpc.getLeaseTimeToLiveMethod(),
                request,
                action,
                RequiredPermission.USER_DATA,
                timeout,
                MAX_LEASE_RESPONSE_BYTES);
        if (response.getTTL() < 0) {
            throw expired(lease);
        }
        return new LeaseInfo(
                new LeaseId(response.getID()),
                Duration.ofSeconds(response.getGrantedTTL()),
                Duration.ofSeconds(response.getTTL()),
                response.getKeysList(),
                withKeys);
    }

    @Override
    public UsersView users(Duration timeout) throws EtcdException {
        Deadline deadline = Deadline.after(timeout, System::nanoTime);
        AuthUserListRequest listRequest = AuthUserListRequest.getDefaultInstance();
        List<UserView> users = new ArrayList<>();
        for (String name : rpc.call(AuthGrpc.getUserListMethod(), listRequest, "list users", timeout)
                .getUsersList()) {
            AuthUserGetRequest getRequest =
                    AuthUserGetRequest.newBuilder().setName(name).build();
            AuthUserGetResponse user =
                    rpc.call(AuthGrpc.getUserGetMethod(), getRequest, "show user " + name, deadline.remaining());
            users.add(new UserView(name, List.copyOf(user.getRolesList())));
        }
        return new UsersView(users);
    }

    @Override
    public RolesView roles(Duration timeout) throws EtcdException {
        Deadline deadline = Deadline.after(timeout, System::nanoTime);
        AuthRoleListRequest listRequest = AuthRoleListRequest.getDefaultInstance();
        List<RoleView> roles = new ArrayList<>();
        for (String name : rpc.call(AuthGrpc.getRoleListMethod(), listRequest, "list roles", timeout)
                .getRolesList()) {
            AuthRoleGetRequest getRequest =
                    AuthRoleGetRequest.newBuilder().setRole(name).build();
            AuthRoleGetResponse role =
                    rpc.call(AuthGrpc.getRoleGetMethod(), getRequest, "show role " + name, deadline.remaining());
            roles.add(new RoleView(
                    name,
                    role.getPermList().stream().map(GrpcEtcdConnection::toView).toList()));
        }
        return new RolesView(roles);
    }

    private static PermissionView toView(Permission permission) {
        return new PermissionView(
                permission.getPermType().name().toLowerCase(Locale.ROOT),
                base64(permission.getKey()),
                base64(permission.getRangeEnd()));
    }

    private static String base64(ByteString bytes) {
        return Base64.getEncoder().encodeToString(bytes.toByteArray());
    }
}
