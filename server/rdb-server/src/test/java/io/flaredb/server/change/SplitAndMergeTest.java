package io.flaredb.server.change;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.ReplicaLifecycle;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.RegionBounds;
import org.junit.jupiter.api.Test;

class SplitAndMergeTest extends SplitAndMergeFixture {
    @Test
    void replicasSplitAndMergeAlike() {
        startCluster(1, 2, 3);
        long child = split();
        put(child, "y");
        assertConverges(LEFT, child);
        assertThat(RegionDescriptors.boundsOf(merge(child)).range()).isEqualTo(KeyRange.ALL);
        put(LEFT, "z");
        assertConverges(LEFT);
        assertThat(up).allMatch(store -> has(store, "y") && has(store, "z"));
    }

    /** Otherwise the followers would learn of the last commit only from the next heartbeat. */
    @Test
    void flushMakesAnIdleLeaderAppendAnEntry() {
        startCluster(1);
        RegionPeer leader = leader(LEFT);
        StoreNode node = nodeOf(leader);
        long index = node.engine().appliedIndex(leader.id());

        node.rangeChanges().flushReplica(leader.id(), leader.self(), index).join();

        eventually(() -> node.engine().appliedIndex(leader.id()) > index);
    }

    @Test
    void splitAndMergeSurviveRestarts() {
        startCluster(1);
        long child = split();
        stop(1);
        start(1);
        assertConverges(LEFT, child);
        merge(child);
        stop(1);
        start(1);
        assertConverges(LEFT);
    }

    @Test
    void badInputChangesNothing() {
        startCluster(1);
        long child = split();
        RegionPeer right = leader(child);
        Region before = right.descriptor();
        RangeChangeCoordinator changes = stores.node(1).rangeChanges();
        assertThatThrownBy(() -> resultOf(changes.split(right, SPLIT_KEY, false)))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("already the start");
        assertThatThrownBy(() -> resultOf(changes.merge(right, LEFT)))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("only neighbors");
        assertThat(right.descriptor()).isEqualTo(before);
    }

    @Test
    void replicaThatIsAddedToAChildReceivesTheInheritedKeys() {
        startCluster(1);
        long child = split();
        start(2);
        onLeader(child, leader -> resultOf(nodeOf(leader).confChanges().addPeer(leader, 2)));
        eventually(() -> has(2, "x"));
        assertThat(has(2, "k")).isFalse();
        assertThatThrownBy(() -> resultOf(stores.node(1).rangeChanges().merge(leader(LEFT), child)))
                .hasMessageContaining("not on the same stores");
    }

    @Test
    void destroyedChildIsNotCreatedAgain() {
        startCluster(1);
        long child = split();
        Region descriptor = leader(child).descriptor();
        ReplicaLifecycle lifecycle = TestStores.lifecycleOf(stores.node(1));
        resultOf(lifecycle.removeMerged(leader(child)));
        assertThatThrownBy(
                        () -> resultOf(lifecycle.createMissing(descriptor, descriptor.getPeers(0))))
                .hasMessageContaining("has or had a replica");
    }

    @Test
    void rangeThatASnapshotIsStillInstallingGetsNoSecondReplica() {
        startCluster(1);
        long child = split();
        Region later = leader(child).descriptor().toBuilder().setId(child + 100).build();
        ReplicaLifecycle lifecycle = TestStores.lifecycleOf(stores.node(1));
        resultOf(lifecycle.removeMerged(leader(child)));
        put(LEFT, "k");
        // An install stores the merged range first, and publishes it last.
        try (var batch = stores.node(1).engine().replicas().newBatch(new RegionId(LEFT))) {
            batch.advanceBounds(new RegionBounds(3, KeyRange.ALL));
            batch.commit();
        }

        assertThatThrownBy(() -> resultOf(lifecycle.createMissing(later, later.getPeers(0))))
                .hasMessageContaining("overlaps region 1");
    }
}
