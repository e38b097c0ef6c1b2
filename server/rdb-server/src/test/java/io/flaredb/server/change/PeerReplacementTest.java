package io.flaredb.server.change;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.server.TestStores;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests replacing the lost third replica of a region with one on a new store. */
@Timeout(180)
class PeerReplacementTest {
    private static final long LOST = 3;
    private static final long NEW = 4;

    @TempDir Path dir;
    private final List<Set<Long>> voters = new CopyOnWriteArrayList<>(); // history of store IDs
    private TestStores stores = new TestStores(Path.of("unused"));
    private long nextPeerId = 50;

    @BeforeEach
    void start() {
        stores = new TestStores(dir, 1, 2, LOST);
        for (long id = 1; id <= NEW; id++) {
            stores.start(id);
        }
        stores.awaitStableLeader();
        stores.stop(LOST);
        stores.awaitStableLeader()
                .group()
                .addListener(
                        new GroupListener() {
                            @Override
                            public void stateChanged(GroupState state) {}

                            @Override
                            public void membersChanged(RaftConfiguration members) {
                                voters.add(
                                        members.voters().stream()
                                                .map(io.flaredb.raft.RaftPeer::storeId)
                                                .collect(Collectors.toSet()));
                            }
                        });
    }

    @AfterEach
    void stop() {
        stores.close();
    }

    /**
     * Retries a change until it succeeds, because leadership may change or the leader may not know
     * the new store yet. Like the placement driver, callers use a new peer ID for each attempt.
     */
    private void retryOnLeader(Consumer<RegionPeer> change) {
        await().atMost(TestStores.DEADLINE)
                .until(() -> {
                    try {
                        change.accept(stores.leader());
                        return true;
                    } catch (RegionException
                            | ChangeFailedException
                            | ChangeRejectedException
                            | IllegalArgumentException e) {
                        return false;
                    }
                });
    }

    private void replace() {
        retryOnLeader(leader -> {
            ReplacePeer request =
                    ReplacePeer.newBuilder()
                            .setRemove(Peer.newBuilder().setId(LOST).setStoreId(LOST))
                            .setAdd(Peer.newBuilder().setId(nextPeerId++).setStoreId(NEW))
                            .build();
            resultOf(changes(leader).replace(leader, request));
        });
    }

    private ConfChangeCoordinator changes(RegionPeer leader) {
        return stores.node(leader.self().getStoreId()).confChanges();
    }

    private static Set<Long> storesOf(Region region) {
        return region.getPeersList().stream().map(Peer::getStoreId).collect(Collectors.toSet());
    }

    @Test
    void changesOneMemberAtATime() {
        replace();

        assertThat(storesOf(stores.leader().descriptor())).containsExactlyInAnyOrder(1L, 2L, NEW);
        Set<Long> last = Set.of(1L, 2L, NEW);
        await().atMost(TestStores.DEADLINE).until(() -> voters.contains(last));
        assertThat(voters.stream().distinct()).containsExactly(Set.of(1L, 2L, LOST, NEW), last);
    }
}
