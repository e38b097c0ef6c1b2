package io.flaredb.raft.snapshot;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.FetchRegionResponse;
import io.flaredb.proto.raft.RegionHeader;
import io.flaredb.raft.ClosedException;
import io.flaredb.raft.Entry;
import io.flaredb.raft.HostRole;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftTiming;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.testing.TestCluster;
import io.flaredb.raft.testing.TestStore;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.RegionVariable;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Verifies that every snapshot request terminates, because the receiver has no timeout. */
class SnapshotSenderTest {
    private static final RaftOptions OPTIONS =
            new RaftOptions(1, 1, RaftTiming.of(Duration.ofSeconds(1)), 100_000, HostRole.STORE);
    private static final FetchRegionRequest REQUEST =
            FetchRegionRequest.newBuilder()
                    .setClusterId(OPTIONS.clusterId())
                    .setRegionId(TestCluster.REGION.value())
                    .setPeerId(1)
                    .build();

    @TempDir Path dir;

    private final List<Throwable> fatal = new CopyOnWriteArrayList<>();

    /** Records the final status of a transfer. */
    private static final class StatusObserver
            extends ServerCallStreamObserver<FetchRegionResponse> {
        private final CompletableFuture<Status> status = new CompletableFuture<>();
        private final CompletableFuture<RegionHeader> header = new CompletableFuture<>();
        private final boolean ready;

        /** Creates an observer that simulates a stalled receiver if {@code ready} is false. */
        StatusObserver(boolean ready) {
            this.ready = ready;
        }

        @Override
        public void onNext(FetchRegionResponse part) {
            header.complete(part.getHeader());
        }

        @Override
        public void onError(Throwable cause) {
            status.complete(Status.fromThrowable(cause));
        }

        @Override
        public void onCompleted() {
            status.complete(Status.OK);
        }

        @Override
        public boolean isCancelled() {
            return false;
        }

        @Override
        public void setOnCancelHandler(Runnable handler) {}

        @Override
        public void setCompression(String compression) {}

        @Override
        public boolean isReady() {
            return ready;
        }

        @Override
        public void setOnReadyHandler(Runnable handler) {}

        @Override
        public void disableAutoInboundFlowControl() {}

        @Override
        public void request(int count) {}

        @Override
        public void setMessageCompression(boolean enable) {}
    }

    /** A replica that has stopped and therefore cannot take a new snapshot. */
    private record StoppedReplica(RegionId region, StateMachine<?> machine)
            implements ExportableReplica {
        @Override
        public CompletableFuture<Void> snapshot() {
            return CompletableFuture.failedFuture(new ClosedException("the replica has stopped"));
        }
    }

    private static ExportableReplica replica() {
        return replica(List::of);
    }

    private static ExportableReplica replica(Supplier<List<Long>> differingStoreIds) {
        StateMachine<Long> machine =
                new StateMachine<>() {
                    @Override
                    public List<Long> apply(List<Entry> entries) {
                        return List.of();
                    }

                    @Override
                    public KeyRange range() {
                        return KeyRange.ALL;
                    }

                    @Override
                    public List<Long> differingStoreIds() {
                        return differingStoreIds.get();
                    }
                };
        return new StoppedReplica(TestCluster.REGION, machine);
    }

    private Status requestSnapshot(SnapshotSender.ReplicaLookup groups) {
        return requestSnapshot(REQUEST, groups);
    }

    private Status requestSnapshot(
            FetchRegionRequest request, SnapshotSender.ReplicaLookup groups) {
        StatusObserver observer = new StatusObserver(true);
        try (StorageEngine engine = StorageEngine.open(dir, TestStore.SMALL);
                SnapshotSender snapshotSender =
                        new SnapshotSender(
                                OPTIONS,
                                engine,
                                groups,
                                fatal::add,
                                SnapshotSender.STALL_TIMEOUT)) {
            snapshotSender.send(request, observer);
            await().atMost(TestCluster.DEADLINE).until(observer.status::isDone);
        }
        return observer.status.join();
    }

    private void saveSnapshotMetadata() {
        SnapshotMeta meta =
                SnapshotMeta.newBuilder().setLastIncludedIndex(5).setLastIncludedTerm(1).build();
        try (StorageEngine engine = StorageEngine.open(dir, TestStore.SMALL)) {
            engine.raftLogs().log(TestCluster.REGION).saveSnapshot(meta.toByteArray());
        }
    }

    @Test
    void headerCarriesTheRegionVariables() {
        saveSnapshotMetadata();
        ExportableReplica source = replica();
        StatusObserver observer = new StatusObserver(true);
        try (StorageEngine engine = StorageEngine.open(dir, TestStore.SMALL);
                SnapshotSender snapshotSender =
                        new SnapshotSender(
                                OPTIONS,
                                engine,
                                (region, self) -> source,
                                fatal::add,
                                SnapshotSender.STALL_TIMEOUT)) {
            try (StorageBatch batch = engine.replicas().newBatch(TestCluster.REGION)) {
                batch.raise(RegionVariable.REGION_TIME, 42);
                batch.commit();
            }
            snapshotSender.send(REQUEST, observer);
            await().atMost(TestCluster.DEADLINE).until(observer.status::isDone);
        }

        assertThat(observer.header.getNow(RegionHeader.getDefaultInstance()).getVariablesMap())
                .isEqualTo(Map.of(13, 42L));
    }

    @Test
    void returnsNotFoundForUnknownReplica() {
        assertThat(requestSnapshot((region, self) -> null).getCode())
                .isEqualTo(Status.Code.NOT_FOUND);
    }

    @Test
    void returnsUnavailableOnException() {
        Status status =
                requestSnapshot((region, self) -> {
                    throw new IllegalStateException("thrown by this test");
                });
        assertThat(status.getCode()).isEqualTo(Status.Code.UNAVAILABLE);
        assertThat(status.getDescription()).contains("thrown by this test");
    }

    @Test
    void returnsUnavailableOnJvmError() {
        Status status =
                requestSnapshot((region, self) -> {
                    throw new NoClassDefFoundError("thrown by this test");
                });
        assertThat(status.getCode()).isEqualTo(Status.Code.UNAVAILABLE);
    }

    @Test
    void returnsNotFoundIfReplicaIsRemovedDuringExport() {
        saveSnapshotMetadata();
        Deque<ExportableReplica> found = new ArrayDeque<>();
        Status status =
                requestSnapshot((region, self) -> {
                    found.push(replica());
                    return found.size() == 1 ? found.peek() : null;
                });
        assertThat(status.getCode()).isEqualTo(Status.Code.NOT_FOUND);
        assertThat(status.getDescription()).isEqualTo("the replica was removed");
    }

    @ParameterizedTest
    @CsvSource({"2, false, FAILED_PRECONDITION", "3, true, FAILED_PRECONDITION", "2, true, OK"})
    void replicaThatDiffersIsCopiedOnlyIfTheOtherOneHasDiscardedItsData(
            long receiverStoreId, boolean isRecovering, Status.Code expected) {
        saveSnapshotMetadata();
        ExportableReplica source = replica(() -> List.of(2L));

        Status status =
                requestSnapshot(
                        REQUEST.toBuilder()
                                .setReceiverStoreId(receiverStoreId)
                                .setRecovering(isRecovering)
                                .build(),
                        (region, self) -> source);

        assertThat(status.getCode()).isEqualTo(expected);
    }

    @Test
    void failsATransferIfTheDamageIsFoundMeanwhile() {
        saveSnapshotMetadata();
        AtomicReference<List<Long>> differing = new AtomicReference<>(List.of());
        ExportableReplica source = replica(() -> differing.getAndSet(List.of(2L)));

        assertThat(requestSnapshot((region, self) -> source).getDescription())
                .contains("may be damaged");
    }

    @Test
    void abortsStalledTransfersToServeOthers() {
        saveSnapshotMetadata();
        ExportableReplica source = replica();
        List<StatusObserver> stalled =
                List.of(new StatusObserver(false), new StatusObserver(false));
        StatusObserver other = new StatusObserver(true);
        try (StorageEngine engine = StorageEngine.open(dir, TestStore.SMALL);
                SnapshotSender snapshotSender =
                        new SnapshotSender(
                                OPTIONS,
                                engine,
                                (region, self) -> source,
                                fatal::add,
                                Duration.ofMillis(100))) {
            stalled.forEach(observer -> snapshotSender.send(REQUEST, observer));
            snapshotSender.send(REQUEST, other);
            await().atMost(TestCluster.DEADLINE)
                    .until(() ->
                            other.status.isDone()
                                    && stalled.stream()
                                            .allMatch(observer -> observer.status.isDone()));
        }
        assertThat(other.status.join()).isEqualTo(Status.OK);
        assertThat(stalled)
                .extracting(observer -> observer.status.join().getCode())
                .containsOnly(Status.Code.UNAVAILABLE);
        assertThat(stalled.getFirst().status.join().getDescription())
                .contains("the receiver has stalled");
        assertThat(fatal).isEmpty();
    }

    @Test
    void corruptionIsFatalForSender() {
        DataCorruptionException corruption =
                new DataCorruptionException("thrown by this test", null);
        Status status =
                requestSnapshot((region, self) -> {
                    throw corruption;
                });
        assertThat(status.getCode()).isEqualTo(Status.Code.DATA_LOSS);
        assertThat(fatal).containsExactly(corruption);
    }
}
