package io.flaredb.server.region;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.kv.RegionError.KindCase;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.clock.StoreClocks;
import io.flaredb.server.history.HistoryRetention;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.RegionBounds;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class RegionPeerTest {
    private static final Region FROM_B_TO_D =
            Region.newBuilder()
                    .setId(7)
                    .setStartKey(ByteString.copyFromUtf8("b"))
                    .setEndKey(ByteString.copyFromUtf8("d"))
                    .setEpoch(RegionEpoch.newBuilder().setConfVersion(1).setVersion(3))
                    .addPeers(Peer.newBuilder().setId(70).setStoreId(2))
                    .build();

    @TempDir Path dataDir;
    private StorageEngine engine;
    private RegionPeer peer;

    @BeforeEach
    void open() {
        engine = StorageEngine.open(dataDir, StorageOptions.defaults(), ProcessRole.STORE);
        peer =
                new RegionPeer(
                        TaskScheduler.SYSTEM,
                        engine,
                        FROM_B_TO_D,
                        FROM_B_TO_D.getPeers(0),
                        new ProposalLimiter(Runnable::run),
                        new StoreClocks(ServerEnvironment.DEFAULT, new ClusterVersion(_ -> {})),
                        new HistoryRetention(
                                TaskScheduler.SYSTEM,
                                engine.diskSpace(),
                                1,
                                Duration.ofHours(1),
                                () -> 0,
                                ServerEnvironment.DEFAULT.newMetricGroup(),
                                _ -> {}),
                        new SessionCache(0),
                        _ -> {});
    }

    @AfterEach
    void close() {
        engine.close();
    }

    @Test
    void containsStartKeyButNotEndKey() {
        peer.view().checkContains(Bytes.utf8("b"));
        peer.view().checkContains(Bytes.utf8("czzz"));
        assertRejected(
                () -> peer.view().checkContains(Bytes.utf8("a")), KindCase.KEY_NOT_IN_REGION);
        assertRejected(
                () -> peer.view().checkContains(Bytes.utf8("d")), KindCase.KEY_NOT_IN_REGION);
    }

    @Test
    void rejectsStaleEpochAndReturnsCurrentRegion() {
        peer.view().checkEpoch(FROM_B_TO_D.getEpoch());
        RegionEpoch older = RegionEpoch.newBuilder().setConfVersion(1).setVersion(2).build();
        assertThatThrownBy(() -> peer.view().checkEpoch(older))
                .isInstanceOfSatisfying(
                        RegionException.class,
                        e ->
                                assertThat(e.error().getEpochNotMatch().getCurrentRegionsList())
                                        .containsExactly(FROM_B_TO_D));
    }

    @Test
    void acceptsOnlyRangeEndsWithinTheRegion() {
        peer.view().checkContainsEnd(Bytes.utf8("c"));
        peer.view().checkContainsEnd(Bytes.utf8("d"));
        for (String end : List.of("a", "b", "da", "")) {
            assertRejected(
                    () -> peer.view().checkContainsEnd(Bytes.utf8(end)),
                    KindCase.KEY_NOT_IN_REGION);
        }
    }

    @Test
    void appliesOnlyDescriptorWithNextEpoch() {
        Region next = withPeers(2, 70, 71);
        peer.metadata().applyDescriptor(withPeers(3, 70, 72));
        assertThat(peer.descriptor()).isEqualTo(FROM_B_TO_D);
        peer.metadata().applyDescriptor(next);
        assertThat(peer.descriptor()).isEqualTo(next);
        peer.metadata().applyDescriptor(withPeers(2, 70, 73));
        assertThat(peer.descriptor()).isEqualTo(next);
        assertThat(engine.regions().get(peer.id())).isEqualTo(next.toByteArray());
    }

    @Test
    void keepsOwnPeerWhenSnapshotPredatesIt() {
        Region installed = withPeers(4, 71, 72);
        peer.metadata().installDescriptor(installed.toByteArray());
        assertThat(peer.descriptor().getEpoch()).isEqualTo(installed.getEpoch());
        assertThat(peer.descriptor().getPeersList()).contains(peer.self());
        peer.metadata().installDescriptor(withPeers(3, 70).toByteArray());
        assertThat(peer.descriptor().getEpoch()).isEqualTo(installed.getEpoch());
    }

    @Test
    void assumesMembershipUntilDescriptorListsPeer() {
        peer.metadata().installDescriptor(withPeers(4, 71, 72).toByteArray());
        assertThat(peer.metadata().isMembershipAssumed()).isTrue();
        peer.metadata().applyDescriptor(withPeers(5, 70, 71, 72));
        assertThat(peer.metadata().isMembershipAssumed()).isFalse();

        peer.metadata().installDescriptor(withPeers(6, 70, 71).toByteArray());
        assertThat(peer.metadata().isMembershipAssumed()).isFalse();
    }

    @Test
    void includesPeersFromPdDescriptor() {
        peer.metadata().setPdDescriptor(withPeers(4, 70, 73));
        assertThat(peer.metadata().peers())
                .extracting(io.flaredb.raft.RaftPeer::peerId)
                .containsExactly(70L, 73L);
        assertThat(peer.descriptor()).isEqualTo(FROM_B_TO_D);
    }

    @Test
    void rejectsReadsWhileLogIsEmpty() {
        assertRejected(peer::checkIsMember, KindCase.REGION_NOT_FOUND);
    }

    @Test
    void isNotLeaderBeforeGroupStarts() {
        assertRejected(peer::checkIsLeader, KindCase.NOT_LEADER);
    }

    private static Region withPeers(long confVersion, long... peerIds) {
        Region.Builder region =
                FROM_B_TO_D.toBuilder()
                        .setEpoch(
                                RegionEpoch.newBuilder().setConfVersion(confVersion).setVersion(3))
                        .clearPeers();
        for (long id : peerIds) {
            region.addPeers(Peer.newBuilder().setId(id).setStoreId(id == 70 ? 2 : id));
        }
        return region.build();
    }

    @Test
    @Timeout(20)
    void doesNotCountFailedProposalsAsInFlight() {
        assertThat(peer.propose(new RaftCommand.Tick())).isCompletedExceptionally(); // no leader
        assertThat(peer.proposer().pause()).isDone();
        assertThat(peer.propose(new RaftCommand.Tick())).isCompletedExceptionally();
        peer.proposer().resume();

        assertThat(peer.proposer().isIdle()).isTrue();
    }

    private static void assertRejected(Runnable check, KindCase expected) {
        assertThatThrownBy(check::run)
                .isInstanceOfSatisfying(
                        RegionException.class,
                        e -> assertThat(e.error().getKindCase()).isEqualTo(expected));
    }

    @Test
    void ordersRangesAndPeersIndependently() {
        RegionBounds next = new RegionBounds(4, KeyRange.ALL);
        Region newerRange = RegionDescriptors.withBounds(FROM_B_TO_D, next);
        Region newerPeers = withPeers(2, 70, 71);

        assertThat(RegionEpochs.isStale(newerRange, newerPeers)).isTrue();
        assertThat(RegionEpochs.isStale(newerPeers, newerRange)).isTrue();
        assertThat(RegionEpochs.newest(newerRange, newerPeers))
                .isEqualTo(RegionEpochs.newest(newerPeers, newerRange))
                .isEqualTo(RegionDescriptors.withBounds(newerPeers, next));
    }
}
