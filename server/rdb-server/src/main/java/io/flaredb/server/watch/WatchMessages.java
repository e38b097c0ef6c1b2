package io.flaredb.server.watch;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.proto.kv.WatchEventType;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionResponse;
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
        HistoryPosition after = event.after();
        return switch (event.change()) {
            case KvChange.Put put ->
                    event(WatchEventType.WATCH_EVENT_TYPE_PUT, put.key(), put.version(), after)
                            .setValue(wrap(put.value()))
                            .build();
            case KvChange.Delete delete ->
                    event(
                                    WatchEventType.WATCH_EVENT_TYPE_DELETE,
                                    delete.key(),
                                    delete.version(),
                                    after)
                            .build();
            case KvChange.Expire expire ->
                    event(
                                    WatchEventType.WATCH_EVENT_TYPE_EXPIRE,
                                    expire.key(),
                                    expire.version(),
                                    after)
                            .build();
            case KvChange.DeleteRange unused ->
                    throw new IllegalArgumentException("a range deletion is not an event");
        };
    }

    static RegionEvent initialEvent(CasEntry entry, HistoryPosition position) {
        return event(WatchEventType.WATCH_EVENT_TYPE_PUT, entry.key(), entry.version(), position)
                .setValue(wrap(entry.value()))
                .setInitial(true)
                .build();
    }

    private static RegionEvent.Builder event(
            WatchEventType type, Bytes key, long version, HistoryPosition after) {
        return RegionEvent.newBuilder()
                .setType(type)
                .setKey(wrap(key))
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
            message.setScanKey(wrap(scanKey));
        }
        return message.build();
    }

    /** Ends a stream with the region error or the failure that an exception represents. */
    static void end(WatchSink sink, Throwable cause) {
        RegionError error = RequestFailure.regionErrorOf(cause);
        if (error != null) {
            sink.send(WatchRegionResponse.newBuilder().setRegionError(error).build());
            sink.complete();
        } else if (cause instanceof WatchRejectedException rejected) {
            sink.fail(rejected.failure());
        } else {
            sink.fail(RequestFailure.of(cause));
        }
    }

    private static ByteString wrap(Bytes bytes) {
        return UnsafeByteOperations.unsafeWrap(bytes.unsafeArray());
    }
}
