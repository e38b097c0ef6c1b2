package io.flaredb.etcd.watch;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.HistoryPage;
import io.flaredb.etcd.proto.HistoryRequest;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchCreateRequest.FilterType;
import io.flaredb.rpc.ByteStrings;
import java.util.function.Consumer;

/**
 * One watch of a stream. It has no queue: all its undelivered events before the end of the feed lie
 * between two positions of the history.
 */
final class EtcdWatcher {
    private final long id;
    private final KeyRange range;
    private final boolean wantsPuts;
    private final boolean wantsDeletes;
    private final boolean wantsPrevious;
    private final boolean wantsProgress;
    private final boolean acceptsFragments;
    private final KeySpaceState stateAtCreation;
    private final Consumer<EtcdWatcher> onPending;

    private ChangePosition next;
    private ChangePosition until = ChangePosition.startOf(0);
    private int silentIntervals;

    /**
     * Creates a watcher.
     *
     * @param onPending called when an idle watcher gets an event to deliver
     */
    EtcdWatcher(
            long id,
            KeyRange range,
            WatchCreateRequest request,
            KeySpaceState state,
            Consumer<EtcdWatcher> onPending) {
        this.id = id;
        this.range = range;
        this.wantsPuts = !request.getFiltersList().contains(FilterType.NOPUT);
        this.wantsDeletes = !request.getFiltersList().contains(FilterType.NODELETE);
        this.wantsPrevious = request.getPrevKv();
        this.wantsProgress = request.getProgressNotify();
        this.acceptsFragments = request.getFragment();
        this.stateAtCreation = state;
        this.onPending = onPending;
        this.next =
                request.getStartRevision() <= 0
                        ? ChangePosition.after(state.getRevision())
                        : ChangePosition.startOf(request.getStartRevision());
    }

    long id() {
        return id;
    }

    KeyRange range() {
        return range;
    }

    boolean wantsPrevious() {
        return wantsPrevious;
    }

    boolean acceptsFragments() {
        return acceptsFragments;
    }

    ChangePosition next() {
        return next;
    }

    ChangePosition until() {
        return until;
    }

    boolean hasPending() {
        return next.isBefore(until);
    }

    void moveTo(ChangePosition position) {
        next = position;
    }

    /** Records that a part of the history may have events for this watcher. Parts must ascend. */
    void markPending(ChangePosition from, ChangePosition before) {
        boolean wasIdle = !hasPending();
        if (wasIdle) {
            next = Comparators.max(next, from);
        }
        until = before;
        if (wasIdle && hasPending()) {
            onPending.accept(this);
        }
    }

    boolean passesFilters(Event event) {
        return event.getType() == Event.EventType.PUT ? wantsPuts : wantsDeletes;
    }

    /** Removes the previous value unless the watcher wants it and could have read it. */
    Event adapt(Event event) {
        return event.hasPrevKv()
                        && (!wantsPrevious
                                || event.getKv().getModRevision()
                                        <= stateAtCreation.getCompactRevision())
                ? event.toBuilder().clearPrevKv().build()
                : event;
    }

    HistoryRequest pageRequest(int maxBytes) {
        return HistoryRequest.newBuilder()
                .setFromRevision(next.revision())
                .setFromOrdinal(next.ordinal())
                .setUntilRevision(until.revision())
                .setUntilOrdinal(until.ordinal())
                .setStartKey(ByteStrings.toProto(range.startInclusive()))
                .setEndKey(ByteStrings.toProto(range.endExclusive()))
                .setPrevKv(wantsPrevious)
                .setMaxBytes(maxBytes)
                .setVersionBase(stateAtCreation.getVersionBase())
                .build();
    }

    EventSlice sliceOf(HistoryPage page) {
        return new EventSlice(
                page.getEventsList().stream().filter(this::passesFilters).map(this::adapt).toList(),
                EventSlice.nextOf(page));
    }

    void onEventsSent() {
        silentIntervals = 0;
    }

    /** Counts a progress interval. Returns whether a notification at a revision is due. */
    boolean endInterval(long revision) {
        silentIntervals = Math.min(2, silentIntervals + 1); // the first one is incomplete
        return wantsProgress
                && silentIntervals == 2
                && !hasPending()
                && next.revision() <= revision + 1;
    }
}
