package io.flaredb.client.scripted;

import io.flaredb.proto.kv.NotLeader;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.meta.Peer;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;

/**
 * Extends {@link SingleStoreFixture} to three replicas of one region, with the leader on store 1.
 */
public abstract class ReplicatedFixture extends SingleStoreFixture {
    public final ScriptedStore second = new ScriptedStore(store);
    public final ScriptedStore third = new ScriptedStore(store);
    public final ScriptedRegionService firstRegions = new ScriptedRegionService();
    public final ScriptedRegionService secondRegions = new ScriptedRegionService();
    public final ScriptedRegionService thirdRegions = new ScriptedRegionService();
    public ScriptedServer secondServer;
    public ScriptedServer thirdServer;

    @BeforeEach
    void replicate() {
        storeServer.close();
        storeServer = ScriptedServer.start(store, firstRegions);
        secondServer = ScriptedServer.start(second, secondRegions);
        thirdServer = ScriptedServer.start(third, thirdRegions);
        setReportedLeader(1);
        second.rejectFromNowOn(notLeader(1));
        third.rejectFromNowOn(notLeader(1));
    }

    @AfterEach
    void stopReplicas() {
        secondServer.close();
        thirdServer.close();
    }

    /**
     * Connects to the leader, and lets the next attempt time out. Later attempts do not, so a pause
     * adds no further hedge.
     */
    public void hedgeNextRequest() {
        db.raw().get(KEY);
        store.contexts.clear();
        deadlines.hedgeWhile(() -> store.calls() == 0);
    }

    void setReportedLeader(long leader) {
        placement.routes = List.of(ScriptedPlacementDriver.replicated(1, leader, addresses()));
    }

    public String[] addresses() {
        return new String[] {storeServer.address(), secondServer.address(), thirdServer.address()};
    }

    /**
     * Returns a NotLeader error.
     *
     * @param leader the store ID of the leader, or 0 if it is unknown
     */
    public static RegionError notLeader(long leader) {
        NotLeader.Builder error = NotLeader.newBuilder().setRegionId(1);
        if (leader != 0) {
            error.setLeader(Peer.newBuilder().setId(100 + leader).setStoreId(leader));
        }
        return RegionError.newBuilder().setNotLeader(error).build();
    }
}
