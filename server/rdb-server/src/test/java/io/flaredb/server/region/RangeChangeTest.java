package io.flaredb.server.region;

import static io.flaredb.server.DirectCalls.EMBEDDED;
import static io.flaredb.server.DirectCalls.contextOf;
import static io.flaredb.server.DirectCalls.execute;
import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.CasIncrementResponse;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RawScanResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRecovery;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.request.RequestContext;
import io.flaredb.storage.meta.RegionBounds;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Changes the range of a running region through its log, with requests in flight. */
@Timeout(120)
class RangeChangeTest {
    private static final ByteString KEPT = ByteString.copyFromUtf8("k");
    private static final ByteString MOVED = ByteString.copyFromUtf8("x");

    /** Holds a validated request before its proposal or its read. */
    private static final class Held implements RequestContext {
        final CompletableFuture<Void> released = new CompletableFuture<>();
        private final Executor executor = task -> released.thenRun(task);

        @Override
        public CallerIdentity caller() {
            return CallerIdentity.EMBEDDED;
        }

        @Override
        public Executor writeExecutor() {
            return executor;
        }

        @Override
        public Executor memoryReadExecutor() {
            return executor;
        }

        @Override
        public boolean isCancelled() {
            released.join(); // on the read thread
            return false;
        }
    }

    private final Held held = new Held();
    private final RequestId id =
            RequestId.newBuilder()
                    .setClientId(1)
                    .setSessionStartMs(System.currentTimeMillis())
                    .setSequence(1)
                    .setLowestInFlight(1)
                    .build();
    private TestStores stores;
    private StoreNode node;
    private RegionPeer region;

    @BeforeEach
    void start(@TempDir Path dir) {
        stores = new TestStores(dir, 1);
        node = stores.start(1);
        region = stores.leader();
    }

    @AfterEach
    void stop() {
        held.released.complete(null);
        stores.close();
    }

    private void split() {
        resultOf(node.rangeChanges().split(region, Bytes.utf8("m"), false));
        held.released.complete(null);
    }

    private RegionBounds shrink() {
        RegionBounds next = RaftGroups.changeRange(region, "", "m");
        held.released.complete(null);
        return next;
    }

    private CompletableFuture<CasIncrementResponse> increment(
            ByteString key, RequestContext context) {
        var request =
                CasIncrementRequest.newBuilder()
                        .setContext(contextOf(region))
                        .setRequestId(id)
                        .setKey(key)
                        .setDelta(1);
        return execute(node, KvMethod.CAS_INCREMENT, request.build(), context);
    }

    private CompletableFuture<RawScanResponse> scan(RegionContext target) {
        return execute(
                node,
                KvMethod.RAW_SCAN,
                RawScanRequest.newBuilder().setContext(target).setLimit(9).build(),
                held);
    }

    private RegionContext stale() {
        return contextOf(region).toBuilder().setStaleRead(true).build();
    }

    private void put(String key) {
        region.propose(new RaftCommand.Write(new Command.RawPut(Bytes.utf8(key), Bytes.EMPTY)))
                .join();
    }

    private void assertRedirects(RegionError error) {
        assertThat(error.getEpochNotMatch().getCurrentRegionsList()).contains(region.descriptor());
    }

    @Test
    void descriptorNeverLagsBehindTheRange() {
        whileRangeChanges(() -> {
            long version = region.epochVersion();
            assertThat(region.descriptor().getEpoch().getVersion()).isGreaterThanOrEqualTo(version);
        });
    }

    @Test
    void localRouteAlwaysContainsItsKey() {
        Bytes key = Bytes.wrap(MOVED.toByteArray());
        var local = node.localRegions();
        whileRangeChanges(() -> {
            Region route = local.findLed(key);
            assertThat(route == null || RegionDescriptors.rangeOf(route).contains(key)).isTrue();
        });
    }

    /** Repeats a check while another thread moves the region's end key back and forth. */
    private void whileRangeChanges(Runnable check) {
        var changes =
                CompletableFuture.runAsync(
                        () -> {
                            for (int i = 0; i < 200; i++) {
                                RaftGroups.changeRange(region, "", i % 2 == 0 ? "m" : "");
                            }
                        },
                        Thread::startVirtualThread);
        while (!changes.isDone()) {
            check.run();
        }
        changes.join();
    }

    @Test
    void writeBehindTheChangeIsRejectedAndItsRetryAppliesOnce() {
        var write = increment(KEPT, held);
        shrink();

        assertRedirects(write.join().getRegionError());
        assertThat(node.engine().getVersioned(Bytes.utf8("k"))).isNull();
        assertThat(increment(KEPT, EMBEDDED).join().getIncremented().getValue()).isEqualTo(1);
        RaftGroups.changeRange(region, "", "l");
        assertThat(increment(KEPT, EMBEDDED).join().getIncremented().getValue()).isEqualTo(1);
    }

    @Test
    void resolutionBehindTheChangeFencesNothing() {
        var request =
                ResolveWriteRequest.newBuilder()
                        .setContext(contextOf(region))
                        .setRequestId(id)
                        .setKey(MOVED);
        var resolution = execute(node, KvMethod.RESOLVE_WRITE, request.build(), held);
        shrink();

        assertRedirects(resolution.join().getRegionError());
        RaftGroups.changeRange(region, "", "");
        assertThat(increment(MOVED, EMBEDDED).join().getIncremented().getValue()).isEqualTo(1);
    }

    @Test
    void writeDoesNotAttachToAnUncheckedLeaseThatMoved() {
        var request = CasPutRequest.newBuilder().setContext(contextOf(region)).setKey(KEPT);
        request.getExpiryBuilder().setLeaseId(ByteString.copyFromUtf8("x".repeat(16)));
        var write = execute(node, KvMethod.CAS_PUT, request.build(), held);
        split();

        assertRedirects(write.join().getRegionError());
        assertThat(node.engine().getVersioned(Bytes.utf8("k"))).isNull();
    }

    @Test
    void readFromMemoryAcrossTheChangeIsRejected() {
        put("k");
        var read = DirectCalls.get(node, region, held);
        split();
        assertRedirects(read.join().getRegionError());
    }

    @Test
    void scanAcrossTheChangeIsRejected() {
        var read = scan(contextOf(region));
        split();
        assertRedirects(read.join().getRegionError());
    }

    @Test
    void staleScanWithTheOldRangeIsRejected() {
        RegionContext old = stale();
        var read = scan(old);
        split();

        assertRedirects(read.join().getRegionError());
        assertRedirects(scan(old).join().getRegionError());
        assertThat(scan(stale()).join().hasRegionError()).isFalse();
    }

    @Test
    void tenureEndsWithTheRangeAndWithTheReplica() {
        AtomicInteger ended = new AtomicInteger();
        LeaderTenure first = region.requireTenure();
        first.whenEnded(ended::incrementAndGet);
        shrink();
        await().untilAtomic(ended, value -> assertThat(value).isEqualTo(1));
        assertThatThrownBy(first.propose(new RaftCommand.Tick())::join)
                .hasCauseInstanceOf(RegionException.class);

        region.requireTenure().whenEnded(ended::incrementAndGet);
        stores.stop(1);
        await().untilAtomic(ended, value -> assertThat(value).isEqualTo(2));
    }

    @Test
    void restartKeepsTheRangeAndReportsItForARebuild() {
        RegionBounds next = shrink();
        RaftGroups.compactLog(region);
        stores.stop(1);
        node = stores.start(1);

        assertThat(RegionDescriptors.boundsOf(stores.leader().descriptor())).isEqualTo(next);
        assertThat(node.storedRegions()).containsExactly(stores.leader().descriptor());
    }

    @Test
    void newReplicaDoesNotReplayEntriesOfAnOlderRange() {
        DirectCalls.put(node, region).join();
        put("x");
        RegionBounds next = shrink();
        StoreNode second = stores.start(2);
        resultOf(node.confChanges().addPeer(region, 2));
        second.regions().iterator().next().group().catchUp().join();

        assertThat(second.engine().applyState(region.id()).bounds()).isEqualTo(next);
        assertThat(second.engine().get(Bytes.utf8("k"))).isNotNull();
        assertThat(second.engine().get(Bytes.utf8("x"))).isNull();
        // The change of peers was synced. It must not have synced the range ahead of the data.
        byte[] stored = Objects.requireNonNull(node.engine().regions().get(region.id()));
        assertThat(RegionDescriptors.rangeOf(RegionDescriptors.parse(region.id(), stored)))
                .isEqualTo(KeyRange.ALL);
    }

    @Test
    void replicaThatMissedTheChangeGetsTheRangeWithItsSnapshot() {
        put("x");
        for (long store : List.of(2L, 3L)) {
            stores.start(store);
            resultOf(node.confChanges().addPeer(region, store));
        }
        await().atMost(TestStores.DEADLINE)
                .until(() -> stores.node(3).engine().get(Bytes.utf8("x")) != null);
        stores.stop(3);
        RegionBounds next = shrink();
        long index = node.engine().appliedIndex(region.id());
        while (node.engine().raftLogs().log(region.id()).firstIndex() <= index) {
            put("k");
            RaftGroups.compactLog(region);
        }

        StoreNode third = stores.start(3);
        RegionPeer lagging = third.regions().iterator().next();
        await().atMost(TestStores.DEADLINE)
                .until(() -> RegionDescriptors.boundsOf(lagging.descriptor()).equals(next));
        assertThat(third.engine().get(Bytes.utf8("k"))).isNotNull();
        assertThat(third.engine().get(Bytes.utf8("x"))).isNull();
    }

    @Test
    void unsafeRecoveryReplaysTheOldRangeAndThenTakesThePlannedOne() {
        DirectCalls.put(node, region).join();
        RegionBounds next = new RegionBounds(2, new KeyRange(Bytes.EMPTY, Bytes.utf8("m")));
        Region.Builder planned =
                RegionDescriptors.withBounds(region.descriptor(), next).toBuilder();
        planned.getEpochBuilder().setConfVersion(100);
        planned.getPeersBuilder(0).setId(50);
        var recovery =
                RegionRecovery.newBuilder()
                        .setRegion(planned)
                        .setSource(region.self())
                        .setTerm(100)
                        .setVersionBase(100);

        node.recoverer().start(List.of(recovery.build()));

        await().atMost(TestStores.DEADLINE)
                .until(() -> stores.leader().descriptor().equals(planned.build()));
        assertThat(node.engine().get(Bytes.utf8("k"))).isNotNull();
    }
}
