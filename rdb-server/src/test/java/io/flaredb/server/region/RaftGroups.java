package io.flaredb.server.region;

/** Gives the tests of other packages access to a replica's Raft group. */
public final class RaftGroups {
    private RaftGroups() {}

    /** Compacts a replica's log and waits for the result. */
    public static void compactLog(RegionPeer peer) {
        peer.group().snapshot().join();
    }
}
