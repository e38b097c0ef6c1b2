package io.flaredb.rpc.monitor;

import com.google.common.collect.Maps;
import io.flaredb.bytes.KeyRange;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The state that a server knows without a quorum. Immutable.
 *
 * @param address the advertised address
 * @param peers the other servers that it last knew, ordered by address
 * @param store empty if the server is only a member of the placement driver
 */
public record ServerStatus(String address, List<PeerContact> peers, Optional<LocalStore> store) {

    /** The result of the last ping of another server. */
    public enum Reachability {
        REACHABLE,
        UNREACHABLE,
        /** In a large cluster, a server pings only its neighbors. */
        NOT_PROBED
    }

    /** Another server, by its advertised address. */
    public record PeerContact(String address, Reachability reachability) {}

    /**
     * The store of a server.
     *
     * @param id 0 until the store has joined a cluster
     * @param started false until the placement driver has accepted this process. The replicas are
     *     then only on disk.
     * @param availableBytes the free space of its disk
     */
    public record LocalStore(
            long id,
            boolean started,
            long availableBytes,
            RequestTotals requests,
            List<LocalReplica> replicas) {}

    /**
     * A replica on the store.
     *
     * @param storeIds the stores of all replicas of the region
     * @param leaderStoreId empty if the replica knows no leader
     */
    public record LocalReplica(
            long regionId, KeyRange range, List<Long> storeIds, OptionalLong leaderStoreId) {}

    /** The requests since the start of the store. Removing a replica may lower the first two. */
    public record RequestTotals(
            long reads, long writes, long failed, Map<String, Long> rejected, long conflicts) {

        /** Returns the rejections since an earlier total, without the reasons that have none. */
        public Map<String, Long> rejectedSince(RequestTotals before) {
            Map<String, Long> added =
                    Maps.transformEntries(
                            rejected,
                            (reason, count) -> count - before.rejected.getOrDefault(reason, 0L));
            return Map.copyOf(Maps.filterValues(added, count -> count > 0));
        }
    }
}
