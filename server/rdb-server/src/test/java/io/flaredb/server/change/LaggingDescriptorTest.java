package io.flaredb.server.change;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests a peer that is already a voter but is not yet in the region's descriptor. */
@Timeout(180)
class LaggingDescriptorTest {
    private static final Peer VOTER = Peer.newBuilder().setId(7).setStoreId(2).build();

    @TempDir Path dir;
    private final FakeStoreAdmin admin = new FakeStoreAdmin();
    private ConfChangeCoordinator changes;
    private TestStores stores = new TestStores(Path.of("unused"));

    @BeforeEach
    void start() {
        stores = new TestStores(dir, 1);
        changes = admin.coordinatorOn(stores.start(1), 8);
        stores.start(2);
        RegionPeer leader = stores.leader();
        leader.proposer().pause(); // also blocks descriptor updates
        ChangeContext context = TestStores.changesOf(stores.node(1));
        // Otherwise the voter's store may remove the replica.
        context.loop.execute(() -> context.joiningPeers.put(leader, VOTER));
        resultOf(
                TestStores.lifecycleOf(stores.node(2)).create(leader.descriptor(), VOTER, 0, null));
        await().atMost(TestStores.DEADLINE)
                .until(() -> succeeds(leader.group().addPeer(RegionDescriptors.raftPeer(VOTER))));
        assertThat(leader.descriptor().getPeersList()).doesNotContain(VOTER);
        context.loop.execute(context.joiningPeers::clear);
    }

    @AfterEach
    void stop() {
        stores.close();
    }

    @Test
    void doesNotCreateSecondReplicaOnVotersStore() {
        RegionPeer leader = stores.leader();
        CompletableFuture<Region> adding = changes.addPeer(leader, VOTER.getStoreId());
        leader.proposer().resume();

        assertThat(adding)
                .succeedsWithin(TestStores.DEADLINE)
                .satisfies(region -> assertThat(region.getPeersList()).contains(VOTER));
        assertThat(admin.created).isEmpty();
    }

    @Test
    void returnsServerIsBusyWhileDescriptorLags() {
        RegionPeer leader = stores.leader();
        assertThatThrownBy(() -> resultOf(changes.addPeer(leader, VOTER.getStoreId())))
                .isInstanceOfSatisfying(
                        RegionException.class,
                        e ->
                                assertThat(e.error().getServerIsBusy().getMessage())
                                        .contains("has not committed its current replicas"));
        assertThat(admin.created).isEmpty();
        leader.proposer().resume();
    }

    @Test
    void rejectsReadsUntilDescriptorListsVoter() {
        RegionPeer voter = stores.node(2).regions().iterator().next();
        assertThatThrownBy(voter::checkIsMember).isInstanceOf(RegionException.class);

        RegionPeer leader = stores.leader();
        leader.proposer().resume();
        DescriptorSync.propose(leader);
        await().atMost(TestStores.DEADLINE)
                .ignoreException(RegionException.class)
                .untilAsserted(voter::checkIsMember);
    }

    @Test
    void lateRejectionOfAnOldDescriptorKeepsTheVoterAMember() {
        RegionPeer voter = stores.node(2).regions().iterator().next();
        Region rejected = voter.descriptor();
        stores.leader().proposer().resume();
        await().atMost(TestStores.DEADLINE)
                .until(() -> voter.descriptor().getEpoch().getConfVersion() == 2);

        voter.metadata().assumeMembership(rejected);

        assertThat(voter.metadata().isMembershipAssumed()).isFalse();
    }

    @Test
    void doesNotReplaceOrDestroyVoter() {
        RegionPeer voter = stores.node(2).regions().iterator().next();
        await().atMost(TestStores.DEADLINE)
                .until(() -> voter.group().members().voters().size() == 2);
        Region before = stores.leader().descriptor();
        Peer other = VOTER.toBuilder().setId(8).build();
        assertThatThrownBy(() ->
                        resultOf(
                                TestStores.lifecycleOf(stores.node(2))
                                        .create(before, other, 0, voter)))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("already has peer 7 on this store");
        assertThatThrownBy(() ->
                        resultOf(TestStores.lifecycleOf(stores.node(2)).remove(before, VOTER)))
                .isInstanceOf(IllegalArgumentException.class);
        assertThat(stores.node(2).regions()).containsExactly(voter);
        stores.leader().proposer().resume();
    }

    /** A snapshot that is in flight during a removal leaves the same descriptor and voters. */
    @Test
    void replacesVoterWhoseRemovalTheLeaderConfirmsAtTheSameEpoch() {
        RegionPeer voter = stores.node(2).regions().iterator().next();
        await().atMost(TestStores.DEADLINE)
                .until(() -> voter.group().members().voters().size() == 2);
        Region region = stores.leader().descriptor();
        Peer successor = VOTER.toBuilder().setId(8).build();
        admin.view =
                GetMembershipResponse.newBuilder()
                        .setRegion(region)
                        .addAllVoters(region.getPeersList())
                        .setJoining(successor)
                        .setConfirmedLeader(true)
                        .build();
        StoreNode node = stores.node(2);
        var verifier =
                new MembershipVerifier(
                        admin.contextOn(node),
                        2,
                        TestStores.registryOf(node),
                        TestStores.lifecycleOf(node));

        verifier.create(region, successor, 1, 0).join();

        assertThat(stores.node(2).regions())
                .extracting(RegionPeer::self)
                .containsExactly(successor);
    }

    @Test
    void updatesPdWhenRestartedVoterBecomesLeader() throws Exception {
        stores.stop(2); // loses the assumed-membership flag
        stores.start(2);
        RegionPeer old = stores.leader();
        await().atMost(TestStores.DEADLINE)
                .until(() ->
                        !old.isLeader()
                                || succeeds(
                                        old.group()
                                                .transferLeadership(
                                                        RegionDescriptors.raftPeer(VOTER))));

        await().atMost(TestStores.DEADLINE)
                .until(() -> stores.pdDescriptor().getPeersList().contains(VOTER));
        assertThat(stores.pdDescriptor().getEpoch().getConfVersion()).isEqualTo(2);
    }

    /**
     * Returns false if the change should be retried, because the stores may not be connected yet.
     */
    private static boolean succeeds(CompletableFuture<Void> change) throws InterruptedException {
        try {
            change.get();
            return true;
        } catch (ExecutionException e) {
            return false;
        }
    }
}
