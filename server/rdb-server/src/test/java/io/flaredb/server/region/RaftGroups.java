package io.flaredb.server.region;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.storage.meta.RegionBounds;

/** Gives the tests of other packages access to a replica's Raft group. */
public final class RaftGroups {
    private RaftGroups() {}

    /** Compacts a replica's log and waits for the result. */
    public static void compactLog(RegionPeer peer) {
        peer.group().snapshot().join();
    }

    /** Changes a region's range through its log, and waits until the leader has applied it. */
    public static RegionBounds changeRange(RegionPeer leader, String start, String end) {
        RegionBounds next =
                new RegionBounds(
                        leader.epochVersion() + 1,
                        new KeyRange(Bytes.utf8(start), Bytes.utf8(end)));
        leader.propose(new RaftCommand.ChangeRange(next)).join();
        return next;
    }
}
