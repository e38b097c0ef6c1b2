package io.flaredb.etcd.request;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.Bytes;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeyVersion;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.HistoryPage;
import io.flaredb.etcd.proto.HistoryRequest;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.kv.apply.ExpiryObserver;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.admission.ReadProgress;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.mutation.KeyRangeSet;
import io.flaredb.storage.mutation.Mutation;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/** Reads one page of a key space's history as watch events, and can wait for the next write. */
final class HistoryQuery {
    private static final Duration MAX_WAIT = Duration.ofMillis(250);
    private static final int MAX_PAGE_BYTES = 4 << 20;

    // These bound the work for a page in which few changes match.
    private static final int MAX_SCANNED_CHANGES = 8_192;
    private static final int MAX_SCANNED_BYTES = 16 << 20;

    private final StorageEngine engine;
    private final HistoryRequest request;
    private final KeyRangeSet keys = new KeyRangeSet();

    HistoryQuery(StorageEngine engine, HistoryRequest request) {
        this.engine = engine;
        this.request = request;
        for (var span : request.getSpansList()) {
            keys.add(ByteStrings.toRange(span.getStart(), span.getEnd()));
        }
    }

    /** Nodes send the request for themselves, and check the permissions of their watchers. */
    ExtensionOperation toOperation(KeySpaceReads reads) {
        return new ExtensionOperation.Query(
                Permissions.ADMIN,
                this::awaitWrite,
                null,
                (region, _) -> {
                    long index = appliedIndex(region); // the snapshot must not be older
                    return reads.runOnSnapshot(
                            view ->
                                    KeySpaceResponse.newBuilder()
                                            .setHistory(read(view.reader(), view.state(), index)),
                            region,
                            ReadProgress.IGNORED);
                });
    }

    private long appliedIndex(RegionPeer region) {
        return engine.applyState(region.id()).appliedIndex();
    }

    private CompletableFuture<?> awaitWrite(RegionPeer region) {
        if (appliedIndex(region) != request.getWaitAtIndex()) {
            return CompletableFuture.completedFuture(true);
        }
        CompletableFuture<Boolean> written = new CompletableFuture<>();
        ExpiryObserver observer =
                new ExpiryObserver() {
                    @Override
                    public void onExtensionChanges(Collection<Mutation> changes) {
                        written.complete(true);
                    }
                };
        region.stateMachine().addExpiryObserver(observer);
        if (appliedIndex(region) != request.getWaitAtIndex()) {
            written.complete(true);
        }
        return Futures.always(
                region.scheduler().completeOnTimeout(written, false, MAX_WAIT),
                () -> region.stateMachine().removeExpiryObserver(observer));
    }

    private HistoryPage.Builder read(MvccReader reader, KeySpaceState state, long appliedIndex) {
        var page = HistoryPage.newBuilder().setVersionBase(state.getVersionBase());
        var from = new ChangePosition(request.getFromRevision(), request.getFromOrdinal());
        long firstRevision = MvccReader.firstWatchableRevision(state);
        if (from.revision() < firstRevision && !isUnswept(from.revision(), state)) {
            return page.setCompacted(true)
                    .setNextRevision(firstRevision)
                    .setReadableRevision(
                            isUnswept(firstRevision, state)
                                    ? state.getSweepRevision() + 1
                                    : firstRevision);
        }
        ChangePosition until =
                Comparators.min(
                        new ChangePosition(request.getUntilRevision(), request.getUntilOrdinal()),
                        ChangePosition.after(PendingRevision.lastCompleteRevision(state)));
        ChangePosition end = Comparators.max(from, until);
        page.setReadableRevision(firstRevision)
                .setNextRevision(end.revision())
                .setNextOrdinal(end.ordinal())
                .setCompleteIndex(appliedIndex);
        reader.scanChanges(
                from,
                end,
                new Predicate<>() {
                    private long remainingBytes =
                            Math.clamp(request.getMaxBytes(), 1, MAX_PAGE_BYTES);
                    private long scannedBytes;
                    private int scanned;

                    @Override
                    public boolean test(KeyChange change) {
                        if (remainingBytes <= 0
                                || scannedBytes >= MAX_SCANNED_BYTES
                                || scanned++ == MAX_SCANNED_CHANGES) {
                            page.setNextRevision(change.getRevision())
                                    .setNextOrdinal(change.getOrdinal())
                                    .clearCompleteIndex();
                            return false;
                        }
                        scannedBytes += change.getKey().size() + change.getValue().size();
                        if (request.getSpansCount() == 0
                                || keys.contains(Bytes.wrap(change.getKey().toByteArray()))) {
                            Event event = eventOf(change, reader, state);
                            page.addEvents(event).addOrdinals(change.getOrdinal());
                            remainingBytes -= event.getSerializedSize();
                        }
                        return true;
                    }
                });
        if (page.getNextRevision() > from.revision()
                && page.getNextOrdinal() > 0
                && page.getCompleteIndex() == 0) {
            dropLastRevision(page);
        }
        return page;
    }

    private static void dropLastRevision(HistoryPage.Builder page) {
        var kept =
                page.getEventsList().stream()
                        .takeWhile(event -> event.getKv().getModRevision() < page.getNextRevision())
                        .toList();
        var ordinals = List.copyOf(page.getOrdinalsList().subList(0, kept.size()));
        page.clearNextOrdinal()
                .clearEvents()
                .addAllEvents(kept)
                .clearOrdinals()
                .addAllOrdinals(ordinals);
    }

    /**
     * Returns whether the changes of a revision and their predecessors are stored, even if they are
     * compacted. As in etcd, a compaction therefore does not cancel a watcher that keeps up.
     */
    private boolean isUnswept(long revision, KeySpaceState state) {
        return revision > state.getSweepRevision()
                && state.getVersionBase() == request.getVersionBase();
    }

    private Event eventOf(KeyChange change, MvccReader reader, KeySpaceState state) {
        long revision = change.getRevision();
        Event.Builder event =
                Event.newBuilder()
                        .setType(
                                change.getVersion() == 0
                                        ? Event.EventType.DELETE
                                        : Event.EventType.PUT)
                        .setKv(reader.keyValue(new KeyVersion(change.getKey(), change)));
        if (request.getPrevKv()
                && change.getCreateRevision() != revision
                && (revision > state.getCompactRevision() || isUnswept(revision, state))) {
            KeyVersion previous =
                    reader.versionBefore(change.getKey(), change, ChangePosition.startOf(revision));
            if (previous != null) {
                event.setPrevKv(reader.keyValue(previous));
            }
        }
        return event.build();
    }
}
