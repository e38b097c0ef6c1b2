package io.flaredb.server.region;

import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.ClusterMismatch;
import io.flaredb.proto.kv.EpochNotMatch;
import io.flaredb.proto.kv.KeyNotInRegion;
import io.flaredb.proto.kv.NotLeader;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RegionNotFound;
import io.flaredb.proto.kv.ServerIsBusy;
import io.flaredb.proto.kv.SessionExpired;
import io.flaredb.proto.kv.SnapshotNotFound;
import io.flaredb.proto.kv.StoreNotWritable;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.meta.MergePhase;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** Creates the {@link RegionException}s with which a store rejects requests. */
public final class RegionErrors {

    private RegionErrors() {}

    public static RegionException regionNotFound(long regionId) {
        var error = RegionNotFound.newBuilder().setRegionId(regionId);
        return new RegionException(RegionError.newBuilder().setRegionNotFound(error).build());
    }

    /**
     * This replica is not the region's leader.
     *
     * @param leader the last known leader, or null
     */
    public static RegionException notLeader(RegionPeer region, @Nullable RaftPeer leader) {
        NotLeader.Builder error = NotLeader.newBuilder().setRegionId(region.id().value());
        // This replica may have just stepped down and still name itself as the leader.
        if (leader != null && !leader.equals(RegionDescriptors.raftPeer(region.self()))) {
            error.setLeader(RegionDescriptors.protoPeer(leader));
        }
        return new RegionException(RegionError.newBuilder().setNotLeader(error).build());
    }

    /** Maps a Raft failure to the exception that the caller receives. */
    public static RuntimeException of(RegionPeer region, Throwable failure) {
        Throwable cause = Futures.unwrap(failure);
        return switch (cause) {
            case NotLeaderException e -> notLeader(region, e.leader().orElse(null));
            // The replica has failed, is stopping or is incomplete, so the client should try
            // another.
            case ClosedException _ -> notLeader(region, null);
            case GroupBusyException e when e.reason() == RejectionReason.CHANGE_NOT_READY ->
                    serverIsBusy(e.reason(), "Raft has rejected the change: " + e.getMessage());
            case GroupBusyException e -> serverIsBusy(e.reason());
            case RuntimeException e -> e;
            default -> new IllegalStateException(cause);
        };
    }

    static RegionException epochNotMatch(Region current) {
        var error = EpochNotMatch.newBuilder().addCurrentRegions(current);
        return new RegionException(RegionError.newBuilder().setEpochNotMatch(error).build());
    }

    /** Returns the error of a region that a merge has stopped. */
    static RegionException frozen(RegionPeer region) {
        return region.mergePhase() == MergePhase.MERGED
                ? regionNotFound(region.id().value())
                : serverIsBusy(
                        RejectionReason.RANGE_CHANGE, "region " + region.id() + " is being merged");
    }

    static RegionException keyNotInRegion(Bytes key, Region region) {
        var wireKey = UnsafeByteOperations.unsafeWrap(key.unsafeArray());
        var error = KeyNotInRegion.newBuilder().setKey(wireKey).setRegion(region);
        return new RegionException(RegionError.newBuilder().setKeyNotInRegion(error).build());
    }

    /**
     * The request is addressed to another cluster.
     *
     * @param clusterId the store's cluster ID
     */
    public static RegionException clusterMismatch(long clusterId) {
        var error = ClusterMismatch.newBuilder().setClusterId(clusterId);
        return new RegionException(RegionError.newBuilder().setClusterMismatch(error).build());
    }

    /** The store cannot accept the request yet. */
    public static RegionException serverIsBusy(RejectionReason reason) {
        return serverIsBusy(reason, reason.message(), reason.backoffMillis());
    }

    /** The same, with a more specific description than the reason's own. */
    public static RegionException serverIsBusy(RejectionReason reason, String detail) {
        return serverIsBusy(reason, reason.message(detail), reason.backoffMillis());
    }

    /** The same, for a caller that must not retry within the rest of its timeout. */
    public static RegionException serverIsBusy(RejectionReason reason, Duration remaining) {
        return serverIsBusy(reason, reason.message(), remaining.toMillis());
    }

    private static RegionException serverIsBusy(
            RejectionReason reason, String message, long backoffMillis) {
        var busy =
                ServerIsBusy.newBuilder()
                        .setBackoffMs(backoffMillis)
                        .setReason(reason.label())
                        .setMessage(message);
        return new RegionException(RegionError.newBuilder().setServerIsBusy(busy).build());
    }

    /**
     * The write's session has expired, so the region cannot deduplicate it.
     *
     * @param minSessionStartMillis the earliest start that the region accepts for a new session
     */
    public static RegionException sessionExpired(long minSessionStartMillis) {
        var error = SessionExpired.newBuilder().setMinSessionStartMs(minSessionStartMillis);
        return new RegionException(RegionError.newBuilder().setSessionExpired(error).build());
    }

    /**
     * The store temporarily cannot accept writes.
     *
     * @param reason a human-readable explanation
     */
    public static RegionException storeNotWritable(String reason) {
        var error =
                StoreNotWritable.newBuilder()
                        .setReason(RejectionReason.NOT_WRITABLE.message(reason));
        return new RegionException(RegionError.newBuilder().setStoreNotWritable(error).build());
    }

    /** This replica does not have a read snapshot. */
    public static RegionException snapshotNotFound(RegionPeer region, long timestamp) {
        var error =
                SnapshotNotFound.newBuilder()
                        .setTimestamp(timestamp)
                        .setReason(region.pins().whyMissing(timestamp, region.isLeader()));
        return new RegionException(RegionError.newBuilder().setSnapshotNotFound(error).build());
    }
}
