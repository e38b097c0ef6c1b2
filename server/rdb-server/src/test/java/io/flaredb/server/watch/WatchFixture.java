package io.flaredb.server.watch;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.RegionEvent;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.StoreNode;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/** Writes and watches the only region of a store. */
final class WatchFixture {
    private WatchFixture() {}

    static RegionPeer region(StoreNode node) {
        return node.regions().iterator().next();
    }

    static WatchRegionRequest.Builder range(StoreNode node, String start, String end) {
        return WatchRegionRequest.newBuilder()
                .setContext(DirectCalls.contextOf(region(node)))
                .setStartKey(ByteString.copyFromUtf8(start))
                .setEndKey(ByteString.copyFromUtf8(end));
    }

    static RecordingWatch watch(StoreNode node, WatchRegionRequest.Builder request) {
        return new RecordingWatch(node, request, CallerIdentity.EMBEDDED);
    }

    static Command put(String key) {
        return put(key, 1);
    }

    static Command put(String key, int valueBytes) {
        return new Command.CasPut(
                Bytes.utf8(key), Bytes.wrap(new byte[valueBytes]), ExpiryChange.KEEP);
    }

    /** Applies the commands as one log entry. */
    static void write(StoreNode node, Command... commands) {
        List<RaftCommand.ClientCommand> parts =
                Stream.of(commands).<RaftCommand.ClientCommand>map(RaftCommand.Write::new).toList();
        region(node).propose(new RaftCommand.Batch(parts)).join();
    }

    /** Returns the position after a change. */
    static WatchPosition after(RegionEvent event) {
        return WatchPosition.newBuilder()
                .setLogIndex(event.getLogIndex())
                .setOrdinal(event.getOrdinal())
                .build();
    }

    /** Describes events like {@code put a@1}. */
    static List<String> describe(List<RegionEvent> events) {
        return events.stream()
                .map(event ->
                        "%s %s@%d"
                                .formatted(
                                        event.getType()
                                                .name()
                                                .replace("WATCH_EVENT_TYPE_", "")
                                                .toLowerCase(Locale.ROOT),
                                        event.getKey().toStringUtf8(),
                                        event.getVersion()))
                .toList();
    }
}
