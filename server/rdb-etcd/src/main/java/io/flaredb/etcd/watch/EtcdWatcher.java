package io.flaredb.etcd.watch;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.proto.Event;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchCreateRequest.FilterType;
import io.flaredb.server.watch.CatchUpReader;
import io.flaredb.server.watch.SharedPage;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * One watch of a stream. It has no queue: all its undelivered events before the end of the feed lie
 * between two positions of the history.
 */
final class EtcdWatcher implements CatchUpReader.Subscriber<ChangePosition> {
    /** A watcher stops searching the cache by itself after this many events of other keys. */
    private static final int MAX_SKIPPED_EVENTS = 1_024;

    /**
     * The search for a watcher's last event in a revision that exceeds a page. Watchers search
     * together, because a stream collects the events of only one watcher at a time.
     *
     * @param lastEventEnd the watcher has no event from this position to {@code reached}
     */
    private record Lookahead(ChangePosition lastEventEnd, ChangePosition reached) {}

    private final long id;
    private final KeyRange range;
    private final boolean wantsPuts;
    private final boolean wantsDeletes;
    private final boolean wantsPrevious;
    private final boolean wantsProgress;
    private final boolean acceptsFragments;
    private final KeySpaceState stateAtCreation;
    private final EtcdWatchStream stream;

    private ChangePosition next;
    private ChangePosition until = ChangePosition.startOf(0);
    private ChangePosition sparseUntil = until;
    private @Nullable Lookahead lookahead;
    private long oversizedRevision;
    private boolean hasSentInInterval;

    /** The lowest revision at which the client may resume on another stream. */
    private long resumeRevision;

    EtcdWatcher(
            long id,
            KeyRange range,
            WatchCreateRequest request,
            KeySpaceState state,
            EtcdWatchStream stream) {
        this.id = id;
        this.range = range;
        this.wantsPuts = !request.getFiltersList().contains(FilterType.NOPUT);
        this.wantsDeletes = !request.getFiltersList().contains(FilterType.NODELETE);
        this.wantsPrevious = request.getPrevKv();
        this.wantsProgress = request.getProgressNotify();
        this.acceptsFragments = request.getFragment();
        this.stateAtCreation = state;
        this.stream = stream;
        this.next =
                request.getStartRevision() <= 0
                        ? ChangePosition.after(state.getRevision())
                        : ChangePosition.startOf(request.getStartRevision());
        this.resumeRevision =
                request.getStartRevision() <= 0 ? state.getRevision() : request.getStartRevision();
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

    boolean acceptsFragments(long revision) {
        return acceptsFragments || revision == oversizedRevision;
    }

    /** Returns whether this watcher receives at least the data that another one receives. */
    boolean includes(EtcdWatcher other) {
        return range.intersect(other.range).equals(other.range)
                && (wantsPrevious || !other.wantsPrevious)
                && (wantsPuts || !other.wantsPuts)
                && (wantsDeletes || !other.wantsDeletes);
    }

    /** Fragments a revision that does not fit the memory. etcd's Go client joins any fragments. */
    void forceFragments(long revision) {
        oversizedRevision = revision;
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
        if (lookahead != null && !next.isBefore(lookahead.lastEventEnd())) {
            next = Comparators.max(next, lookahead.reached());
            lookahead = null;
        }
    }

    /** Records that a part of the history may have events for this watcher. Parts must ascend. */
    void markPending(ChangePosition from, ChangePosition before) {
        boolean wasIdle = !hasPending();
        if (wasIdle) {
            next = Comparators.max(next, from);
        }
        until = before;
        if (wasIdle && hasPending()) {
            stream.onPending(this);
        }
    }

    boolean passesFilters(Event event) {
        return event.getType() == Event.EventType.PUT ? wantsPuts : wantsDeletes;
    }

    /** Removes the previous value unless the watcher wants it and could have read it. */
    private Event adapt(Event event) {
        return event.hasPrevKv()
                        && (!wantsPrevious
                                || event.getKv().getModRevision()
                                        <= stateAtCreation.getCompactRevision())
                ? event.toBuilder().clearPrevKv().build()
                : event;
    }

    EtcdWatchStream stream() {
        return stream;
    }

    long versionBase() {
        return stateAtCreation.getVersionBase();
    }

    /** Previous values make a page much slower, so the other watchers have their own pages. */
    @Override
    public Object history() {
        return readsPrevious();
    }

    boolean readsPrevious() {
        return wantsPrevious && !isLookingAhead();
    }

    @Override
    public CatchUpReader.Backlog<ChangePosition> backlog() {
        if (lookahead == null) {
            return new CatchUpReader.Backlog<>(range, next, until);
        }
        return isLookingAhead()
                ? new CatchUpReader.Backlog<>(
                        range, lookahead.reached(), ChangePosition.after(next.revision()))
                : new CatchUpReader.Backlog<>(range, next, lookahead.lastEventEnd());
    }

    @Override
    public boolean acceptsPage() {
        return stream.acceptsPage(this);
    }

    @Override
    public void onPageLoaded() {
        stream.onPageLoaded(this);
    }

    private boolean isLookingAhead() {
        return lookahead != null && lookahead.reached().revision() == next.revision();
    }

    /** Returns whether shared pages are cheaper than the cache. */
    boolean isSparse() {
        return lookahead != null || next.isBefore(sparseUntil);
    }

    /** Returns the next events in a page, or null if the watcher has only looked ahead in it. */
    @Nullable EventSlice read(SharedPage<ChangePosition, Event> page, int maxBytes) {
        var backlog = backlog();
        ChangePosition end = Comparators.min(backlog.until(), page.end());
        var candidates = page.candidates(range, backlog.from(), end);
        boolean mayContinue =
                lookahead == null
                        && end.revision() == next.revision()
                        && end.revision() < until.revision();
        if (!mayContinue && !isLookingAhead()) {
            return slice(candidates, end, maxBytes);
        }
        var own = candidates.stream().filter(this::matches).toList();
        if (!own.isEmpty()) {
            next = lookahead == null ? own.getFirst().position() : next;
            lookahead = new Lookahead(own.getLast().position().next(), end);
        } else if (lookahead != null) {
            lookahead = new Lookahead(lookahead.lastEventEnd(), end);
        } else {
            next = end;
        }
        return null;
    }

    /**
     * Returns the first own events among the items before a position, up to the one that reaches a
     * size.
     */
    EventSlice slice(
            Collection<SharedPage.Item<ChangePosition, Event>> items,
            ChangePosition end,
            int maxBytes) {
        List<Event> events = new ArrayList<>();
        long sizeBytes = 0;
        int skipped = 0;
        for (var item : items) {
            if (matches(item)) {
                if (sizeBytes >= maxBytes) {
                    return new EventSlice(events, item.position());
                }
                events.add(adapt(item.event()));
                sizeBytes += EventSlice.memoryOf(events.getLast());
            } else if (++skipped > MAX_SKIPPED_EVENTS + SharedPage.SPARSE_RATIO * events.size()
                    && !isSparse()) {
                sparseUntil = until;
                return new EventSlice(events, item.position());
            }
        }
        return new EventSlice(events, end);
    }

    private boolean matches(SharedPage.Item<ChangePosition, Event> item) {
        return range.contains(Objects.requireNonNull(item.key())) && passesFilters(item.event());
    }

    void onEventsSent(long lastRevision) {
        hasSentInInterval = true;
        resumeRevision = lastRevision + 1;
    }

    /**
     * Returns whether the client would resume at a compacted revision, unless a progress
     * notification moves it to a later one. Other clients get none, since they have not asked.
     */
    boolean needsProgressToResume(long deliveredRevision, long readableRevision) {
        return resumeRevision < readableRevision && resumeRevision <= deliveredRevision;
    }

    /** Counts a progress interval. Returns whether a notification at a revision is due. */
    boolean endInterval(long revision) {
        boolean wasIdle = !hasSentInInterval;
        hasSentInInterval = false;
        return wantsProgress && wasIdle && !hasPending() && !isAheadOf(revision);
    }

    boolean isAheadOf(long revision) {
        return next.revision() > revision + 1;
    }
}
