package io.flaredb.console.cluster;

import io.flaredb.bytes.KeyRange;
import io.flaredb.console.cluster.LocalNodeCache.NodeReport;
import io.flaredb.console.cluster.LocalNodeCache.RateSample;
import io.flaredb.rpc.monitor.ProcessUsage;
import io.flaredb.rpc.monitor.ServerStatus.LocalReplica;
import io.flaredb.rpc.monitor.ServerStatus.LocalStore;
import io.flaredb.rpc.monitor.ServerStatus.PeerContact;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The part of the overview page that describes the serving node. It contains no keys.
 *
 * @param store empty if the node is only a member of the placement driver
 */
public record NodeOverview(
        String address,
        ProcessUsage process,
        List<PeerContact> peers,
        List<RateSample> activity,
        Optional<StoreSummary> store) {
    static final int MAX_REPLICAS = 50;

    /**
     * The node's store. The counts include all replicas.
     *
     * @param replicas the first replicas of the regions that the user may read, leaderless ones
     *     first
     */
    public record StoreSummary(
            long id,
            boolean started,
            long availableBytes,
            int replicaCount,
            int leaderlessCount,
            List<ReplicaRow> replicas) {}

    /** A replica, without the boundaries of its region. */
    public record ReplicaRow(long region, List<Long> stores, OptionalLong leader) {}

    /** Returns the view of a user who may read the given ranges. */
    public static NodeOverview of(NodeReport report, List<KeyRange> readable) {
        return new NodeOverview(
                report.status().address(),
                report.process(),
                report.status().peers(),
                report.activity(),
                report.status().store().map(store -> summarize(store, readable)));
    }

    private static StoreSummary summarize(LocalStore store, List<KeyRange> readable) {
        List<LocalReplica> all = store.replicas();
        return new StoreSummary(
                store.id(),
                store.started(),
                store.availableBytes(),
                all.size(),
                (int) all.stream().filter(replica -> replica.leaderStoreId().isEmpty()).count(),
                all.stream()
                        .filter(replica ->
                                readable.stream()
                                        .anyMatch(
                                                part -> !part.intersect(replica.range()).isEmpty()))
                        .sorted(
                                Comparator.comparing((LocalReplica replica) ->
                                                replica.leaderStoreId().isPresent())
                                        .thenComparingLong(LocalReplica::regionId))
                        .limit(MAX_REPLICAS)
                        .map(replica ->
                                new ReplicaRow(
                                        replica.regionId(),
                                        replica.storeIds(),
                                        replica.leaderStoreId()))
                        .toList());
    }
}
