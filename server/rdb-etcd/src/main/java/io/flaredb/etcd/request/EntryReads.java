package io.flaredb.etcd.request;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.KeyCounts;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.mvcc.ResponseEntries;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.DeferredEntries;
import io.flaredb.etcd.proto.EntryPage;
import io.flaredb.etcd.proto.EntryPageRequest;
import io.flaredb.etcd.proto.HistoryHold;
import io.flaredb.etcd.proto.KeyPageRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.RangeRequest;
import io.flaredb.etcd.proto.RangeResponse;
import io.flaredb.etcd.request.KeySpaceReads.View;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.server.extension.ExtensionOperation.Permissions;
import io.flaredb.storage.engine.ExtensionStorage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;

/** Builds the operations that return entries: ranges, transactions, replays, and their pages. */
final class EntryReads {
    private static final int MAX_KEY_PAGE = 100;

    private final KeySpaceReads reads;
    private final KeyCounts counts;
    private final ExtensionStorage storage;

    EntryReads(KeySpaceReads reads, KeyCounts counts, ExtensionStorage storage) {
        this.reads = reads;
        this.counts = counts;
        this.storage = storage;
    }

    ExtensionOperation range(Permissions permissions, RangeRequest range) {
        KeySpaceReads.Query query =
                view -> {
                    KeySpaceState state = view.state();
                    if (range.getRevision() > 0) {
                        TxnPlan.checkRevision(
                                range.getRevision(),
                                state.getCompactRevision(),
                                state.getRevision());
                    }
                    var entries =
                            ResponseEntries.ofRead(view.reader(), counts.on(view.reader(), state));
                    return KeySpaceResponse.newBuilder()
                            .setRange(
                                    entries.read(
                                            range, ChangePosition.after(state.getRevision()), 0))
                            .addAllDeferred(entries.deferred());
                };
        return range.getRangeEnd().isEmpty()
                ? reads.pointRead(permissions, query)
                : holdingRead(permissions, 0, query);
    }

    /** Reads the first keys of a range, at a cost that does not depend on the remaining ones. */
    ExtensionOperation keyPage(Permissions permissions, KeyPageRequest request) {
        if (request.getLimit() < 1 || request.getLimit() > MAX_KEY_PAGE) {
            throw new IllegalArgumentException(
                    "limit is %d; it must be between 1 and %d"
                            .formatted(request.getLimit(), MAX_KEY_PAGE));
        }
        RangeRequest range =
                RangeRequest.newBuilder()
                        .setKey(request.getKey())
                        .setRangeEnd(request.getRangeEnd())
                        .setKeysOnly(request.getKeysOnly())
                        .build();
        EtcdValidator.check(range);
        return reads.snapshotRead(
                permissions,
                view -> {
                    var before = ChangePosition.after(view.state().getRevision());
                    var entries =
                            pageQuery(view, range, before)
                                    .page(ByteString.EMPTY, request.getLimit());
                    return KeySpaceResponse.newBuilder()
                            .setRange(RangeResponse.newBuilder().addAllKvs(entries));
                });
    }

    /** Reads a transaction without writes, or replays the response of an applied write. */
    ExtensionOperation transaction(Permissions permissions, KeySpaceRequest request) {
        return holdingRead(
                permissions,
                request.getReplayRevision(),
                view -> {
                    MvccReader reader = view.reader();
                    KeySpaceState state = view.state();
                    boolean isReplay = request.getReplayRevision() != 0;
                    if (request.getReplayRevision() == state.getWriteRevision() - 1) {
                        KeySpaceReads.checkNoPendingWrite(state);
                    }
                    long revision = isReplay ? request.getReplayRevision() : state.getRevision();
                    long oldest = isReplay ? state.getSweepRevision() : state.getCompactRevision();
                    TxnPlan.checkRevision(revision, oldest, state.getRevision());
                    TxnPlan plan = TxnPlan.of(request, reader, revision);
                    plan.forEachOperation(each ->
                            TxnPlan.checkRevisionOf(
                                    each, isReplay && oldest == 0 ? -1 : oldest, revision));
                    return Objects.requireNonNull(
                            TxnRunner.reading(reader, counts.on(reader, state), revision)
                                    .run(request, plan))
                            .toBuilder();
                });
    }

    /**
     * Holds the history from the start, because only the end of a long scan shows whether pages
     * follow.
     */
    private ExtensionOperation holdingRead(
            Permissions permissions, long replayRevision, KeySpaceReads.Query query) {
        return reads.snapshotRead(
                permissions,
                view -> {
                    KeySpaceState state = view.state();
                    long id = holds(view).newId();
                    hold(
                            view,
                            id,
                            replayRevision == 0
                                    ? state.getCompactRevision()
                                    : Math.min(replayRevision, state.getCompactRevision()));
                    OptionalLong needed = OptionalLong.empty();
                    try {
                        KeySpaceResponse.Builder response = query.run(view);
                        needed =
                                response.getDeferredList().stream()
                                        .mapToLong(each -> each.getRevision() - 1)
                                        .min();
                        needed.ifPresent(revision ->
                                response.getHoldBuilder()
                                        .setId(id)
                                        .setRevision(revision)
                                        .setVersionBase(state.getVersionBase()));
                        return response;
                    } finally {
                        needed.ifPresentOrElse(
                                revision -> hold(view, id, revision),
                                () -> holds(view).release(id));
                    }
                });
    }

    ExtensionOperation page(Permissions permissions, EntryPageRequest request) {
        DeferredEntries list = request.getEntries();
        ByteString afterKey = request.getAfterKey();
        KeyRange keys =
                KeySpaceLayout.rangeOf(list.getRange().getKey(), list.getRange().getRangeEnd());
        if (!afterKey.isEmpty() && !keys.contains(Bytes.wrap(afterKey.toByteArray()))) {
            throw new IllegalArgumentException("after_key is outside the range of the page");
        }
        return reads.snapshotRead(
                permissions,
                view -> {
                    KeySpaceState state = view.state();
                    HistoryHold hold = request.getHold();
                    if (list.getCount() <= 0) {
                        holds(view).release(hold.getId());
                        return KeySpaceResponse.newBuilder();
                    }
                    EtcdError.COMPACTED.throwIf(hold.getVersionBase() != state.getVersionBase());
                    var before = new ChangePosition(list.getRevision(), list.getOrdinal());
                    // The page belongs to a read that began before any compaction.
                    TxnPlan.checkRevision(
                            before.revision() - 1,
                            state.getSweepRevision(),
                            state.getRevision() - (before.ordinal() > 0 ? 1 : 0));
                    hold(view, hold.getId(), hold.getRevision());
                    List<KeyValue> entries =
                            pageQuery(view, list.getRange(), before)
                                    .page(afterKey, list.getCount());
                    return KeySpaceResponse.newBuilder()
                            .setEntryPage(encode(entries, request.getFieldNumber()));
                });
    }

    private HistoryHolds holds(View view) {
        return HistoryHolds.of(storage, view.region().scheduler());
    }

    private void hold(View view, long id, long revision) {
        Namespace namespace = view.reader().layout().namespace();
        holds(view).hold(id, namespace, revision, view.region().scheduler().nanoTime());
    }

    /** Reserves the memory for one page, and returns the query that reads it. */
    private static RangeQuery pageQuery(View view, RangeRequest range, ChangePosition before) {
        int pageBytes = RangeQuery.pageBytesOf(range);
        view.responseBytes().accept(pageBytes);
        return new RangeQuery(view.reader(), range, before, pageBytes);
    }

    private static EntryPage.Builder encode(List<KeyValue> entries, int field) {
        int sizeBytes =
                entries.stream()
                        .mapToInt(each -> CodedOutputStream.computeMessageSize(field, each))
                        .sum();
        byte[] encoded = new byte[sizeBytes];
        CodedOutputStream out = CodedOutputStream.newInstance(encoded);
        try {
            for (KeyValue each : entries) {
                out.writeMessage(field, each);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return EntryPage.newBuilder()
                .setEncoded(UnsafeByteOperations.unsafeWrap(encoded))
                .setCount(entries.size())
                .setLastKey(entries.isEmpty() ? ByteString.EMPTY : entries.getLast().getKey());
    }
}
