package io.flaredb.server.change;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.proto.meta.Region;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Tests removing replicas from a region of three while one is down. */
@Timeout(180)
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class PeerRemovalTest {
    @TempDir Path dir;
    private TestStores stores = new TestStores(Path.of("unused"));
    private RegionPeer leader = uninitialized();
    private long liveFollower;

    @SuppressWarnings("NullAway") // set before each test
    private static RegionPeer uninitialized() {
        return null;
    }

    @BeforeEach
    void start() {
        stores = new TestStores(dir, 1, 2, 3);
        for (long id = 1; id <= 3; id++) {
            stores.start(id);
        }
        stores.awaitStableLeader();
        stores.stop(3);
        leader = stores.awaitStableLeader();
        liveFollower = 3 - leader.self().getStoreId();
        await().atMost(TestStores.DEADLINE)
                .until(() -> leader.group().aliveVoters().join().size() == 2);
    }

    @AfterEach
    void stop() {
        stores.close();
    }

    private StoreNode node() {
        return stores.node(leader.self().getStoreId());
    }

    /** Retries until a write succeeds, because leadership may change on a loaded machine. */
    private void assertAcceptsWrites() {
        await().atMost(TestStores.DEADLINE)
                .until(() -> {
                    RegionPeer leading = stores.leader();
                    return DirectCalls.put(stores.node(leading.self().getStoreId()), leading)
                            .handle((response, failure) ->
                                    failure == null && !response.hasRegionError())
                            .join();
                });
    }

    @Test
    void rejectsFollowerRemovalThatWouldLoseQuorum() {
        assertThatThrownBy(
                        () -> resultOf(node().confChanges().removePeer(leader, liveFollower, true)))
                .isInstanceOf(ChangeRejectedException.class)
                .hasMessage(
                        "removing the replica of region 1 on store %d would lose"
                                + " quorum because these stores are not responding: 3. Remove"
                                + " one of their replicas and try again, or wait until they recover",
                        liveFollower);
        assertAcceptsWrites();
    }

    @Test
    void rejectsLeaderRemovalThatWouldLoseQuorum() {
        long self = leader.self().getStoreId();
        assertThatThrownBy(() -> resultOf(node().confChanges().removePeer(leader, self, true)))
                .isInstanceOf(ChangeRejectedException.class)
                .hasMessageContaining("are not responding: 3");
        assertThat(leader.isLeader()).isTrue();
        assertAcceptsWrites();
    }

    @Test
    void defersAnUnforcedRemovalUntilTheReplicaCountIsKnown() {
        // The placement driver of this test reports no replica count.
        assertThatThrownBy(() -> resultOf(node().confChanges().removePeer(leader, 3, false)))
                .isInstanceOfSatisfying(
                        RegionException.class,
                        e -> assertThat(e.error().hasServerIsBusy()).isTrue());
        assertThat(leader.descriptor().getPeersList()).hasSize(3);
    }

    @Test
    void removesDownReplicaAndThenLiveFollower() {
        Region without = resultOf(node().confChanges().removePeer(leader, 3, true));
        assertThat(without.getPeersList()).hasSize(2);
        assertAcceptsWrites();
        assertThat(
                        resultOf(node().confChanges().removePeer(leader, liveFollower, true))
                                .getPeersList())
                .containsExactly(leader.self());
        assertAcceptsWrites();
        await().atMost(Duration.ofSeconds(30))
                .until(() -> stores.node(liveFollower).regions().isEmpty());
    }
}
