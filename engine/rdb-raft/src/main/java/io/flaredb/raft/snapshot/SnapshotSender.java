package io.flaredb.raft.snapshot;

import com.google.common.util.concurrent.Uninterruptibles;
import com.google.protobuf.ByteString;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.FetchRegionResponse;
import io.flaredb.proto.raft.RegionChunk;
import io.flaredb.proto.raft.RegionHeader;
import io.flaredb.proto.raft.RegionTrailer;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.transport.SnapshotSource;
import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends snapshots to replicas that cannot catch up from the log.
 *
 * <p>The region is first exported to SST files, so the storage engine does not have to retain old
 * versions during the rate-limited transfer.
 */
public final class SnapshotSender implements SnapshotSource, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotSender.class);

    private static final int CHUNK_BYTES = 256 * 1024;
    private static final int THREADS = 2;
    private static final int MAX_QUEUED_REQUESTS = 256;
    private static final long SNAPSHOT_TIMEOUT_SECONDS = 30;
    private static final Status MAY_BE_DAMAGED =
            Status.FAILED_PRECONDITION.withDescription(
                    "the replica may be damaged; see 'flaredb health'");

    /**
     * The maximum time for which a receiver may accept no data. A stalled transfer occupies one of
     * the few sender threads.
     */
    public static final Duration STALL_TIMEOUT = Duration.ofSeconds(30);

    private final RaftOptions options;
    private final StorageEngine engine;
    private final ReplicaLookup groups;
    private final Consumer<Throwable> onFatal;
    private final Duration stallTimeout;
    private final RateLimiter rateLimiter;
    private final AtomicLong exports = new AtomicLong();
    private final LogRateLimiter failureLogLimiter = new LogRateLimiter();
    private final ThreadPoolExecutor threads;
    private volatile boolean closing;

    /** Looks up the replicas running on this store. */
    public interface ReplicaLookup {
        /** Returns the region's replica, or null if there is none or it has a different peer ID. */
        @Nullable ExportableReplica find(RegionId region, RaftPeer self);
    }

    /**
     * Creates a sender.
     *
     * @param onFatal called when corrupt data is detected during an export
     */
    public SnapshotSender(
            RaftOptions options,
            StorageEngine engine,
            ReplicaLookup groups,
            Consumer<Throwable> onFatal,
            Duration stallTimeout) {
        this.options = options;
        this.engine = engine;
        this.groups = groups;
        this.onFatal = onFatal;
        this.stallTimeout = stallTimeout;
        this.rateLimiter = new RateLimiter(options.sendBytesPerSecond(), System.nanoTime());
        this.threads =
                TaskScheduler.SYSTEM.newPool("raft-snapshot-send", THREADS, MAX_QUEUED_REQUESTS);
    }

    @Override
    public void send(
            FetchRegionRequest request, ServerCallStreamObserver<FetchRegionResponse> responses) {
        Semaphore streamEvents = new Semaphore(0);
        responses.setOnReadyHandler(streamEvents::release);
        responses.setOnCancelHandler(streamEvents::release);
        try {
            threads.execute(() -> serve(request, new Transfer(responses, streamEvents)));
        } catch (RejectedExecutionException e) {
            responses.onError(
                    Status.UNAVAILABLE
                            .withDescription("too many snapshot requests are queued")
                            .asException());
        }
    }

    /** Aborts all transfers and waits for the sender threads to exit. */
    @Override
    public void close() {
        closing = true;
        threads.shutdownNow();
        Uninterruptibles.awaitTerminationUninterruptibly(threads); // they use the storage engine
    }

    /** Sends a snapshot and reports every failure to the receiver, which has no timeout. */
    private void serve(FetchRegionRequest request, Transfer transfer) {
        try {
            send(request, transfer);
        } catch (InterruptedException e) {
            transfer.fail(Status.UNAVAILABLE.withDescription("this store is stopping"));
        } catch (DataCorruptionException e) {
            // this store must not remain a leader with corrupt data
            transfer.fail(Status.DATA_LOSS.withDescription(e.getMessage()));
            onFatal.accept(e);
        } catch (IOException | RuntimeException | Error e) {
            if (failureLogLimiter.isDue()) { // the receiver retries immediately
                LOG.warn(
                        "region {}: failed to send a snapshot: {}",
                        request.getRegionId(),
                        e.toString());
            }
            transfer.fail(Status.UNAVAILABLE.withDescription(e.toString()));
        }
    }

    private void send(FetchRegionRequest request, Transfer transfer)
            throws IOException, InterruptedException {
        RegionId region = new RegionId(request.getRegionId());
        RaftPeer self = new RaftPeer(options.storeId(), request.getPeerId());
        ExportableReplica group =
                request.getClusterId() == options.clusterId() ? groups.find(region, self) : null;
        if (group == null) {
            transfer.fail(Status.NOT_FOUND.withDescription("the replica is not on this store"));
            return;
        }
        byte[] encodedMeta = findOrTakeSnapshot(group, request.getMinIndex());
        if (encodedMeta == null) {
            transfer.fail(
                    Status.FAILED_PRECONDITION.withDescription(
                            "the replica has no snapshot at or after the requested index yet"));
            return;
        }
        transfer.checkNotAborted(); // it may have waited long for a thread
        boolean isChecked =
                transfer.await(group.machine().checkBeforeExport(request.getReceiverStoreId()));
        if (!mayExport(group, request)) {
            transfer.fail(MAY_BE_DAMAGED);
            return;
        }
        Path directory = engine.staging("out-" + exports.incrementAndGet());
        try {
            SnapshotFiles snapshotFiles =
                    engine.exporter()
                            .export(
                                    region,
                                    group.machine().range(),
                                    directory,
                                    transfer::isAborted);
            // If the replica was removed during the export, the files may be incomplete.
            if (groups.find(region, self) != group) {
                transfer.fail(Status.NOT_FOUND.withDescription("the replica was removed"));
                return;
            }
            ApplyState state =
                    (isChecked ? snapshotFiles : snapshotFiles.asUnchecked()).applyState();
            long historyBytes = sizeBytes(snapshotFiles.of(ColumnFamily.HISTORY));
            long totalBytes =
                    sizeBytes(
                            snapshotFiles.files().values().stream().flatMap(List::stream).toList());
            RegionHeader.Builder header =
                    RegionHeader.newBuilder()
                            .setAppliedIndex(state.appliedIndex())
                            .setVersionFloor(state.versionFloor())
                            .setHighestVersion(state.highestVersion())
                            .setVersionBase(state.versionBase())
                            .putAllVariables(state.variables().byCode())
                            .setDeadlineOffsets(
                                    ByteString.copyFrom(state.deadlineOffsets().encode()))
                            .setBounds(ByteString.copyFrom(state.bounds().encode()))
                            .setSizeBytes(totalBytes - historyBytes)
                            .setHistoryBytes(historyBytes)
                            .setSnapshot(ByteString.copyFrom(encodedMeta))
                            .setDescription(
                                    ByteString.copyFrom(group.machine().snapshotMetadata()));
            transfer.send(FetchRegionResponse.newBuilder().setHeader(header).build());
            for (ColumnFamily family : ColumnFamily.replicated()) {
                transfer.sendFiles(family, snapshotFiles.of(family));
                if (family == ColumnFamily.replicated().getFirst()) {
                    FailPoint.HALF_SENT.reached();
                }
            }
            if (mayExport(group, request)) {
                transfer.finish();
            } else {
                transfer.fail(MAY_BE_DAMAGED);
            }
        } finally {
            ReceivedSnapshot.delete(directory);
        }
    }

    private static boolean mayExport(ExportableReplica group, FetchRegionRequest request) {
        return group.machine().differingStoreIds().stream()
                .allMatch(id -> request.getRecovering() && id == request.getReceiverStoreId());
    }

    private static long sizeBytes(List<Path> files) throws IOException {
        long bytes = 0;
        for (Path file : files) {
            bytes += Files.size(file);
        }
        return bytes;
    }

    /**
     * Returns the metadata of a snapshot at {@code minIndex} or later, taking a new snapshot if
     * necessary. Returns null if the replica has not reached that index.
     */
    private byte @Nullable [] findOrTakeSnapshot(ExportableReplica group, long minIndex) {
        byte[] encodedMeta = engine.raftLogs().log(group.region()).snapshot();
        if (encodedMeta != null && indexOf(encodedMeta) >= minIndex) {
            return encodedMeta;
        }
        try {
            group.snapshot().orTimeout(SNAPSHOT_TIMEOUT_SECONDS, TimeUnit.SECONDS).join();
        } catch (CompletionException e) {
            LOG.info(
                    "region {}: failed to take a snapshot for sending: {}",
                    group.region(),
                    e.toString());
        }
        encodedMeta = engine.raftLogs().log(group.region()).snapshot();
        return encodedMeta != null && indexOf(encodedMeta) >= minIndex ? encodedMeta : null;
    }

    private static long indexOf(byte[] encodedMeta) {
        return MetadataSnapshot.parse(encodedMeta).getLastIncludedIndex();
    }

    /** The response stream of one transfer, with flow control and a running checksum. */
    private final class Transfer {
        private final ServerCallStreamObserver<FetchRegionResponse> responses;
        private final Semaphore streamEvents;
        private final CRC32C crc = new CRC32C();
        private long bytes;

        Transfer(ServerCallStreamObserver<FetchRegionResponse> responses, Semaphore streamEvents) {
            this.responses = responses;
            this.streamEvents = streamEvents;
        }

        boolean isAborted() {
            return closing || responses.isCancelled();
        }

        <T> T await(CompletableFuture<T> step) throws IOException, InterruptedException {
            Futures.always(step, streamEvents::release);
            while (!step.isDone()) {
                streamEvents.acquire();
                checkNotAborted();
            }
            return step.join();
        }

        void send(FetchRegionResponse part) throws IOException, InterruptedException {
            long deadlineNanos = System.nanoTime() + stallTimeout.toNanos();
            while (!responses.isReady()) {
                checkNotAborted();
                long remainingNanos = deadlineNanos - System.nanoTime();
                if (remainingNanos <= 0) {
                    throw new IOException("the receiver has stalled");
                }
                streamEvents.tryAcquire(remainingNanos, TimeUnit.NANOSECONDS);
            }
            checkNotAborted();
            responses.onNext(part);
        }

        void sendFiles(ColumnFamily family, List<Path> files)
                throws IOException, InterruptedException {
            ByteBuffer buffer = ByteBuffer.allocate(CHUNK_BYTES);
            for (int i = 0; i < files.size(); i++) {
                try (FileChannel file = FileChannel.open(files.get(i))) {
                    while (file.read(buffer.clear()) >= 0) {
                        sendChunk(family, i, buffer.flip());
                    }
                }
            }
        }

        private void sendChunk(ColumnFamily family, int file, ByteBuffer data)
                throws IOException, InterruptedException {
            long waitNanos = rateLimiter.reserve(data.remaining(), System.nanoTime());
            long sendAtNanos = System.nanoTime() + waitNanos;
            for (long remainingNanos = waitNanos;
                    remainingNanos > 0;
                    remainingNanos = sendAtNanos - System.nanoTime()) {
                checkNotAborted();
                streamEvents.tryAcquire(remainingNanos, TimeUnit.NANOSECONDS);
            }
            bytes += data.remaining();
            crc.update(data.duplicate());
            var chunk =
                    RegionChunk.newBuilder()
                            .setColumnFamily(family.familyName())
                            .setFile(file)
                            .setData(ByteString.copyFrom(data));
            send(FetchRegionResponse.newBuilder().setChunk(chunk).build());
        }

        void finish() throws IOException, InterruptedException {
            var end =
                    RegionTrailer.newBuilder().setSizeBytes(bytes).setCrc32C((int) crc.getValue());
            send(FetchRegionResponse.newBuilder().setTrailer(end).build());
            responses.onCompleted();
        }

        void fail(Status status) {
            if (!responses.isCancelled()) {
                responses.onError(status.asException());
            }
        }

        void checkNotAborted() throws IOException {
            if (isAborted()) {
                throw new IOException(
                        "the receiver cancelled the transfer or this store is stopping");
            }
        }
    }
}
