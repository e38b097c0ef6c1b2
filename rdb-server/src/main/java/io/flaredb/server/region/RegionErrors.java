package io.flaredb.server.region;

import com.google.protobuf.UnsafeByteOperations;
import io.flaredb.bytes.Bytes;
import io.flaredb.proto.kv.ClusterMismatch;
import io.flaredb.proto.kv.EpochNotMatch;
import io.flaredb.proto.kv.KeyNotInRegion;
import io.flaredb.proto.kv.NotLeader;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RegionNotFound;
import io.flaredb.proto.kv.ServerIsBusy;
import io.flaredb.proto.kv.SessionExpired;
import io.flaredb.proto.kv.StoreNotWritable;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftPeer;
import java.time.Duration;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;

/** The reasons for which a store turns a request away, each as an exception to throw. */
public final class RegionErrors {
    private static final Duration USUAL_BACKOFF = Duration.ofMillis(20);

    private RegionErrors() {}

    public static RegionException regionNotFound(long regionId) {
        return new RegionException(
                RegionError.newBuilder()
                        .setRegionNotFound(RegionNotFound.newBuilder().setRegionId(regionId))
                        .build());
    }

    /**
     * This replica does not lead its region.
     *
     * @param leader as far as is known here; null: unknown
     */
    public static RegionException notLeader(RegionPeer region, @Nullable RaftPeer leader) {
        NotLeader.Builder error = NotLeader.newBuilder().setRegionId(region.id().value());
        // This one may have lost the lead a moment ago and not know yet who has it.
        if (leader != null && !leader.equals(PeerRegistry.raftPeer(region.self()))) {
            error.setLeader(
                    io.flaredb.proto.meta.Peer.newBuilder()
                            .setId(leader.peerId())
                            .setStoreId(leader.storeId()));
        }
        return new RegionException(RegionError.newBuilder().setNotLeader(error).build());
    }

    /** What a failure of the region's group means for who asked. */
    static RuntimeException of(RegionPeer region, Throwable failure) {
        Throwable cause =
                failure instanceof CompletionException && failure.getCause() != null
                        ? failure.getCause()
                        : failure;
        return switch (cause) {
            case NotLeaderException e -> notLeader(region, e.leader().orElse(null));
            // The replica has failed, is stopping, or is not whole yet: ask another.
            case ClosedException _ -> notLeader(region, null);
            case GroupBusyException _ -> serverIsBusy();
            case RuntimeException e -> e;
            default -> new IllegalStateException(cause);
        };
    }

    static RegionException epochNotMatch(Region current) {
        return new RegionException(
                RegionError.newBuilder()
                        .setEpochNotMatch(EpochNotMatch.newBuilder().addCurrentRegions(current))
                        .build());
    }

    static RegionException keyNotInRegion(Bytes key, Region region) {
        var wireKey = UnsafeByteOperations.unsafeWrap(key.unsafeArray());
        return new RegionException(
                RegionError.newBuilder()
                        .setKeyNotInRegion(
                                KeyNotInRegion.newBuilder().setKey(wireKey).setRegion(region))
                        .build());
    }

    /**
     * The request is meant for another cluster.
     *
     * @param clusterId the store's own
     */
    public static RegionException clusterMismatch(long clusterId) {
        return new RegionException(
                RegionError.newBuilder()
                        .setClusterMismatch(ClusterMismatch.newBuilder().setClusterId(clusterId))
                        .build());
    }

    /** For what may take requests again within some milliseconds. */
    public static RegionException serverIsBusy() {
        return serverIsBusy(USUAL_BACKOFF);
    }

    /**
     * The store has too much to do to take the request.
     *
     * @param backoff wait at least this long before sending again
     */
    public static RegionException serverIsBusy(Duration backoff) {
        return new RegionException(
                RegionError.newBuilder()
                        .setServerIsBusy(ServerIsBusy.newBuilder().setBackoffMs(backoff.toMillis()))
                        .build());
    }

    /**
     * The region no longer knows whether it has carried out this write.
     *
     * @param rememberedFromMillis a session that begins then is not taken for a forgotten one
     */
    public static RegionException sessionExpired(long rememberedFromMillis) {
        return new RegionException(
                RegionError.newBuilder()
                        .setSessionExpired(
                                SessionExpired.newBuilder()
                                        .setMinSessionStartMs(rememberedFromMillis))
                        .build());
    }

    /**
     * The store takes no writes for now.
     *
     * @param reason for a person
     */
    public static RegionException storeNotWritable(String reason) {
        return new RegionException(
                RegionError.newBuilder()
                        .setStoreNotWritable(StoreNotWritable.newBuilder().setReason(reason))
                        .build());
    }
}
