package io.flaredb.it.simulation.fault;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.world.World;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.server.region.RegionPeer;
import java.util.List;

/**
 * Protects a prefix while a split divides it, and repeats that command until it is accepted. At
 * most one of them may succeed.
 */
final class PrefixProtection {
    private final SimulatedCluster cluster;
    private final World world;

    PrefixProtection(SimulatedCluster cluster) {
        this.cluster = cluster;
        this.world = cluster.world;
        cluster.observe((_, _) -> check());
    }

    /** Usually lifts an earlier protection of the key's first byte, and soon requests a new one. */
    void raceWithSplitAt(Bytes key) {
        ByteString prefix = ByteString.copyFrom(key.unsafeArray(), 0, 1);
        if (protectedPrefixes().contains(prefix) && world.chance(0.8)) {
            send(
                    "unprotect",
                    prefix,
                    SetRegionSettingRequest.newBuilder().setUnprotectPrefix(prefix));
        }
        if (key.size() > 1 && world.chance(0.7)) {
            long endNanos = world.nowNanos() + 10 * SECOND;
            world.after(
                    world.between(2 * MILLISECOND, 200 * MILLISECOND),
                    () -> protect(prefix, endNanos));
        }
    }

    private void protect(ByteString prefix, long endNanos) {
        if (!send("protect", prefix, SetRegionSettingRequest.newBuilder().setProtectPrefix(prefix))
                && world.nowNanos() < endNanos) {
            world.after(world.between(20 * MILLISECOND, SECOND), () -> protect(prefix, endNanos));
        }
    }

    private boolean send(String verb, ByteString prefix, SetRegionSettingRequest.Builder request) {
        try {
            cluster.pd.driver().splits().set(request.build());
        } catch (PlacementDriverException e) {
            return false;
        }
        world.trace("operator", verb + " prefix " + prefix.toStringUtf8());
        return true;
    }

    private List<ByteString> protectedPrefixes() {
        return cluster.pd.state().config().getRegionSettings().getProtectedPrefixesList();
    }

    /** A replica that is older than the placement driver's route may still have an old boundary. */
    private void check() {
        if (!cluster.pd.process().isAlive() || protectedPrefixes().isEmpty()) {
            return;
        }
        for (RegionPeer replica : cluster.replicas()) {
            ByteString start = replica.descriptor().getStartKey();
            RegionRoute route = cluster.pd.state().regionOf(replica.range().startInclusive());
            if (start.size() > 1
                    && protectedPrefixes().contains(start.substring(0, 1))
                    && route != null
                    && replica.epochVersion() >= route.getRegion().getEpoch().getVersion()) {
                world.fail("region " + replica.id() + " starts inside a protected prefix");
            }
        }
    }
}
