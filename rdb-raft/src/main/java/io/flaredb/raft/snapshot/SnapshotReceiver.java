package io.flaredb.raft.snapshot;

import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.FetchRegionResponse;
import io.flaredb.proto.raft.RegionChunk;
import io.flaredb.proto.raft.RegionHeader;
import io.flaredb.proto.raft.RegionTrailer;
import io.flaredb.proto.raft.TableKind;
import io.flaredb.raft.RaftPeer;
import io.flaredb.shaded.jraft.entity.RaftOutter.SnapshotMeta;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.storage.snapshot.SnapshotCopier;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Writes a region's records to table files as they come in. Nothing of the replica is touched until
 * all is there; whatever goes wrong before leaves it as it was.
 *
 * <p>The library cancels a copy whenever the replica has not heard of its leader for an election
 * timeout, for which a pause is enough, and asks for it again at once. So the transfer goes on for
 * a while after that, and is {@link #resume resumed} with all it has got.
 */
final class SnapshotReceiver extends SnapshotCopier
        implements ClientResponseObserver<FetchRegionRequest, FetchRegionResponse> {
    private static final long KEPT_SECONDS = 30;

    private final Supplier<Path> staging;
    private final LongConsumer checkSpace;
    private volatile @Nullable ClientCallStreamObserver<FetchRegionRequest> call;

    // Guarded by this.
    private final RaftPeer from;
    private @Nullable SnapshotMeta wanted;
    private int cancelled; // times
    private boolean isWanted = true;
    private boolean givenUp; // nobody can resume it
    private boolean ended;
    private long appliedIndex; // of the records that come; 0: not known yet

    // The stream's callbacks come one after the other; all is there once it has ended.
    private final Map<TableKind, List<Path>> files = new EnumMap<>(TableKind.class);
    private final CRC32C crc = new CRC32C();
    private @Nullable Path folder;
    private @Nullable RegionHeader header;
    private @Nullable RegionTrailer trailer;
    private @Nullable FileChannel open;
    private long bytes;

    /**
     * @param wanted the snapshot that was announced; null: whatever the sender noted last
     * @param checkSpace throws if the disk has no room for so many bytes, or little space left
     */
    SnapshotReceiver(
            RaftPeer from,
            @Nullable SnapshotMeta wanted,
            Supplier<Path> staging,
            LongConsumer checkSpace) {
        this.from = from;
        this.wanted = wanted;
        this.staging = staging;
        this.checkSpace = checkSpace;
    }

    @Override
    public void beforeStart(ClientCallStreamObserver<FetchRegionRequest> starting) {
        call = starting;
    }

    @Override
    public void onNext(FetchRegionResponse response) {
        try {
            switch (response.getPartCase()) {
                case HEADER -> begin(response.getHeader());
                case CHUNK -> write(response.getChunk());
                case TRAILER -> trailer = response.getTrailer();
                case PART_NOT_SET -> throw new IOException("an empty message");
            }
        } catch (IOException | RuntimeException e) {
            stop("what came could not be kept: " + e.getMessage(), e);
        }
    }

    private void begin(RegionHeader first) {
        checkSpace.accept(first.getSizeBytes());
        folder = staging.get();
        header = first;
        synchronized (this) {
            appliedIndex = first.getAppliedIndex();
        }
    }

    private void stop(String why, @Nullable Throwable cause) {
        ClientCallStreamObserver<FetchRegionRequest> running = call;
        if (running != null) {
            running.cancel(why, cause);
        }
    }

    @Override
    public void onError(Throwable cause) {
        give(String.valueOf(cause.getMessage()));
    }

    @Override
    public void onCompleted() {
        try {
            complete();
        } catch (IOException | RuntimeException e) {
            give(e.toString());
        }
    }

    private void complete() throws IOException {
        RegionTrailer end = trailer;
        if (header == null || end == null) {
            give("the transfer was cut short");
            return;
        }
        if (end.getSizeBytes() != bytes || end.getCrc32C() != (int) crc.getValue()) {
            give("what came is not what was sent");
            return;
        }
        closeFile();
        synchronized (this) {
            if (!givenUp) {
                ended = true;
                notifyAll();
                return;
            }
        }
        give("it is not wanted any more");
    }

    @Override
    public void start() {
        // It has started when it was made.
    }

    @Override
    public void cancel() {
        int times;
        synchronized (this) {
            isWanted = false;
            times = ++cancelled;
            setError(RaftError.EINTERNAL, "cancelled");
            notifyAll();
        }
        CompletableFuture.delayedExecutor(KEPT_SECONDS, TimeUnit.SECONDS)
                .execute(() -> giveUpIfStill(times));
    }

    private synchronized void giveUpIfStill(int times) {
        if (!isWanted && cancelled == times) {
            giveUp();
        }
    }

    /** Ends it for good. */
    synchronized void giveUp() {
        Path complete = folder;
        if (ended && !isWanted && !givenUp && complete != null) {
            ReceivedSnapshot.delete(complete);
        }
        givenUp = true;
        stop("the snapshot is not wanted any more", null);
    }

    /**
     * Goes on for a snapshot, if it is the same sender's and what comes reaches that far.
     *
     * @return false: another transfer is needed
     */
    synchronized boolean resume(MetadataSnapshot.At announced) {
        boolean reaches =
                appliedIndex == 0
                        ? announced.meta().equals(wanted)
                        : Long.compareUnsigned(
                                        appliedIndex, announced.meta().getLastIncludedIndex())
                                >= 0;
        if (isWanted || givenUp || !reaches || !announced.peer().equals(from)) {
            return false;
        }
        wanted = announced.meta();
        isWanted = true;
        reset(); // of the error that it was cancelled with
        return true;
    }

    /** Whether no more comes, and its files are in nobody's way. */
    synchronized boolean hasEnded() {
        return ended;
    }

    @Override
    public synchronized void join() throws InterruptedException {
        while (isWanted && !ended) {
            wait();
        }
    }

    /** Waits until no more comes. */
    synchronized void awaitEnd() throws InterruptedException {
        while (!ended) {
            wait();
        }
    }

    /** Null unless everything is there. */
    @Override
    public @Nullable ReceivedSnapshot getReader() {
        RegionHeader begin;
        SnapshotMeta meta;
        synchronized (this) {
            if (!ended || !isWanted || !isOk()) {
                return null;
            }
            begin = Objects.requireNonNull(header);
            meta = wanted;
        }
        byte[] noted = begin.getSnapshot().toByteArray();
        return new ReceivedSnapshot(
                new MetadataSnapshot.At(from, meta == null ? MetadataSnapshot.parse(noted) : meta),
                new SnapshotFiles(
                        begin.getAppliedIndex(),
                        begin.getVersionFloor(),
                        files.getOrDefault(TableKind.TABLE_KIND_RAW, List.of()),
                        files.getOrDefault(TableKind.TABLE_KIND_CAS, List.of()),
                        files.getOrDefault(TableKind.TABLE_KIND_REQUESTS, List.of())),
                begin.getDescription().toByteArray(),
                Objects.requireNonNull(folder));
    }

    @Override
    public void close() {
        // What is complete is the reader's.
    }

    private void write(RegionChunk chunk) throws IOException {
        Path into = folder;
        if (into == null || chunk.getKind() == TableKind.UNRECOGNIZED) {
            throw new IOException("records before their header, or of an unknown kind");
        }
        checkSpace.accept(0);
        List<Path> known = files.computeIfAbsent(chunk.getKind(), kind -> new ArrayList<>());
        FileChannel file = open;
        if (chunk.getFile() == known.size()) {
            closeFile();
            Path next = into.resolve(chunk.getKind() + "-" + known.size() + ".table");
            known.add(next);
            file = FileChannel.open(next, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
            open = file;
        }
        if (file == null || chunk.getFile() != known.size() - 1) {
            throw new IOException("a file is missing");
        }
        ByteBuffer data = chunk.getData().asReadOnlyByteBuffer();
        bytes += data.remaining();
        crc.update(data.duplicate());
        while (data.hasRemaining()) {
            file.write(data);
        }
        FailPoint.RECEIVING.reached();
    }

    private void closeFile() throws IOException {
        FileChannel file = open;
        open = null;
        if (file != null) {
            file.force(true); // the engine takes the file over as it is
            file.close();
        }
    }

    private void give(String problem) {
        String told = problem;
        try {
            closeFile();
            Path partly = folder;
            if (partly != null) {
                ReceivedSnapshot.delete(partly);
            }
        } catch (IOException e) {
            told = problem + "; " + e;
        } finally {
            synchronized (this) { // in any case: whoever waits has no limit of its own
                // Not as an I/O error: that would end the replica, which has lost nothing. And
                // the library takes the text for a format; should that fail, it never copies again.
                setError(RaftError.EINTERNAL, "%s", told.replace("%", "%%"));
                givenUp = true;
                ended = true;
                notifyAll();
            }
        }
    }
}
