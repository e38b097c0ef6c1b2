package io.flaredb.server.lease;

import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CasPutResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseKeysResponse;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseReleaseResponse;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.lang.ref.WeakReference;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests a real store whose keys are attached to the leases of a scripted remote region. */
@Timeout(60)
class LeaseMonitorTest {
    private static final Bytes FIRST_KEY = Bytes.utf8("a");
    private static final Bytes KEY = Bytes.utf8("key");
    private static final Bytes LEASE = Bytes.utf8("0000000000000001");
    private static final Bytes OTHER_LEASE = Bytes.utf8("0000000000000002");

    /** The region of the leases. It reads a lease immediately, but its response can be delayed. */
    private final class LeaseRegion extends FakeClusterClient {
        final Set<Bytes> ended = ConcurrentHashMap.newKeySet();

        volatile CompletableFuture<Void> delivery = CompletableFuture.completedFuture(null);

        LeaseRegion() {
            super(() -> node);
        }

        @Override
        protected CompletableFuture<LeaseStatus> readLease(Bytes id) {
            var status =
                    LeaseStatus.newBuilder()
                            .setTtlMs(ended.contains(id) ? 0 : 60_000)
                            .setRemainingMs(60_000);
            return delivery.thenApply(_ -> status.build());
        }
    }

    @TempDir Path dataDir;
    private final FakePdClient pd = FakePdClient.ofKeysFrom(toProto(FIRST_KEY));
    private final LeaseRegion leases = new LeaseRegion();
    private StoreNode node;
    private RegionPeer region;

    @BeforeEach
    void start() {
        node =
                StoreNode.open(
                        dataDir,
                        StoreOptions.defaults()
                                .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20)),
                        _ -> {});
        node.join(pd, leases, "127.0.0.1:1");
        node.start();
        assertThat(node.awaitLeaders(Duration.ofSeconds(30))).isTrue();
        region = node.regions().iterator().next();
    }

    @AfterEach
    void stop() {
        node.close();
    }

    private CompletableFuture<CasPutResponse> attach(Bytes key, Bytes lease, RequestId id) {
        var request =
                CasPutRequest.newBuilder()
                        .setContext(DirectCalls.contextOf(region))
                        .setRequestId(id)
                        .setKey(toProto(key));
        request.getExpiryBuilder().setLeaseId(toProto(lease));
        return DirectCalls.execute(node, KvMethod.CAS_PUT, request.build(), DirectCalls.EMBEDDED);
    }

    private CompletableFuture<CasPutResponse> attach(Bytes key, Bytes lease) {
        return attach(key, lease, RequestId.getDefaultInstance());
    }

    private CompletableFuture<LeaseReleaseResponse> startRelease(Bytes lease) {
        return DirectCalls.execute(
                node,
                KvMethod.LEASE_RELEASE,
                LeaseReleaseRequest.newBuilder()
                        .setContext(DirectCalls.contextOf(region))
                        .setLeaseId(toProto(lease))
                        .build(),
                DirectCalls.EMBEDDED);
    }

    private void release(Bytes lease) {
        await().pollDelay(Duration.ZERO)
                .until(() ->
                        startRelease(lease)
                                .join()
                                .equals(LeaseReleaseResponse.getDefaultInstance()));
    }

    /** Attaches keys without a check, like a write that was delayed after its check. */
    private List<Bytes> attachUnchecked(String prefix, int count, Bytes lease) {
        List<Bytes> keys =
                IntStream.range(0, count)
                        .mapToObj(i -> Bytes.utf8(prefix + (100_000 + i)))
                        .toList();
        region.propose(
                        new RaftCommand.Write(
                                new Command.CasBatch(
                                        keys.stream()
                                                .<CasStep>map(key ->
                                                        new CasStep.Put(
                                                                key,
                                                                key,
                                                                new ExpiryChange.Attach(lease)))
                                                .toList())))
                .join();
        return keys;
    }

    private long keyCount() {
        return node.engine().countVersioned(KeyRange.ALL, 100_000).count();
    }

    private void awaitKeyCount(long expected) {
        await().atMost(Duration.ofSeconds(30)).until(() -> keyCount() == expected);
    }

    /** Scenario 12: the lease is revoked between the check and the proposal. */
    @Test
    void releaseWaitsForAWriteThatHasPassedItsCheck() {
        CompletableFuture<Void> delayed = new CompletableFuture<>();
        leases.delivery = delayed;
        var write = attach(KEY, LEASE);
        leases.delivery = CompletableFuture.completedFuture(null);
        leases.ended.add(LEASE);

        var released = startRelease(LEASE);
        release(OTHER_LEASE);
        assertThat(released).isNotDone();
        delayed.complete(null);
        assertThat(released.join()).isEqualTo(LeaseReleaseResponse.getDefaultInstance());

        assertThat(write.join().getVersion()).isPositive();
        assertThat(keyCount()).isZero();
    }

    /** The transaction has seen the key, so it must not commit after the revocation returns. */
    @Test
    void releaseIsUnfinishedWhileATransactionKeepsAKeyAlive() {
        var check =
                new Command.CasBatch(
                        List.of(new CasStep.Check(KEY, attach(KEY, LEASE).join().getVersion())));
        UUID id = UUID.randomUUID();
        // The anchor is in an unreachable region, so recovery cannot end the transaction.
        region.propose(
                        new RaftCommand.Write(
                                new Command.Prepare(id, Bytes.EMPTY, check, List.of(), false)))
                .join();
        leases.ended.add(LEASE);

        assertThat(startRelease(LEASE).join())
                .isNotEqualTo(LeaseReleaseResponse.getDefaultInstance());

        region.propose(new RaftCommand.Write(new Command.Finish(id, true))).join();
        release(LEASE);
        assertThat(keyCount()).isZero();
    }

    @Test
    void transactionThatDelaysAKeyOfOneLeaseDoesNotFailTheDeletionOfAnother() {
        var check =
                new Command.CasBatch(
                        List.of(new CasStep.Check(KEY, attach(KEY, LEASE).join().getVersion())));
        attach(FIRST_KEY, OTHER_LEASE).join();
        region.propose(
                        new RaftCommand.Write(
                                new Command.Prepare(
                                        UUID.randomUUID(), Bytes.EMPTY, check, List.of(), false)))
                .join();

        List<KeyRange> ranges = List.of(region.range());
        var deletions =
                leases.deleteLeaseKeys(
                                Map.of(LEASE, ranges, OTHER_LEASE, ranges),
                                () -> {},
                                Deadline.after(Duration.ofMinutes(1)))
                        .join();

        assertThat(deletions.get(OTHER_LEASE)).succeedsWithin(Duration.ofMinutes(1));
        assertThat(deletions.get(LEASE)).failsWithin(Duration.ofMinutes(1));
        assertThat(keyCount()).isOne();
    }

    @Test
    void waitingReleasesAreLimitedAndLeaveMemoryForWrites() {
        CompletableFuture<Void> delayed = new CompletableFuture<>();
        leases.delivery = delayed;
        var write = attach(KEY, LEASE);
        leases.delivery = CompletableFuture.completedFuture(null);

        // These requests exhaust the largest budget while they wait for the write.
        var releases = IntStream.range(0, 33_000).mapToObj(_ -> startRelease(LEASE)).toList();
        assertThat(releases.getLast().join().getRegionError().hasServerIsBusy()).isTrue();
        assertThat(attach(FIRST_KEY, OTHER_LEASE).join().getVersion()).isPositive();

        delayed.complete(null);
        write.join();
        releases.forEach(CompletableFuture::join);
        release(LEASE);
    }

    @Test
    void deletesAKeyThatIsAttachedAfterTheCleanup() {
        leases.ended.add(LEASE);
        release(LEASE);
        attachUnchecked("late", 1, LEASE);

        awaitKeyCount(0);
    }

    @Test
    void releaseKeepsTheKeysOfALiveLeaseAndKeysThatHaveMoved() {
        attach(KEY, LEASE).join();
        attach(FIRST_KEY, LEASE).join();
        release(LEASE);
        assertThat(keyCount()).isEqualTo(2);

        attach(KEY, OTHER_LEASE).join();
        leases.ended.add(LEASE);
        release(LEASE);
        assertThat(node.engine().getVersioned(KEY)).isNotNull();
        assertThat(keyCount()).isOne();
    }

    @Test
    void retryOfAnAppliedWriteReturnsItsResultAfterTheLeaseHasEnded() {
        RequestId id =
                RequestId.newBuilder().setClientId(1).setSequence(1).setSessionStartMs(1).build();
        CasPutResponse first = attach(KEY, LEASE, id).join();
        leases.ended.add(LEASE);

        assertThat(first.getVersion()).isPositive();
        assertThat(attach(KEY, LEASE, id).join()).isEqualTo(first);
        assertThat(attach(FIRST_KEY, LEASE).join().hasLeaseEnded()).isTrue();
        assertThat(node.engine().getVersioned(FIRST_KEY)).isNull();
    }

    @Test
    void unreachableLeaseRegionDelaysWritesAndDeletesNothing() {
        attach(KEY, LEASE).join();
        leases.delivery = CompletableFuture.failedFuture(new IllegalStateException("no leader"));

        assertThat(attach(FIRST_KEY, LEASE).join().getRegionError().getServerIsBusy().getMessage())
                .isEqualTo("cannot check the lease: no leader [lease_unavailable]");
        assertThat(startRelease(LEASE).join().getRegionError().hasServerIsBusy()).isTrue();
        assertThat(keyCount()).isOne();
    }

    @Test
    void newLeaderFindsTheKeysOfALeaseThatEndsLater() {
        attachUnchecked("many", 5_000, LEASE);
        attach(KEY, OTHER_LEASE).join();

        node.close();
        start();
        release(LEASE);
        assertThat(keyCount()).isEqualTo(5_001);

        leases.ended.add(LEASE);
        awaitKeyCount(1);
    }

    private LeaseKeysResponse listKeys(Bytes lease, Bytes start) {
        var request =
                LeaseKeysRequest.newBuilder()
                        .setContext(DirectCalls.contextOf(region))
                        .setLeaseId(toProto(lease))
                        .setStartKey(toProto(start));
        return DirectCalls.execute(node, KvMethod.LEASE_KEYS, request.build(), DirectCalls.EMBEDDED)
                .join();
    }

    @Test
    void listsAndDeletesTheKeysOfALeasePageByPage() {
        List<Bytes> keys = attachUnchecked("many", 2_500, LEASE);
        attachUnchecked("other", 3, OTHER_LEASE);

        LeaseKeysResponse first = listKeys(LEASE, FIRST_KEY);
        assertThat(first.getKeysList()).map(ByteStrings::toBytes).isEqualTo(keys.subList(0, 1_000));
        assertThat(first.getResumeKey()).isEqualTo(toProto(keys.get(1_000)));
        assertThat(listKeys(LEASE, keys.get(2_000)).getKeysCount()).isEqualTo(500);

        leases.ended.add(LEASE);
        release(LEASE);
        assertThat(keyCount()).isEqualTo(3);
    }

    @Test
    void findsTheKeyOfALeaseWithoutReadingThoseOfOthers() {
        for (int i = 0; i < 10; i++) {
            attachUnchecked("b" + i + "x".repeat(4_000), 500, OTHER_LEASE);
        }
        Bytes key = attachUnchecked("c".repeat(4_010), 1, LEASE).getFirst();

        assertThat(listKeys(LEASE, FIRST_KEY))
                .isEqualTo(LeaseKeysResponse.newBuilder().addKeys(toProto(key)).build());
    }

    @Test
    void idleLeaseTakesNoHeapInTheRegionOfItsKey() {
        Bytes lease = Bytes.utf8("0000000000000003");
        attachUnchecked("idle", 1, lease);
        WeakReference<Bytes> reference = new WeakReference<>(lease);
        lease = null;
        attachUnchecked("next", 1, OTHER_LEASE); // the apply thread may remember its last entry

        await().until(() -> {
            System.gc();
            return reference.get() == null;
        });
        assertThat(keyCount()).isEqualTo(2);
    }
}
