package io.flaredb.client.admin;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RawKv;
import io.flaredb.client.RequestRejectedException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Cluster metadata from the placement driver, and administrative operations on stores and regions.
 * Timeouts, errors and thread safety are the same as in {@link RawKv}.
 *
 * <p>A region's leader executes one membership change or leadership transfer at a time. After an
 * {@link OutcomeUnknownException} the change may have been applied or may still be applied; call
 * {@link #regions} to find out. A request for a change that is already in effect succeeds and does
 * nothing. An invalid request, such as adding a peer on an unknown store, throws {@link
 * InvalidRequestException}. Unless a method says otherwise, an embedded store rejects such changes
 * with {@link RequestRejectedException}.
 */
public interface Cluster {
    /**
     * Returns the cluster ID, a random unsigned number that is assigned at creation and is never 0.
     */
    long clusterId();

    /**
     * Checks whether the placement driver has a leader and every region can serve writes.
     *
     * <p>The check allocates one timestamp, and asks each region's leader to confirm its majority
     * and its disk space. It writes no data. Each of these probes waits for at most 5 s, or 40% of
     * the remaining timeout. If that time is too short to reach all regions, the others are
     * reported as in {@link #regions}.
     *
     * @throws io.flaredb.client.UnavailableException if no endpoint responds
     */
    ClusterHealth health();

    /**
     * Returns the members of the placement driver (PD), ordered by ID. An embedded store has one.
     *
     * @throws io.flaredb.client.UnavailableException if PD has no leader
     */
    List<PdMemberInfo> pdMembers();

    /**
     * Makes a running {@code flaredb pd --join} or {@code flaredb node} process a PD member, and
     * waits until it votes. Adding a member again has no effect.
     *
     * @param address the advertised "host:port" of the process
     * @return the member ID
     * @throws InvalidRequestException if the address is malformed
     * @throws RequestRejectedException if the process does not respond, belongs to another cluster
     *     or has the data of a removed member; if the address belongs to a member that has lost its
     *     data; or if PD has 7 members
     * @throws OutcomeUnknownException if the member may have been added; it is safe to retry
     */
    long addPdMember(String address);

    /**
     * Removes a PD member, which may be the leader. Removing it again has no effect. A cluster of
     * nodes then promotes a node if it has fewer members than configured.
     *
     * @throws InvalidRequestException if the member never existed
     * @throws RequestRejectedException if no majority of the remaining members is up
     * @throws OutcomeUnknownException if the member may have been removed; it is safe to retry
     */
    void removePdMember(long memberId);

    /**
     * Makes a member the leader of PD, and waits until it has been elected.
     *
     * @throws InvalidRequestException if the member does not exist
     * @throws RequestRejectedException if the member is not up
     * @throws OutcomeUnknownException if the leadership may have moved; it is safe to retry
     */
    void transferPdLeader(long memberId);

    /** Returns all stores, ordered by ID. */
    List<StoreInfo> stores();

    /**
     * Removes a permanently stopped store from the cluster metadata. Removing a store again has no
     * effect.
     *
     * @throws RequestRejectedException if the store has sent a heartbeat in the last ten seconds or
     *     still has a replica, or if a region has no leader while one of its stores is running
     * @throws OutcomeUnknownException if the store may have been removed; it is safe to retry
     */
    void removeStore(long storeId);

    /**
     * Starts moving all replicas off a store, and returns at once. The store can be stopped when
     * {@link #stores} reports it as {@link StoreInfo.Lifecycle#DECOMMISSIONED}. The request is
     * durable and idempotent.
     *
     * @throws InvalidRequestException if the store does not exist
     * @throws RequestRejectedException if fewer usable stores than replicas per region would
     *     remain, or too few nodes for the PD members
     */
    void decommissionStore(long storeId);

    /**
     * Makes a decommissioning or decommissioned store active again. Moves in flight finish.
     *
     * @throws InvalidRequestException if the store does not exist
     */
    void cancelDecommission(long storeId);

    /** Returns the cluster's settings. */
    ClusterSettings settings();

    /**
     * Sets the number of replicas of each region, and returns at once. The repair scheduler then
     * adds or removes replicas.
     *
     * @throws InvalidRequestException if the number is not between 1 and 7
     * @throws RequestRejectedException if the cluster has too few usable stores for a higher number
     */
    void setReplicas(int replicas);

    /**
     * Sets the size above which a region is split. It overrides the servers' {@code
     * --region-max-size}.
     *
     * @throws InvalidRequestException if the size is not between 64 KiB and 1 TiB
     */
    void setRegionMaxSize(long bytes);

    /**
     * Sets how long after a split a region is not merged automatically. It overrides the servers'
     * {@code --region-merge-delay}.
     *
     * @throws InvalidRequestException if the delay is not between 1 second and 1 day
     */
    void setRegionMergeDelay(Duration delay);

    /**
     * Keeps all keys with a prefix in one region, so that a raw batch of such keys stays atomic.
     * Idempotent. An embedded store supports this operation and its reverse.
     *
     * @throws InvalidRequestException if the keys already span regions, the prefix does not have 1
     *     to 256 bytes, or 64 prefixes are protected
     */
    void protectPrefix(Bytes prefix);

    /** Allows splits inside a prefix again. Does nothing if the prefix is not protected. */
    void unprotectPrefix(Bytes prefix);

    /** Returns the schedulers in the order of their priority, starting with {@code repair}. */
    List<SchedulerInfo> schedulers();

    /**
     * Stops a scheduler from starting steps until it is resumed, also across restarts. Its steps in
     * flight continue.
     *
     * @throws InvalidRequestException if no scheduler has this name
     */
    void pauseScheduler(String name);

    /**
     * Resumes a paused scheduler.
     *
     * @throws InvalidRequestException if no scheduler has this name
     */
    void resumeScheduler(String name);

    /**
     * Reclaims the disk space of deleted and overwritten data on a store, and waits until that has
     * finished. Stores also do this automatically for key ranges with many deletions. An embedded
     * store supports this operation.
     *
     * <p>The store rewrites all of its data while reads and writes continue, so a large store needs
     * a long timeout. It skips key ranges for which its disk has too little free space. It also
     * compacts its Raft logs, so a replica that is unavailable may need a snapshot afterwards.
     *
     * @throws InvalidRequestException if the store does not exist
     * @throws io.flaredb.client.UnavailableException if the store is unreachable for 5 s, or if the
     *     timeout has passed, in which case the compaction continues
     * @throws RequestRejectedException if the store is stopping or its disk has failed
     */
    CompactionResult compactStore(long storeId);

    /**
     * Returns all regions in key order. The list is empty until enough stores have joined to
     * bootstrap the cluster. A boundary that the user may not read is rounded up, so the range of a
     * region may be empty.
     */
    List<RegionInfo> regions();

    /**
     * Returns the samples of the cluster's load that are later than {@code after}, oldest first.
     * Any authenticated user may call it.
     *
     * <p>The placement driver's leader takes a sample about every 2 seconds and keeps it in memory
     * for 10 minutes. A new leader starts without samples. One call returns at most 200 samples and
     * 1 MiB; to continue, pass the time of the last sample.
     */
    List<ActivitySample> activity(Instant after);

    /**
     * Returns the newest 200 events, oldest first. Bursts of elections and replica changes are
     * summarized. Any authenticated user may call it.
     *
     * <p>Events survive restarts and failovers of the placement driver, but a leader that fails may
     * lose its latest ones.
     */
    List<ClusterEvent> events();

    /**
     * Transfers a region's leadership to its peer on a store, and waits until that peer is the
     * leader.
     */
    void transferLeader(long regionId, long storeId);

    /**
     * Adds a replica of a region on a store, and waits until it has caught up and become a voter.
     * This copies the region's data, so choose the timeout according to the region's size.
     */
    void addPeer(long regionId, long storeId);

    /**
     * Removes a region's replica from a store and deletes its data there. If the replica is the
     * leader, it transfers leadership first. Has no effect if the store has no replica of the
     * region.
     *
     * @throws RequestRejectedException if the region would have fewer replicas than {@link
     *     #settings} specifies, or if too few of the remaining replicas are available to form a
     *     majority
     */
    void removePeer(long regionId, long storeId);

    /**
     * Like {@link #removePeer}, but the region may have fewer replicas than configured afterwards.
     * The repair scheduler then adds a replica unless it is paused.
     */
    void forceRemovePeer(long regionId, long storeId);

    /**
     * Splits the region that contains a key, without copying data. The region keeps the keys below
     * {@code key}, and a new region on the same stores gets the others. The boundary stays until
     * {@link #mergeRegions} removes it. An embedded store supports this operation.
     *
     * @return the ID of the new region
     * @throws InvalidRequestException if the key is invalid, is inside a protected prefix, or is
     *     already the start of a region
     * @throws RequestRejectedException if the stores cannot hold another region
     */
    long splitRegion(Bytes key);

    /**
     * Creates up to 64 regions for a bulk load, so that it fills each to half of {@link
     * ClusterSettings#regionMaxSizeBytes}. Regions that stay small are merged again automatically.
     *
     * <p>This is only an optimization. It skips keys inside protected prefixes, and returns
     * normally at the first other failure, such as a missing permission. It does nothing in an
     * embedded store.
     *
     * @param sizeBytes the size of the data
     * @param sampleKeys returns about a thousand keys at equal distances in the data, in any order.
     *     It is called only if the data exceeds one region.
     */
    void preSplit(long sizeBytes, Supplier<List<Bytes>> sampleKeys);

    /**
     * Merges two neighboring regions, given in either order. If their replicas are on different
     * stores, it first moves those of the smaller region, so choose the timeout according to its
     * size. An embedded store supports this operation.
     *
     * @return the ID of the merged region, which is that of the region with the lower keys
     * @throws InvalidRequestException if a region does not exist, or the two are not neighbors
     * @throws RequestRejectedException if a replica does not respond
     */
    long mergeRegions(long regionId, long otherRegionId);

    /**
     * Runs a consistency check on a region. Each replica computes a checksum of its data at the
     * same log index while reads and writes continue. Replicas that are unreachable or have not
     * finished shortly before the timeout are reported as {@link ConsistencyReport.Missing}.
     *
     * <p>The check reads the entire region, so a large region needs a timeout of several minutes.
     * The client waits at most 10 s for a leader to start the check. The stores also run it in the
     * background. After any check, a replica that differs from the majority is rebuilt. If replicas
     * differ and no majority agrees, the region rejects writes and linearizable reads.
     *
     * @throws RequestRejectedException if the store is embedded and therefore has only one replica
     */
    ConsistencyReport checkRegion(long regionId);

    /**
     * Returns what {@link #recoverRegions} would do now. Changes nothing.
     *
     * @param lostStoreIds between 1 and 4,096 stores
     * @throws RequestRejectedException if a listed store is running, or if a store that is not
     *     listed has a replica of an affected region and does not respond
     */
    RecoveryPlan planRecovery(Set<Long> lostStoreIds);

    /**
     * Makes the regions that have no majority without the lost stores writable again, and waits
     * until they have a leader. <b>Acknowledged writes may be lost.</b> Each region continues from
     * its most advanced surviving replica, and the schedulers then add replicas.
     *
     * <p>The lost stores are removed and can never rejoin. New versions in a recovered region are
     * above all earlier ones. A retry of a write from before the recovery is not executed and ends
     * with an {@link OutcomeUnknownException}.
     *
     * @param recreateEmpty whether to recreate regions without a surviving replica, without their
     *     data
     * @throws RequestRejectedException as for {@link #planRecovery}, or if a region has no
     *     surviving replica and {@code recreateEmpty} is false; nothing was changed
     * @throws OutcomeUnknownException if the recovery may have started; it then continues in the
     *     background, and it is safe to call this method again
     */
    RecoveryPlan recoverRegions(Set<Long> lostStoreIds, boolean recreateEmpty);
}
