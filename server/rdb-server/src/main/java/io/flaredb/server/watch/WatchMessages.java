package io.flaredb.server.watch;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.proto.kv.WatchEventType;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.server.history.HistoryEvent;
import io.flaredb.server.history.HistoryPosition;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.storage.cas.CasEntry;
import org.jspecify.annotations.Nullable;

/** Converts changes, positions and errors to the messages of a watch stream. Copies no value. */
final class WatchMessages {
    static final WatchRegionResponse HISTORY_LOST =
            WatchRegionResponse.newBuilder().setHistoryLost(true).build();

    private WatchMessages() {}

    /** Converts the change of a single key. */
    static RegionEvent event(HistoryEvent event) {
        if (!(event.change() instanceof KvChange.OfKey change)) {
            throw new IllegalArgumentException("a range deletion is not an event");
        }
        RegionEvent.Builder message = event(change.key(), change.version(), event.after());
        if (change instanceof KvChange.Put put) {
            return message.setType(WatchEventType.WATCH_EVENT_TYPE_PUT)
                    .setValue(ByteStrings.toProto(put.value()))
                    .build();
        }
        boolean hasExpired = change instanceof KvChange.Expire;
        return message.setType(
                        hasExpired
                                ? WatchEventType.WATCH_EVENT_TYPE_EXPIRE
                                : WatchEventType.WATCH_EVENT_TYPE_DELETE)
                .build();
    }

    static RegionEvent initialEvent(CasEntry entry, HistoryPosition position) {
        return event(entry.key(), entry.version(), position)
                .setType(WatchEventType.WATCH_EVENT_TYPE_PUT)
                .setValue(ByteStrings.toProto(entry.value()))
                .setInitial(true)
                .build();
    }

    private static RegionEvent.Builder event(Bytes key, long version, HistoryPosition after) {
        return RegionEvent.newBuilder()
                .setKey(ByteStrings.toProto(key))
                .setVersion(version)
                .setLogIndex(after.logIndex())
                .setOrdinal(after.ordinal());
    }

    static WatchPosition position(
            long versionBase, HistoryPosition position, @Nullable Bytes scanKey) {
        WatchPosition.Builder message =
                WatchPosition.newBuilder()
                        .setVersionBase(versionBase)
                        .setLogIndex(position.logIndex())
                        .setOrdinal(position.ordinal());
        if (scanKey != null) {
            message.setScanKey(ByteStrings.toProto(scanKey));
        }
        return message.build();
    }

    /** Ends a stream with the region error or the failure that an exception represents. */
    static void end(WatchSink<WatchRegionResponse> sink, Throwable cause) {
        RegionError error = RequestFailure.regionErrorOf(cause);
        if (error != null) {
            sink.send(WatchRegionResponse.newBuilder().setRegionError(error).build());
            sink.complete();
        } else {
            sink.fail(RequestFailure.of(cause));
        }
    }
}
