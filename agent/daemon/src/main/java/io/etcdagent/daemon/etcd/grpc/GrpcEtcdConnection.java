package io.etcdagent.daemon.etcd.grpc;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Empty;
import com.google.protobuf.UnknownFieldSet;
import com.google.protobuf.WireFormat;
import io.etcd.jetcd.api.AlarmRequest;
import io.etcd.jetcd.api.AlarmRequest.AlarmAction;
import io.etcd.jetcd.api.ClusterGrpc;
import io.etcd.jetcd.api.CompactionRequest;
import io.etcd.jetcd.api.Compare;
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
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.StatusRequest;
import io.etcd.jetcd.api.TxnRequest;
import io.etcd.jetcd.api.TxnResponse;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.client.RawMarshaller;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.grpc.Credentials.RequiredPermission;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.datadir.ProtoMessage;
import io.grpc.Context;
import io.grpc.Context.CancellableContext;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.protobuf.ProtoUtils;
import io.grpc.stub.ClientCalls;
import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The gRPC implementation of {@link EtcdConnection}, based on jetcd's generated stubs. */
final class GrpcEtcdConnection implements EtcdConnection {

    /** Limits lease responses to fit the agent's small heap. */
    private static final int MAX_LEASE_RESPONSE_BYTES = 2 << 20;

    /**
     * Limits the size of the member list, which contains client-supplied URLs and is read from all members in parallel.
     */
    private static final int MAX_MEMBER_LIST_BYTES = 128 << 10;

    private static final int MAX_CREATE_RESPONSE_BYTES = 128 << 10;

    /** The key that {@code etcdctl endpoint health} reads. It does not have to exist. */
    private static final String HEALTH_KEY = "health";

    /** {@code LeaseLeases}, added in etcd 3.3 but missing from jetcd's rpc.proto. The request is empty. */
    private static final MethodDescriptor<Empty, List<LeaseId>> LEASES_METHOD =
            MethodDescriptor.<Empty, List<LeaseId>>newBuilder()
                    .setType(MethodDescriptor.MethodType.UNARY)
                    .setFullMethodName(MethodDescriptor.generateFullMethodName(LeaseGrpc.SERVICE_NAME, "LeaseLeases"))
                    .setRequestMarshaller(ProtoUtils.marshaller(Empty.getDefaultInstance()))
                    .setResponseMarshaller(new RawMarshaller<>(GrpcEtcdConnection::parseLeaseIds))
                    .build();

    private static final MethodDescriptor<RangeRequest, KeyPage> PAGE_METHOD =
            RawMarshaller.method(KVGrpc.getRangeMethod(), KeyPage::parse);

    private final URI endpoint;
    private final EtcdChannel channel;
    private final RpcInvoker rpc;
    private final String keyPrefix;

    private volatile @Nullable CachedCluster cachedCluster;

    /**
     * The cluster ID from a status response, and the channel that was current before the call. If that channel is still
     * current, the response arrived on it.
     */
    private record CachedCluster(ManagedChannel channel, ClusterId cluster) {}

    GrpcEtcdConnection(
            URI endpoint,
            EtcdChannel channel,
            Credentials credentials,
            BooleanSupplier canSendPassword,
            Set<EtcdChannel> loginChannels) {
        this.endpoint = endpoint;
        this.channel = channel;
        this.rpc = new RpcInvoker(endpoint, channel, credentials, canSendPassword, loginChannels);
        this.keyPrefix = credentials.prefix();
    }

    @Override
    public URI endpoint() {
        return endpoint;
    }

    EtcdChannel channel() {
        return channel;
    }

    RpcInvoker rpc() {
        return rpc;
    }

    @Override
    public MemberList members(Duration timeout) throws EtcdException {
        MemberListRequest request = MemberListRequest.getDefaultInstance();
        MemberListResponse response = rpc.call(
                ClusterGrpc.getMemberListMethod(),
                request,
                "member list request",
                RequiredPermission.ROOT,
                timeout,
                MAX_MEMBER_LIST_BYTES);
        return MemberList.of(response.getHeader(), response.getMembersList());
    }

    @Override
    public MemberStatus status(Duration timeout) throws EtcdException {
        Optional<ManagedChannel> channelBeforeCall = channel.current();
        MemberStatus status = MemberStatus.of(rpc.call(
                MaintenanceGrpc.getStatusMethod(), StatusRequest.getDefaultInstance(), "status request", timeout));
        cachedCluster = channelBeforeCall
                .map(rpcChannel -> new CachedCluster(rpcChannel, status.clusterId()))
                .orElse(null);
        return status;
    }

    /** Requests the status, with padding in a field that etcd does not know and therefore ignores. */
    void ping(int padding, Duration timeout) throws EtcdException {
        StatusRequest request = StatusRequest.newBuilder()
                .setUnknownFields(UnknownFieldSet.newBuilder()
                        .addField(
                                1000,
                                UnknownFieldSet.Field.newBuilder()
                                        .addLengthDelimited(ByteString.copyFrom(new byte[padding]))
                                        .build())
                        .build())
                .build();
        rpc.call(MaintenanceGrpc.getStatusMethod(), request, "status request", timeout);
    }

    @Override
    public Optional<ClusterId> cachedClusterId() {
        CachedCluster cached = cachedCluster;
        if (cached == null || !cached.channel().equals(channel.current().orElse(null))) {
            return Optional.empty();
        }
        return Optional.of(cached.cluster());
    }

    @Override
    public List<Alarm> alarms(Duration timeout) throws EtcdException {
        AlarmRequest request =
                AlarmRequest.newBuilder().setAction(AlarmAction.GET).build();
        return Alarm.limit(
                rpc
                        .call(MaintenanceGrpc.getAlarmMethod(), request, "alarm list request", timeout)
                        .getAlarmsList()
                        .stream()
                        .map(Alarm::of)
                        .toList());
    }

    @Override
    public void disarm(Alarm alarm, Duration timeout) throws EtcdException {
        AlarmRequest request = AlarmRequest.newBuilder()
                .setAction(AlarmAction.DEACTIVATE)
                .setMemberID(alarm.member().value())
                .setAlarmValue(alarm.number())
                .build();
        String action =
                "disarming alarm " + alarm.kind() + " of " + alarm.member().hex();
        rpc.call(MaintenanceGrpc.getAlarmMethod(), request, action, timeout);
    }

    @Override
    public Member addMember(List<URI> peerUrls, boolean learner, Duration timeout) throws EtcdException {
        List<String> urls = peerUrls.stream().map(URI::toString).toList();
        MemberAddRequest request = MemberAddRequest.newBuilder()
                .addAllPeerURLs(urls)
                .setIsLearner(learner)
                .build();
        String action = "adding a member at " + String.join(",", urls);
        return Member.of(rpc.call(ClusterGrpc.getMemberAddMethod(), request, action, timeout)
                .getMember());
    }

    @Override
    public MemberList removeMember(MemberId member, Duration timeout) throws EtcdException {
        MemberRemoveRequest request =
                MemberRemoveRequest.newBuilder().setID(member.value()).build();
        MemberRemoveResponse response =
                rpc.call(ClusterGrpc.getMemberRemoveMethod(), request, "removing member " + member.hex(), timeout);
        return MemberList.of(response.getHeader(), response.getMembersList());
    }

    @Override
    public MemberList promoteMember(MemberId learner, Duration timeout) throws EtcdException {
        MemberPromoteRequest request =
                MemberPromoteRequest.newBuilder().setID(learner.value()).build();
        MemberPromoteResponse response =
                rpc.call(ClusterGrpc.getMemberPromoteMethod(), request, "promoting learner " + learner.hex(), timeout);
        return MemberList.of(response.getHeader(), response.getMembersList());
    }

    @Override
    public void moveLeader(MemberId transferee, Duration timeout) throws EtcdException {
        MoveLeaderRequest request =
                MoveLeaderRequest.newBuilder().setTargetID(transferee.value()).build();
        rpc.call(MaintenanceGrpc.getMoveLeaderMethod(), request, "leadership transfer to " + transferee.hex(), timeout);
    }

    @Override
    public void defragment(Duration timeout) throws EtcdException {
        DefragmentRequest request = DefragmentRequest.getDefaultInstance();
        rpc.call(MaintenanceGrpc.getDefragmentMethod(), request, "defragmentation", timeout);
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
            rpc.call(KVGrpc.getRangeMethod(), singleKeyRequest(HEALTH_KEY), "linearizable read", timeout);
        } catch (EtcdException e) {
            // etcd checks permissions only after a quorum has confirmed the read.
            if (e.kind() != Kind.PERMISSION_DENIED) {
                throw e;
            }
        }
    }

    @Override
    public long revision(Duration timeout) throws EtcdException {
        // Read a key that the agent's role has access to.
        return rpc.call(KVGrpc.getRangeMethod(), singleKeyRequest(keyPrefix + "/"), "revision request", timeout)
                .getHeader()
                .getRevision();
    }

    @Override
    public KvHash hashKv(long revision, Duration timeout) throws EtcdException {
        HashKVRequest request = HashKVRequest.newBuilder().setRevision(revision).build();
        return KvHash.of(
                revision,
                rpc.call(MaintenanceGrpc.getHashKVMethod(), request, "hash request for revision " + revision, timeout));
    }

    @Override
    public void compact(long revision, Duration timeout) throws EtcdException {
        CompactionRequest request = CompactionRequest.newBuilder()
                .setRevision(revision)
                .setPhysical(true)
                .build();
        rpc.call(KVGrpc.getCompactMethod(), request, "compaction to revision " + revision, timeout);
    }

    @Override
    public Optional<KeyValue> get(String key, Duration timeout) throws EtcdException {
        return new BoundedRange(rpc, key, timeout).get();
    }

    @Override
    public List<KeyValue> list(String prefix, Duration timeout) throws EtcdException {
        return new BoundedRange(rpc, prefix, timeout).list();
    }

    private static RangeRequest singleKeyRequest(String key) {
        return RangeRequest.newBuilder().setKey(ByteString.copyFromUtf8(key)).build();
    }

    @Override
    public Transaction.Outcome commit(Transaction transaction, Duration timeout) throws EtcdException {
        TxnResponse response = rpc.call(KVGrpc.getTxnMethod(), transaction.toRequest(), "transaction", timeout);
        return new Transaction.Outcome(
                response.getSucceeded(), response.getHeader().getRevision());
    }

    @Override
    public int createAbsent(List<NewKey> keys, Duration timeout) throws EtcdException {
        TxnRequest.Builder all = TxnRequest.newBuilder();
        // Each key has a transaction of its own within it, so that one that exists does not hold up the others.
        for (NewKey key : keys) {
            TxnRequest.Builder one = all.addSuccessBuilder().getRequestTxnBuilder();
            one.addCompareBuilder()
                    .setKey(key.name())
                    .setTarget(Compare.CompareTarget.CREATE)
                    .setResult(Compare.CompareResult.EQUAL)
                    .setCreateRevision(0);
            one.addSuccessBuilder().getRequestPutBuilder().setKey(key.name()).setValue(key.value());
        }
        TxnResponse response = rpc.call(
                KVGrpc.getTxnMethod(),
                all.build(),
                "transaction",
                RequiredPermission.ROOT,
                timeout,
                MAX_CREATE_RESPONSE_BYTES);
        return (int) response.getResponsesList().stream()
                .filter(one -> one.getResponseTxn().getSucceeded())
                .count();
    }

    @Override
    public Optional<KeyPage> readPage(PageRequest page, int maxBytes, Duration timeout, Consumer<Runnable> canceller)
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
        canceller.accept(() -> context.cancel(new CancellationException("canceled by the caller")));
        Context previousContext = context.attach();
        try {
            return Optional.of(
                    rpc.call(PAGE_METHOD, request, "range request", RequiredPermission.USER_DATA, timeout, maxBytes));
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
    public Watch watch(String prefix, WatchListener listener) {
        return EtcdWatch.listen(rpc, prefix, listener);
    }

    @Override
    public LeaseId grantLease(Duration timeToLive, Duration timeout) throws EtcdException {
        LeaseGrantRequest request = LeaseGrantRequest.newBuilder()
                .setTTL(Math.max(1, timeToLive.plusSeconds(1).minusNanos(1).toSeconds()))
                .build();
        return new LeaseId(rpc.call(LeaseGrpc.getLeaseGrantMethod(), request, "lease grant", timeout)
                .getID());
    }

    @Override
    public Duration keepAlive(LeaseId lease, Duration timeout) throws EtcdException {
        LeaseKeepAliveRequest request =
                LeaseKeepAliveRequest.newBuilder().setID(lease.value()).build();
        String action = "renewal of lease " + lease.hex();
        return rpc.invoke(action, RequiredPermission.AGENT_KEYS, timeout, (rpcChannel, options) -> {
            // LeaseKeepAlive is a bidirectional stream, but etcd closes it after the client half-closes, so one request
            // yields exactly one response.
            Iterator<LeaseKeepAliveResponse> responses = ClientCalls.blockingServerStreamingCall(
                    rpcChannel, LeaseGrpc.getLeaseKeepAliveMethod(), options, request);
            if (!responses.hasNext()) {
                throw rpc.errors().exception(Kind.UNREACHABLE, action + " ended without a response", null);
            }
            long seconds = responses.next().getTTL();
            responses.forEachRemaining(ignored -> {});
            if (seconds <= 0) {
                throw leaseExpiredException(lease);
            }
            return Duration.ofSeconds(seconds);
        });
    }

    private EtcdException leaseExpiredException(LeaseId lease) {
        return rpc.errors().exception(Kind.NOT_FOUND, "lease " + lease.hex() + " has expired", null);
    }

    @Override
    public void revokeLease(LeaseId lease, Duration timeout) throws EtcdException {
        LeaseRevokeRequest request =
                LeaseRevokeRequest.newBuilder().setID(lease.value()).build();
        try {
            rpc.call(LeaseGrpc.getLeaseRevokeMethod(), request, "revocation of lease " + lease.hex(), timeout);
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
                "lease list request",
                RequiredPermission.USER_DATA,
                timeout,
                MAX_LEASE_RESPONSE_BYTES);
    }

    /** Parses a {@code LeaseLeasesResponse}. Field 2 is a repeated lease status, whose field 1 is the ID. */
    private static List<LeaseId> parseLeaseIds(byte[] response) throws IOException {
        List<LeaseId> ids = new ArrayList<>();
        CodedInputStream fields = CodedInputStream.newInstance(response);
        for (int tag = fields.readTag(); tag != 0; tag = fields.readTag()) {
            if (WireFormat.getTagFieldNumber(tag) == 2) {
                ids.add(new LeaseId(new ProtoMessage(fields.readBytes()).varint(1)));
            } else {
                fields.skipField(tag);
            }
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
        String action = "TTL request for lease " + lease.hex();
        LeaseTimeToLiveResponse response = rpc.call(
                LeaseGrpc.getLeaseTimeToLiveMethod(),
                request,
                action,
                RequiredPermission.USER_DATA,
                timeout,
                MAX_LEASE_RESPONSE_BYTES);
        if (response.getTTL() < 0) {
            throw leaseExpiredException(lease);
        }
        return new LeaseInfo(
                new LeaseId(response.getID()),
                Duration.ofSeconds(response.getGrantedTTL()),
                Duration.ofSeconds(response.getTTL()),
                response.getKeysList(),
                withKeys);
    }
}
