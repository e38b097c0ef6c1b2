package io.flaredb.server.watch;

import com.google.common.collect.Comparators;
import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.server.history.HistoryEvent;
import io.flaredb.server.history.HistoryPosition;
import io.flaredb.storage.cas.CasEntry;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The state of one established watch of a region. It holds a position instead of a queue, and reads
 * its events from the region's history whenever its stream can take a response. Events that are no
 * longer cached, or lie far apart, come from the pages of a {@link CatchUpReader}.
 *
 * <p>The initial state is read in pages, each at its own applied index. Before a page, the watcher
 * delivers the changes up to that index for the keys of the earlier pages. The client's state below
 * the scan key is therefore exact at every position. Confined to the dispatcher's thread.
 */
final class Watcher {
    /** An upper bound of the encoded size of an event without its key and value. */
    static final int EVENT_OVERHEAD_BYTES = 48;

    private static final KeyRange NO_KEYS = new KeyRange(Bytes.EMPTY.next(), Bytes.EMPTY.next());

    private final RegionWatchers region;
    private final KeyRange range;
    private final long versionBase;
    private final Runnable onWork;

    /** All relevant changes before this position have been delivered. */
    private HistoryPosition position;

    /** The position after the last relevant change that was dispatched, if it is undelivered. */
    private @Nullable HistoryPosition pendingUntil;

    private @Nullable Bytes scanKey; // null unless the initial state is incomplete
    private boolean scanning; // from the start of a scan until its page is delivered
    private WatchPageReader.@Nullable Page page;
    private boolean needsBacklog; // until a page of the backlog is loaded

    /**
     * Before this position, the cache has too few relevant changes to search it for one watcher.
     */
    private HistoryPosition sparseUntil;

    private boolean historyLost;

    /**
     * Creates a watcher at the end of the history.
     *
     * @param scanKey where the initial state continues, or null if there is none to read
     * @param onWork called when the watcher may have something to send
     */
    Watcher(RegionWatchers region, KeyRange range, @Nullable Bytes scanKey, Runnable onWork) {
        this.region = region;
        this.range = range;
        this.versionBase = region.versionBase();
        this.position = region.dispatched();
        this.sparseUntil = position;
        this.scanKey = scanKey;
        this.onWork = onWork;
    }

    /**
     * Moves a new watcher to the position that its client has stored.
     *
     * @param logEnd the position after this leader's log
     */
    void resumeAt(WatchPosition stored, HistoryPosition logEnd) {
        position = new HistoryPosition(stored.getLogIndex(), stored.getOrdinal());
        // A position beyond a leader's log stems from writes that the region has lost.
        historyLost =
                stored.getVersionBase() != versionBase
                        || logEnd.isBefore(position)
                        || region.peer().history().hasGap(scannedRange(), position);
        pendingUntil = position.isBefore(region.dispatched()) ? region.dispatched() : null;
    }

    RegionWatchers region() {
        return region;
    }

    KeyRange range() {
        return range;
    }

    /** Receives a dispatched change, which may be outside the range. */
    void onChange(HistoryEvent event, HistoryPosition before, HistoryPosition after) {
        // The page that is being read may be older than this change, and may contain its key.
        if (before.isBefore(position) || !event.affects(scanning ? range : scannedRange())) {
            return;
        }
        if (pendingUntil == null) {
            position = before;
            onWork.run();
        }
        pendingUntil = after;
    }

    /** Learns that the changes up to a position left the cache before they were dispatched. */
    void onUnknownChanges(HistoryPosition until) {
        position = currentPosition();
        if (position.isBefore(until)) {
            pendingUntil = until;
            onWork.run();
        }
    }

    void onHistoryLost() {
        position = currentPosition();
        historyLost = true;
        onWork.run();
    }

    /** Returns whether changes that the watcher needs are gone. It then has no more events. */
    boolean isHistoryLost() {
        return historyLost;
    }

    /** Returns the part of the range whose initial state has been delivered. */
    private KeyRange scannedRange() {
        if (scanKey == null) {
            return range;
        }
        return scanKey.isEmpty() ? NO_KEYS : new KeyRange(range.startInclusive(), scanKey);
    }

    boolean needsBacklog() {
        return needsBacklog && !historyLost;
    }

    CatchUpReader.Backlog<HistoryPosition> backlog() {
        return new CatchUpReader.Backlog<>(scannedRange(), position, readLimit());
    }

    void onBacklogLoaded() {
        needsBacklog = false;
    }

    /** Returns whether the next {@link #read} delivers changes, and starts before a position. */
    boolean hasChangesBefore(HistoryPosition end) {
        return hasChanges() && position.isBefore(end);
    }

    private boolean hasChanges() {
        return pendingUntil != null && (page == null || position.isBefore(page.position()));
    }

    /** Returns the position up to which changes are delivered next. */
    private HistoryPosition readLimit() {
        HistoryPosition until = Objects.requireNonNull(pendingUntil);
        return page == null ? until : Comparators.min(until, page.position());
    }

    /** Returns whether the watcher has delivered its changes and is ready for the next page. */
    boolean needsPage() {
        return scanKey != null && !scanning && pendingUntil == null && !historyLost;
    }

    /** Returns the range of the next page, and delivers nothing until {@link #onPage}. */
    KeyRange beginScan() {
        scanning = true;
        return new KeyRange(Objects.requireNonNull(scanKey), range.endExclusive());
    }

    void onPage(WatchPageReader.Page read) {
        page = read;
        // Storage commits an entry shortly before the history receives it.
        region.whenDispatched(read.position(), onWork);
    }

    boolean isScanning() {
        return scanning;
    }

    /** Returns the size of the initial state that waits for delivery. */
    long pageBytes() {
        return page == null ? 0 : page.sizeBytes();
    }

    /** Returns whether {@link #read} can advance the watcher. */
    boolean hasWork() {
        if (historyLost || needsBacklog) {
            return false;
        }
        return scanning
                ? page != null && !region.dispatched().isBefore(page.position())
                : pendingUntil != null;
    }

    /**
     * Adds the next events to a response. The watcher must have work.
     *
     * @param loaded a page of the backlog, if the watcher has one
     * @param maxBytes the size at which the response ends. It does not apply to a page
     * @param mayExceed whether the first event may be larger than that
     * @return false if the watcher could not advance, because the next event is too large
     */
    boolean read(
            WatchRegionResponse.Builder response,
            @Nullable SharedPage<HistoryPosition, HistoryEvent> loaded,
            int maxBytes,
            boolean mayExceed) {
        if (!hasChanges()) {
            addPage(response, Objects.requireNonNull(page));
            return true;
        }
        HistoryPosition until = readLimit();
        List<HistoryEvent> events;
        HistoryPosition end;
        if (loaded != null) {
            end = Comparators.min(until, loaded.end());
            events =
                    Lists.transform(
                            loaded.candidates(scannedRange(), position, end),
                            SharedPage.Item::event);
        } else {
            events = position.isBefore(sparseUntil) ? null : region.read(position, until);
            if (events == null) {
                needsBacklog = true;
                return true;
            }
            end = events.isEmpty() ? until : events.getLast().after();
        }
        int done = addEvents(response, events, maxBytes, mayExceed);
        if (done >= RegionWatchers.READ_BATCH
                && response.getEventsCount() * SharedPage.SPARSE_RATIO < done) {
            sparseUntil = until;
        }
        advance(events, done, end);
        return done == events.size() || response.getEventsCount() > 0 || historyLost;
    }

    /** Moves past the first {@code done} events, or to {@code end} if those are all. */
    private void advance(List<HistoryEvent> events, int done, HistoryPosition end) {
        position = done < events.size() ? events.get(done).before() : end;
        if (!position.isBefore(Objects.requireNonNull(pendingUntil))) {
            pendingUntil = null;
        }
    }

    /** Returns the number of leading events that were added or are irrelevant. */
    private int addEvents(
            WatchRegionResponse.Builder response,
            List<HistoryEvent> events,
            int maxBytes,
            boolean mayExceed) {
        KeyRange scanned = scannedRange();
        long bytes = 0;
        for (int i = 0; i < events.size(); i++) {
            HistoryEvent event = events.get(i);
            if (!event.affects(scanned)) {
                continue;
            }
            if (event.change() instanceof KvChange.DeleteRange) { // too many keys to list
                historyLost = true;
                return i;
            }
            RegionEvent message = region.encode(event);
            bytes += message.getSerializedSize();
            if (bytes > maxBytes && !(mayExceed && response.getEventsCount() == 0)) {
                return i;
            }
            response.addEvents(message);
        }
        return events.size();
    }

    private void addPage(WatchRegionResponse.Builder response, WatchPageReader.Page ready) {
        // No key of the range has changed between the page's position and this one.
        HistoryPosition current = currentPosition();
        for (CasEntry entry : ready.entries()) {
            response.addEvents(WatchMessages.initialEvent(entry, current));
        }
        scanKey = ready.resumeKey();
        scanning = false;
        page = null;
    }

    /** Returns the position after all delivered events. It never passes an undelivered event. */
    WatchPosition progress() {
        return WatchMessages.position(versionBase, currentPosition(), scanKey);
    }

    /** Returns whether the initial state and the changes before a position are delivered. */
    boolean hasReached(HistoryPosition end) {
        return scanKey == null && !currentPosition().isBefore(end);
    }

    private HistoryPosition currentPosition() {
        return pendingUntil != null || historyLost
                ? position
                : Comparators.max(position, region.dispatched());
    }
}
