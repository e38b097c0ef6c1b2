package io.flaredb.it.torture.etcd;

import static com.google.protobuf.ByteString.copyFromUtf8;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrantResponse;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseKeepAliveRequest;
import io.flaredb.etcd.proto.LeaseKeepAliveResponse;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.PutResponse;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.it.torture.verdict.ThreadDiagnostics;
import io.flaredb.rpc.bytes.ByteStrings;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Sends random reads, writes and lease requests, each to a random node. Confined to one thread. */
final class EtcdClient {
    static final int KEYS = 8;

    private static final Duration TIMEOUT = Duration.ofSeconds(8);
    private static final int MAX_TTL_SECONDS = 6;
    private static final int BULK_ODDS = 20;

    private final String name;
    private final List<ManagedChannel> nodes;
    private final EtcdAudit audit;
    private final SplittableRandom random;
    private final Map<ByteString, Long> modRevisions = new HashMap<>();
    private long sequence;
    private long lease;

    EtcdClient(String name, List<ManagedChannel> nodes, EtcdAudit audit, SplittableRandom random) {
        this.name = name;
        this.nodes = nodes;
        this.audit = audit;
        this.random = random;
    }

    static KeyRange randomRange(SplittableRandom random) {
        int first = random.nextInt(KEYS);
        return new KeyRange(
                Bytes.utf8("k" + first), Bytes.utf8("k" + random.nextInt(first + 1, KEYS + 1)));
    }

    /** Returns a random node if it is connected, and otherwise null. */
    static @Nullable ManagedChannel connectedNode(
            List<ManagedChannel> nodes, SplittableRandom random) {
        ManagedChannel node = nodes.get(random.nextInt(nodes.size()));
        if (node.getState(true) != ConnectivityState.READY) {
            node.resetConnectBackoff();
            return null;
        }
        return node;
    }

    /** Rethrows a failure unless an injected fault can explain it. */
    static void requireExplained(Status status) {
        ThreadDiagnostics.recordError(status.asException());
        switch (status.getCode()) {
            case INVALID_ARGUMENT, PERMISSION_DENIED, UNAUTHENTICATED, UNIMPLEMENTED ->
                    throw status.asRuntimeException();
            default -> {}
        }
    }

    void step() throws InterruptedException {
        ManagedChannel node = connectedNode(nodes, random);
        if (node == null) {
            return;
        }
        int choice = random.nextInt(100);
        try {
            if (choice < 40) {
                read(node);
            } else if (choice < 92) {
                write(node);
            } else {
                changeLease(node);
            }
        } catch (StatusRuntimeException | StatusException e) {
            requireExplained(Status.fromThrowable(e));
        }
    }

    private void read(ManagedChannel node) {
        KeyRange keys = randomRange(random);
        var request = RangeRequest.newBuilder().setKey(ByteStrings.toProto(keys.startInclusive()));
        if (random.nextBoolean()) {
            request.setRangeEnd(ByteStrings.toProto(keys.endExclusive()));
        } else {
            keys = new KeyRange(keys.startInclusive(), keys.startInclusive().next());
        }
        long before = audit.highestRevision();
        request.setSerializable(random.nextInt(5) == 0);
        if (random.nextInt(4) == 0) {
            request.setRevision(Math.max(1, before - random.nextInt(500)));
        }
        RangeResponse response = kv(node).range(request.build());
        long revision = response.getHeader().getRevision();
        audit.onRevision(request.getSerializable() ? 0 : before, revision);
        audit.onRead(
                keys,
                request.getRevision() == 0 ? revision : request.getRevision(),
                response.getKvsList());
        response.getKvsList()
                .forEach(each -> modRevisions.put(each.getKey(), each.getModRevision()));
    }

    private void write(ManagedChannel node) {
        int number = random.nextInt(KEYS);
        ByteString key = copyFromUtf8("k" + number);
        PutRequest put =
                PutRequest.newBuilder()
                        .setKey(key)
                        .setValue(copyFromUtf8(name + '-' + ++sequence))
                        .setLease(random.nextInt(3) == 0 ? lease : 0)
                        .setPrevKv(true)
                        .build();
        if (put.getLease() != 0) { // on a key that is rarely overwritten, so that the expiry shows
            put = put.toBuilder().setKey(key.concat(copyFromUtf8("/" + name))).build();
        }
        Compare guard =
                random.nextBoolean()
                        ? Compare.newBuilder()
                                .setKey(key)
                                .setTarget(Compare.CompareTarget.MOD)
                                .setModRevision(modRevisions.getOrDefault(key, 0L))
                                .build()
                        : null;
        ByteString deleted =
                random.nextInt(5) == 0 ? copyFromUtf8("k" + (number + 1) % KEYS) : null;
        var write = new EtcdAudit.Write(put, guard, deleted);
        audit.onSend(write);
        try {
            send(node, write);
        } catch (StatusRuntimeException e) {
            if (hadNoEffect(e.getStatus())) {
                audit.onRejected(write);
            }
            throw e;
        }
    }

    private static boolean hadNoEffect(Status status) {
        return Stream.of(
                        EtcdError.LEASE_NOT_FOUND,
                        EtcdError.NO_LEADER,
                        EtcdError.NO_SPACE,
                        EtcdError.TOO_MANY_REQUESTS)
                .anyMatch(error ->
                        Objects.equals(error.status().getDescription(), status.getDescription()));
    }

    private void send(ManagedChannel node, EtcdAudit.Write write) {
        if (write.guard == null && write.deletedKey == null) {
            PutResponse response = kv(node).put(write.put);
            audit.onResponse(write, true, response.getHeader().getRevision());
            onPut(write.put.getKey(), response);
            return;
        }
        var txn =
                TxnRequest.newBuilder().addSuccess(RequestOp.newBuilder().setRequestPut(write.put));
        if (write.guard != null) {
            txn.addCompare(write.guard);
        }
        if (write.deletedKey != null) {
            txn.addSuccess(
                    RequestOp.newBuilder()
                            .setRequestDeleteRange(
                                    DeleteRangeRequest.newBuilder().setKey(write.deletedKey)));
        }
        boolean isBulk = random.nextInt(BULK_ODDS) == 0;
        if (isBulk) {
            BulkOperations.addTo(txn, random);
        }
        TxnResponse response =
                kv(node).withMaxInboundMessageSize(Integer.MAX_VALUE).txn(txn.build());
        audit.onResponse(write, response.getSucceeded(), response.getHeader().getRevision());
        if (response.getSucceeded()) {
            onPut(write.put.getKey(), response.getResponses(0).getResponsePut());
            if (isBulk) {
                BulkOperations.check(response.getResponsesList().getLast());
            }
        }
    }

    /** The previous entry is a read at the preceding revision. */
    private void onPut(ByteString key, PutResponse response) {
        long revision = response.getHeader().getRevision();
        modRevisions.put(key, revision);
        audit.onRead(
                KeySpaceLayout.rangeOf(key, ByteString.EMPTY),
                revision - 1,
                response.hasPrevKv() ? List.of(response.getPrevKv()) : List.of());
    }

    private void changeLease(ManagedChannel node) throws StatusException, InterruptedException {
        long sentNanos = System.nanoTime();
        int choice = random.nextInt(8);
        if (lease == 0 || choice == 0) { // the former lease expires
            var request =
                    LeaseGrantRequest.newBuilder().setTTL(random.nextInt(2, MAX_TTL_SECONDS + 1));
            LeaseGrantResponse granted =
                    LeaseGrpc.newBlockingStub(node)
                            .withDeadlineAfter(TIMEOUT)
                            .leaseGrant(request.build());
            lease = granted.getID();
            onRenewed(granted.getHeader(), sentNanos, granted.getTTL());
        } else if (choice == 1) {
            long ended = lease;
            lease = 0;
            audit.onRevoke(ended);
            var _ =
                    LeaseGrpc.newBlockingStub(node)
                            .withDeadlineAfter(TIMEOUT)
                            .leaseRevoke(LeaseRevokeRequest.newBuilder().setID(ended).build());
        } else {
            var call =
                    LeaseGrpc.newBlockingV2Stub(node).withDeadlineAfter(TIMEOUT).leaseKeepAlive();
            try {
                call.write(LeaseKeepAliveRequest.newBuilder().setID(lease).build());
                LeaseKeepAliveResponse renewed = Objects.requireNonNull(call.read());
                onRenewed(renewed.getHeader(), sentNanos, renewed.getTTL());
            } finally {
                call.cancel("done", null);
            }
        }
    }

    private void onRenewed(ResponseHeader header, long sentNanos, long ttlSeconds) {
        if (ttlSeconds == 0) {
            lease = 0;
        } else {
            audit.onRenewal(
                    lease, header.getRevision(), sentNanos + TimeUnit.SECONDS.toNanos(ttlSeconds));
        }
    }

    private static KVGrpc.KVBlockingStub kv(ManagedChannel node) {
        return KVGrpc.newBlockingStub(node).withDeadlineAfter(TIMEOUT);
    }
}
