package io.flaredb.client.admin;

import io.flaredb.bytes.Bytes;
import java.time.Duration;
import java.util.List;

/**
 * The settings that control a cluster's replication and its regions.
 *
 * @param replicas the number of replicas that each region should have, or 0 before the cluster has
 *     been initialized
 * @param pdMembers the number of members that the placement driver maintains, or 0 if an operator
 *     manages the members
 * @param maxStoreDownTime the time without a heartbeat after which a store's replicas are rebuilt
 *     on other stores. It is an option of the process that leads the placement driver.
 * @param clusterVersion the version that all stores and members support, which enables new
 *     features. The placement driver raises it at the end of a rolling upgrade, and never lowers
 *     it.
 * @param regionMaxSizeBytes the size above which a region is split; 0 in an embedded store, which
 *     neither splits nor merges by itself
 * @param regionMergeDelay how long after a split a region is not merged automatically
 * @param protectedPrefixes the prefixes whose keys stay in one region, in key order
 */
public record ClusterSettings(
        int replicas,
        int pdMembers,
        Duration maxStoreDownTime,
        int clusterVersion,
        long regionMaxSizeBytes,
        Duration regionMergeDelay,
        List<Bytes> protectedPrefixes) {
    public ClusterSettings {
        protectedPrefixes = List.copyOf(protectedPrefixes);
    }
}
