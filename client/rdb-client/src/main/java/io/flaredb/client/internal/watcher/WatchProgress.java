package io.flaredb.client.internal.watcher;

import static io.flaredb.client.internal.spi.KvMessageMapper.toBytes;
import static io.flaredb.client.internal.spi.KvMessageMapper.toProto;

import com.google.common.collect.Lists;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.internal.cursor.CursorState;
import io.flaredb.client.internal.cursor.LazyCursor;
import io.flaredb.client.internal.cursor.SubrangeState;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;

/**
 * Tracks the position of a watch in each subrange, and converts the responses of regions into
 * events with cursors. A subrange is identified by its start key. Not thread-safe.
 */
final class WatchProgress {
    private final long clusterId;
    private final Consumer<WatchEvent> events;
    private boolean syncPending;

    /** Replaced on every change, because cursors share it. */
    private List<SubrangeState> subranges;

    WatchProgress(CursorState start, Consumer<WatchEvent> events) {
        this.clusterId = start.clusterId();
        this.syncPending = start.syncPending();
        this.subranges = start.subranges();
        this.events = events;
    }

    WatchCursor cursor() {
        CursorState state = new CursorState(clusterId, syncPending, subranges);
        return new LazyCursor(() -> state);
    }

    /** Returns whether an initial state or a resync is incomplete. */
    boolean isLoading() {
        return syncPending;
    }

    SubrangeState subrange(Bytes start) {
        return subranges.get(indexOf(start));
    }

    /** Returns the request that continues a subrange in the region that contains its start. */
    static WatchRegionRequest request(SubrangeState subrange, RegionRef region) {
        KeyRange range = subrange.range().intersect(region.range());
        WatchRegionRequest.Builder request =
                WatchRegionRequest.newBuilder()
                        .setContext(region.context())
                        .setStartKey(toProto(range.startInclusive()))
                        .setEndKey(toProto(range.endExclusive()));
        Bytes scanFrom = subrange.narrowedTo(range).scanFrom();
        if (!subrange.hasPosition()) {
            return request.setInitialState(scanFrom != null).build();
        }
        WatchPosition.Builder position =
                WatchPosition.newBuilder()
                        .setVersionBase(subrange.versionBase())
                        .setLogIndex(subrange.index())
                        .setOrdinal(subrange.ordinal());
        if (scanFrom != null) {
            position.setScanKey(toProto(scanFrom));
        }
        return request.setPosition(position).build();
    }

    /**
     * Splits a subrange at the end of the region that contains its start.
     *
     * @return whether the subrange extended beyond the region
     */
    boolean split(Bytes start, KeyRange region) {
        int index = indexOf(start);
        SubrangeState whole = subranges.get(index);
        KeyRange left = whole.range().intersect(region);
        if (left.equals(whole.range())) {
            return false;
        }
        KeyRange right = new KeyRange(left.endExclusive(), whole.range().endExclusive());
        List<SubrangeState> split = replaced(subranges, index, whole.narrowedTo(left));
        split.add(index + 1, whole.narrowedTo(right));
        subranges = split;
        return true;
    }

    /**
     * Unites two adjacent subranges if a response takes one of them to the position of the other.
     * It then emits the events up to that position, and drops the rest.
     *
     * @return whether they are united
     */
    boolean advanceAndUnite(Bytes start, WatchRegionResponse response, Bytes neighborStart) {
        SubrangeState own = subrange(start);
        SubrangeState neighbor = subrange(neighborStart);
        long target = neighbor.index();
        if (own.scanFrom() != null
                || neighbor.scanFrom() != null
                || own.versionBase() != neighbor.versionBase()
                || neighbor.ordinal() != 0
                || !isAtMost(own.index(), own.ordinal(), target)
                || response.getPosition().getLogIndex() < target) {
            return false;
        }
        advance(
                start,
                WatchRegionResponse.newBuilder()
                        .addAllEvents(
                                response.getEventsList().stream()
                                        .filter(event ->
                                                isAtMost(
                                                        event.getLogIndex(),
                                                        event.getOrdinal(),
                                                        target))
                                        .toList())
                        .setPosition(
                                response.getPosition().toBuilder()
                                        .setLogIndex(target)
                                        .clearOrdinal())
                        .build());
        int left = Math.min(indexOf(start), indexOf(neighborStart));
        KeyRange both =
                new KeyRange(
                        subranges.get(left).range().startInclusive(),
                        subranges.get(left + 1).range().endExclusive());
        List<SubrangeState> united =
                replaced(
                        subranges,
                        left,
                        new SubrangeState(
                                both, own.regionId(), own.versionBase(), target, 0, null));
        united.remove(left + 1);
        subranges = united;
        return true;
    }

    /** Returns whether a position is at or before the start of a log entry. */
    private static boolean isAtMost(long index, long ordinal, long entry) {
        return index < entry || (index == entry && ordinal == 0);
    }

    /** Sets the position of a subrange without emitting an event. */
    void moveTo(Bytes start, long regionId, WatchPosition position) {
        int index = indexOf(start);
        KeyRange range = subranges.get(index).range();
        SubrangeState moved =
                new SubrangeState(
                        range,
                        regionId,
                        position.getVersionBase(),
                        position.getLogIndex(),
                        position.getOrdinal(),
                        position.hasScanKey() ? toBytes(position.getScanKey()) : null);
        subranges = replaced(subranges, index, moved.narrowedTo(range));
    }

    /** Emits the events of a response, and {@code Synced} if it completes the last scan. */
    void advance(Bytes start, WatchRegionResponse response) {
        int index = indexOf(start);
        SubrangeState before = subranges.get(index);
        Bytes scanFrom = before.scanFrom();
        WatchPosition end = response.getPosition();
        for (int i = 0; i < response.getEventsCount(); i++) {
            RegionEvent event = response.getEvents(i);
            Bytes key = toBytes(event.getKey());
            if (event.getInitial()) {
                // The last key ends the scan, so its cursor replays the changes of all keys.
                boolean endsScan =
                        i == response.getEventsCount() - 1
                                && !end.hasScanKey()
                                && end.getLogIndex() == event.getLogIndex()
                                && end.getOrdinal() == event.getOrdinal();
                scanFrom = endsScan ? null : key.next();
            }
            SubrangeState after =
                    new SubrangeState(
                            before.range(),
                            before.regionId(),
                            end.getVersionBase(),
                            event.getLogIndex(),
                            event.getOrdinal(),
                            scanFrom);
            events.accept(toEvent(event, key, cursorWith(index, after)));
        }
        moveTo(start, before.regionId(), end);
        if (syncPending && subranges.stream().allMatch(each -> each.scanFrom() == null)) {
            syncPending = false;
            events.accept(new WatchEvent.Synced(cursor()));
        }
    }

    /** Restarts a subrange with its current state, because its history is unavailable. */
    void resync(Bytes start) {
        int index = indexOf(start);
        SubrangeState lost = subranges.get(index);
        subranges = replaced(subranges, index, SubrangeState.unpositioned(lost.range(), true));
        syncPending = true;
        if (!lost.isUnscanned()) { // otherwise the application has nothing to discard
            events.accept(new WatchEvent.Resync(lost.range(), cursor()));
        }
    }

    /** Returns a cursor that copies the list of subranges only if it is used. */
    private WatchCursor cursorWith(int index, SubrangeState subrange) {
        long cluster = clusterId;
        boolean pending = syncPending;
        List<SubrangeState> others = subranges;
        return new LazyCursor(() ->
                new CursorState(
                        cluster,
                        pending,
                        replaced(others, index, subrange.narrowedTo(subrange.range()))));
    }

    private static WatchEvent toEvent(RegionEvent event, Bytes key, WatchCursor cursor) {
        long version = event.getVersion();
        return switch (event.getType()) {
            case WATCH_EVENT_TYPE_PUT ->
                    new WatchEvent.Put(
                            key, version, toBytes(event.getValue()), event.getInitial(), cursor);
            case WATCH_EVENT_TYPE_DELETE -> new WatchEvent.Delete(key, version, cursor);
            case WATCH_EVENT_TYPE_EXPIRE -> new WatchEvent.Expire(key, version, cursor);
            default ->
                    throw new CorruptionException(
                            "the store sent a watch event of type "
                                    + event.getTypeValue()
                                    + ", which this client does not know; upgrade the client");
        };
    }

    private int indexOf(Bytes start) {
        return Collections.binarySearch(
                Lists.transform(subranges, each -> each.range().startInclusive()), start);
    }

    private static List<SubrangeState> replaced(
            List<SubrangeState> subranges, int index, SubrangeState subrange) {
        List<SubrangeState> copy = new ArrayList<>(subranges);
        copy.set(index, subrange);
        return copy;
    }
}
