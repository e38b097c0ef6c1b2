package io.flaredb.it.released;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.it.process.FlareProcess;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Fills an etcd key space with keys whose deletion takes several log entries, and deletes them
 * again: once with their lease, and once as a range. Checks that each deletion is atomic and has
 * one revision. The nodes take turns, so the requests of each release reach the log.
 */
final class SteppedEtcdWrites {
    /** Deleting the keys costs five times their size, which exceeds the limit of one step. */
    private static final int BATCHES = 2;

    private static final int BATCH_KEYS = 64;
    private static final long KEYS = BATCHES * BATCH_KEYS;
    private static final String PADDING = "x".repeat(16_000);
    private static final ByteString START = copyFromUtf8("k");
    private static final ByteString END = copyFromUtf8("l");

    /** Its version counts the batches, which makes their retries harmless. */
    private static final ByteString COUNTER = copyFromUtf8("batches");

    private static final Duration TIMEOUT = Duration.ofSeconds(20);
    private static final Duration LEASE_TTL = Duration.ofHours(1);

    private final List<ManagedChannel> nodes;

    // Used by one thread at a time.
    private int requests;
    private long batches;
    private long revision = 1;

    /**
     * @param nodes a channel to each port of an empty key space, which nothing else may change
     */
    SteppedEtcdWrites(List<ManagedChannel> nodes) {
        this.nodes = nodes;
    }

    /** Runs both kinds of deletion beside an action, and waits for all three. */
    void runDuring(Runnable action) {
        var deletions =
                CompletableFuture.runAsync(
                        () -> {
                            revokeLease();
                            deleteRange();
                        },
                        Thread::startVirtualThread);
        action.run();
        deletions.join();
    }

    private void revokeLease() {
        var grant = LeaseGrantRequest.newBuilder().setTTL(LEASE_TTL.toSeconds()).build();
        long lease = retry(node -> leases(node).leaseGrant(grant)).getID();
        fill(lease);
        var revoke = LeaseRevokeRequest.newBuilder().setID(lease).build();
        delete(node -> leases(node).leaseRevoke(revoke));
    }

    private void deleteRange() {
        fill(0);
        var txn = afterLastBatch();
        txn.addSuccessBuilder().getRequestDeleteRangeBuilder().setKey(START).setRangeEnd(END);
        delete(node -> kv(node).txn(txn.build()));
    }

    private void fill(long lease) {
        for (int batch = 0; batch < BATCHES; batch++) {
            var txn = afterLastBatch();
            txn.addSuccessBuilder().getRequestPutBuilder().setKey(COUNTER);
            for (int i = 0; i < BATCH_KEYS; i++) {
                txn.addSuccessBuilder()
                        .getRequestPutBuilder()
                        .setKey(START.concat(copyFromUtf8(batch + "/" + i + PADDING)))
                        .setLease(lease);
            }
            long written = retry(node -> kv(node).txn(txn.build())).getHeader().getRevision();
            batches++;
            assertThat(written).as("the revision of a batch").isEqualTo(++revision);
        }
    }

    private TxnRequest.Builder afterLastBatch() {
        return TxnRequest.newBuilder()
                .addCompare(
                        Compare.newBuilder()
                                .setKey(COUNTER)
                                .setTarget(Compare.CompareTarget.VERSION)
                                .setVersion(batches));
    }

    private void delete(Consumer<ManagedChannel> deletion) {
        assertThat(count().getCount()).as("the keys before a deletion").isEqualTo(KEYS);
        await("a deletion")
                .atMost(FlareProcess.DEADLINE)
                .pollInSameThread()
                .until(() -> {
                    boolean isAcknowledged = attempt(deletion);
                    RangeResponse left = count();
                    boolean isDeleted = isAcknowledged || left.getCount() != KEYS;
                    assertThat(left.getCount()).as("the keys").isEqualTo(isDeleted ? 0 : KEYS);
                    assertThat(left.getHeader().getRevision())
                            .as("the revision with %d keys", left.getCount())
                            .isEqualTo(isDeleted ? revision + 1 : revision);
                    return isDeleted;
                });
        revision++;
        var compaction = CompactionRequest.newBuilder().setRevision(revision).build();
        var _ = attempt(node -> kv(node).compact(compaction));
    }

    private RangeResponse count() {
        var all = RangeRequest.newBuilder().setKey(START).setRangeEnd(END).setCountOnly(true);
        return retry(node -> kv(node).range(all.build()));
    }

    /** Returns whether the request has been acknowledged. */
    private boolean attempt(Consumer<ManagedChannel> request) {
        try {
            request.accept(nextNode());
            return true;
        } catch (StatusRuntimeException _) {
            return false;
        }
    }

    private <T> T retry(Function<ManagedChannel, T> request) {
        return await("an etcd response")
                .atMost(FlareProcess.DEADLINE)
                .pollDelay(Duration.ZERO)
                .pollInSameThread()
                .ignoreException(StatusRuntimeException.class)
                .until(() -> request.apply(nextNode()), _ -> true);
    }

    private ManagedChannel nextNode() {
        ManagedChannel node = nodes.get(requests++ % nodes.size());
        node.resetConnectBackoff();
        return node;
    }

    private static KVGrpc.KVBlockingStub kv(ManagedChannel node) {
        return KVGrpc.newBlockingStub(node).withDeadlineAfter(TIMEOUT);
    }

    private static LeaseGrpc.LeaseBlockingStub leases(ManagedChannel node) {
        return LeaseGrpc.newBlockingStub(node).withDeadlineAfter(TIMEOUT);
    }
}
