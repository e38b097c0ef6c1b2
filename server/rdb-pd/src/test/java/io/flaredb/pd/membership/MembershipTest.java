package io.flaredb.pd.membership;

import static io.flaredb.pd.testing.ThreeMembers.eventually;
import static io.flaredb.proto.pd.PdMemberState.PD_MEMBER_STATE_JOINING;
import static io.flaredb.proto.pd.PdMemberState.PD_MEMBER_STATE_UNREACHABLE;
import static io.flaredb.proto.pd.PdMemberState.PD_MEMBER_STATE_UP;
import static io.flaredb.proto.pd.PdMemberState.PD_MEMBER_STATE_WIPED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MemberList;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.testing.TestPdOptions;
import io.flaredb.proto.meta.NodeVersion;
import io.flaredb.proto.pd.AddMemberRequest;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.DecommissionStoreRequest;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.ListMembersRequest;
import io.flaredb.proto.pd.PdMemberState;
import io.flaredb.proto.pd.PdMemberStatus;
import io.flaredb.proto.pd.PlacementDriverGrpc.PlacementDriverBlockingStub;
import io.flaredb.proto.pd.RegisterStoreRequest;
import io.flaredb.proto.pd.RemoveMemberRequest;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.TransferPdLeaderRequest;
import io.flaredb.proto.tunnel.OpenTunnelRequest;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.rpc.version.ClusterVersion;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.stream.Stream;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

@Execution(ExecutionMode.CONCURRENT)
class MembershipTest {
    /** Raft registers groups per process, so concurrent tests need different clusters. */
    private static final AtomicLong CLUSTER_IDS = new AtomicLong(770_000);

    @TempDir Path directory;

    private final List<MemberProcess> processes = new CopyOnWriteArrayList<>();
    private final long cluster = CLUSTER_IDS.incrementAndGet();
    private final AtomicLong skippedNanos = new AtomicLong();
    private PdOptions options =
            PdOptions.defaults()
                    .withElectionTimeout(Duration.ofMillis(300))
                    .withEnvironment(
                            ServerEnvironment.DEFAULT.withClock(
                                    new TimeSource(
                                            System::currentTimeMillis,
                                            () -> System.nanoTime() + skippedNanos.get())));

    @AfterEach
    void stopAll() {
        processes.forEach(MemberProcess::close);
    }

    @Test
    void addedMembersKeepTheMetadataAndTimestampOrderAfterTheFirstIsRemoved() {
        options = TestPdOptions.withSnapshotCount(options, 2); // New members need a snapshot.
        MemberProcess first = create("a", 0);
        long store = register(first);
        long before = timestamp();
        MemberProcess second = added("b", first);
        MemberProcess third = added("c", first);
        assertThat(add(second.address())).as("a repeated add").isEqualTo(second.node.memberId());
        awaitMembers(first, second, third);

        whileLeader(
                third,
                () -> assertThat(third.node.info().getLeaderId()).isEqualTo(third.node.memberId()));
        transferTo(first);
        remove(1);
        remove(1);

        awaitMembers(second, third);
        assertThat(timestamp()).isGreaterThan(before);
        eventually().until(() -> second.node.state().stores().containsKey(store));

        eventually().until(() -> !first.node.isInitialized());
        assertThat(directory.resolve("a.removed")).isDirectory();
    }

    @Test
    void rejectsBadRequestsWithoutChangingTheMembers() {
        MemberProcess first = create("a", 0);
        MemberProcess foreign = start("foreign", 0);
        foreign.node.createCluster(5, 1, List.of());
        MemberProcess joinsForeign = start("b", 0, foreign);
        MemberProcess stopped = start("c", 0, first);
        stopped.close();

        assertThatThrownBy(() -> add(foreign.address()))
                .hasMessageContainingAll("FAILED_PRECONDITION", "it belongs to cluster 5");
        assertThatThrownBy(() -> add(joinsForeign.address()))
                .hasMessageContaining("its --join list does not lead to cluster " + cluster);
        assertThatThrownBy(() -> add(stopped.address()))
                .hasMessageContaining("start 'flaredb pd --join' there first");
        assertThatThrownBy(() -> add(new HostAndPort("localhost", joinsForeign.address().port())))
                .hasMessageContaining("it advertises " + joinsForeign.address());
        assertThatThrownBy(() -> add(first.address().withPort(0)))
                .hasMessageContaining("INVALID_ARGUMENT");
        assertThatThrownBy(() -> remove(1)).hasMessageContaining("it is the only member");
        assertThatThrownBy(() -> remove(9))
                .hasMessageContainingAll("NOT_FOUND", "PD member 9 does not exist");

        awaitMembers(first);
        assertThat(joinsForeign.node.isInitialized()).isFalse();
    }

    @Test
    void aWipedMemberReturnsOnlyUnderANewId() {
        MemberProcess first = create("a", 0);
        MemberProcess second = added("b", first);
        MemberProcess lost = added("c", first);
        long lostId = lost.node.memberId();
        lost.close();
        awaitState(lostId, PD_MEMBER_STATE_UNREACHABLE);
        assertThatThrownBy(() -> remove(second.node.memberId()))
                .hasMessageContaining("only 1 of the 2 remaining members would be up");
        assertThatThrownBy(() -> requestTransferTo(lost)).hasMessageContaining("it is not up");

        MemberProcess wiped = start("empty", lost.address().port(), first);
        awaitState(lostId, PD_MEMBER_STATE_WIPED);
        assertThatThrownBy(() -> add(wiped.address()))
                .hasMessageContaining(
                        "which has lost its data; run 'flaredb pd member remove " + lostId);
        remove(lostId);
        assertThat(add(wiped.address())).isGreaterThan(lostId);
        awaitMembers(first, second, wiped);

        MemberProcess returned = start("c", 0); // It was stopped when it was removed.
        eventually().until(() -> !returned.node.isInitialized());
        awaitMembers(first, second, wiped);
    }

    @Test
    void membersFindEachOtherAtNewAddresses() {
        MemberProcess first = create("a", 0);
        MemberProcess second = added("b", first);
        MemberProcess third = added("c", first);

        third.close();
        MemberProcess moved = start("c", 0);
        awaitMembers(first, second, moved);

        stopAll();
        MemberProcess seed = start("a", 0);
        awaitMembers(seed, start("b", 0, seed), start("c", 0, seed));
    }

    @Test
    void theLeaderAbandonsAnInterruptedAdd() {
        MemberProcess first = create("a", 0);
        first.node
                .leaderTerm()
                .metadata()
                .change(state -> {
                    MemberList next = state.members().with(2, "127.0.0.1:1");
                    return List.of(MetadataCodec.members(next));
                });
        awaitState(2, PD_MEMBER_STATE_JOINING);

        eventually()
                .until(() -> {
                    skippedNanos.addAndGet(Duration.ofSeconds(1).toNanos());
                    return first.node.state().members().wasRemoved(2);
                });
    }

    @Test
    void theLeaderPromotesCandidatesAndReplacesDeadWipedAndDecommissionedMembers() {
        MemberProcess a = create("a", 3);
        MemberProcess b = start("b", 0, a);
        MemberProcess c = start("c", 0, a);
        MemberProcess d = start("d", 0, a);
        awaitMembersWhile(this::registerAll, a, b, c);

        long deadId = c.node.memberId();
        c.close();
        awaitState(deadId, PD_MEMBER_STATE_UNREACHABLE);
        assertThat(d.node.isInitialized()).as("promoted before the down time").isFalse();
        // Each step makes the candidate's heartbeat stale, so a maintenance round must fit between
        // two.
        eventually()
                .pollInterval(Duration.ofSeconds(1))
                .until(() -> {
                    skippedNanos.addAndGet(options.maxStoreDownTime().toNanos());
                    registerAll();
                    return a.node.state().members().wasRemoved(deadId);
                });
        awaitMembersWhile(this::registerAll, a, b, d);

        // The down time does not pass again. The store at the address keeps its identity here.
        d.close();
        MemberProcess wiped = start("wiped", d.address().port(), a);
        awaitMembersWhile(this::registerAll, a, b, wiped);

        MemberProcess returned = start("c", c.address().port(), a);
        transferTo(a);
        registerAll();
        long leaving = register(a);
        onLeader(stub ->
                stub.decommissionStore(
                        DecommissionStoreRequest.newBuilder()
                                .setClusterId(cluster)
                                .setStoreId(leaving)
                                .build()));
        awaitMembersWhile(this::registerAll, b, wiped, returned);
        eventually().until(() -> !a.node.isInitialized());
    }

    @Test
    void aStoreIsDecommissionedOnlyAfterItsMemberHasBeenReplaced() {
        MemberProcess a = create("a", 1);
        DecommissionStoreRequest request =
                DecommissionStoreRequest.newBuilder()
                        .setClusterId(cluster)
                        .setStoreId(register(a))
                        .build();
        onLeader(stub ->
                stub.registerStore(
                        RegisterStoreRequest.newBuilder()
                                .setVersion(ClusterVersion.LOCAL)
                                .setStoreUuid(ByteString.copyFromUtf8("standalone-store"))
                                .setAddress("127.0.0.1:1")
                                .build()));
        assertThatThrownBy(() -> onLeader(stub -> stub.decommissionStore(request)))
                .hasMessageContaining("the PD needs 1 member, but");

        MemberProcess b = start("b", 0, a);

        ClusterState done =
                eventually()
                        .until(
                                () -> {
                                    registerAll();
                                    // Without region heartbeats, only this call updates the
                                    // lifecycle.
                                    onLeader(stub -> stub.decommissionStore(request));
                                    return b.node.state();
                                },
                                state ->
                                        state.stores().values().stream()
                                                .anyMatch(store ->
                                                        store.lifecycle()
                                                                == StoreLifecycle
                                                                        .STORE_LIFECYCLE_DECOMMISSIONED));
        assertThat(done.members().members()).containsExactly(b.node.info().getResponder());

        var tunnel = TunnelGrpc.newBlockingV2Stub(b.stub().getChannel()).openTunnel();
        var toFormerStore = OpenTunnelRequest.newBuilder().setAddress(a.address().toString());
        assertThatThrownBy(
                        () -> {
                            tunnel.write(toFormerStore.build());
                            tunnel.read();
                        })
                .as("the address may now belong to another service")
                .hasMessageContaining("NOT_FOUND");
    }

    @Test
    void rejectsADecommissionThatWouldLeaveTwoOfThreeMembers() {
        MemberProcess a = create("a", 3);
        MemberProcess b = start("b", 0, a);
        MemberProcess c = start("c", 0, a);
        awaitMembersWhile(this::registerAll, a, b, c);
        String tooFew =
                "the PD needs 3 members, but the number of other nodes that can run one is 2";
        assertThatThrownBy(() -> decommission(c)).hasMessageContaining(tooFew);

        MemberProcess spare = start("d", 0, a);
        register(spare);
        decommission(c);

        assertThatThrownBy(() -> decommission(spare)).hasMessageContaining(tooFew);
    }

    @Test
    void clusterVersionRisesOnlyAfterTheLastMemberHasBeenUpgraded() {
        PdOptions upgraded = options;
        PdOptions old =
                TestPdOptions.withVersion(
                        options, NodeVersion.newBuilder().setMaxClusterVersion(1).build());
        options = old;
        MemberProcess first = create("a", 0);
        MemberProcess second = added("b", first);
        options = upgraded;
        MemberProcess third = added("c", first);
        transferTo(third);
        int firstPort = first.address().port();
        int secondPort = second.address().port();
        first.close();
        first = start("a", firstPort, third);
        awaitMembers(first, second, third);
        ThrowingRunnable upgrade =
                () -> new MemberChanger(third.node, third.node.leaderTerm()).raiseClusterVersion();

        assertThat(list())
                .extracting(status -> status.getVersion().getMaxClusterVersion())
                .containsExactly(ClusterVersion.LATEST, 1, ClusterVersion.LATEST);
        whileLeader(third, upgrade);
        assertThat(third.node.state().clusterVersion())
                .as("an old member prevents the upgrade")
                .isEqualTo(1);
        second.close();

        MemberProcess restarted = start("b", secondPort, third);
        eventually().until(() -> restarted.node.state().clusterVersion() == ClusterVersion.LATEST);

        options = old;
        MemberProcess late = start("d", 0, third);
        assertThatThrownBy(() -> add(late.address()))
                .hasMessageContaining("it supports only cluster version 1");
    }

    private void decommission(MemberProcess process) {
        registerAll(); // a store without a recent heartbeat does not count
        DecommissionStoreRequest request =
                DecommissionStoreRequest.newBuilder()
                        .setClusterId(cluster)
                        .setStoreId(register(process))
                        .build();
        onLeader(stub -> stub.decommissionStore(request));
    }

    private MemberProcess start(String name, int port, MemberProcess... join) {
        MemberProcess process =
                new MemberProcess(
                        directory.resolve(name),
                        port,
                        Stream.of(join).map(MemberProcess::address).toList(),
                        options);
        processes.add(process);
        return process;
    }

    private MemberProcess create(String name, int pdMembers) {
        MemberProcess process = start(name, 0);
        process.node.createCluster(
                cluster,
                1,
                List.of(
                        MetadataCodec.config(
                                ClusterConfig.newBuilder()
                                        .setReplicas(1)
                                        .setPdMembers(pdMembers)
                                        .build())));
        return process;
    }

    private MemberProcess added(String name, MemberProcess join) {
        MemberProcess process = start(name, 0, join);
        assertThat(add(process.address())).isEqualTo(process.node.memberId());
        return process;
    }

    private Stream<MemberProcess> running() {
        return processes.stream().filter(process -> !process.node.isClosed());
    }

    /** Retries a call until a leader accepts or rejects it. */
    private <T> T onLeader(Function<PlacementDriverBlockingStub, T> call) {
        Callable<CompletableFuture<T>> attempt =
                () -> {
                    MemberProcess leader =
                            running()
                                    .filter(process ->
                                            process.node.clusterId() == cluster
                                                    && process.node.currentTerm() != null)
                                    .findFirst()
                                    .orElseThrow();
                    try {
                        return CompletableFuture.completedFuture(call.apply(leader.stub()));
                    } catch (StatusRuntimeException e) {
                        if (e.getStatus().getCode() == Status.Code.UNAVAILABLE) {
                            throw e;
                        }
                        return CompletableFuture.failedFuture(e);
                    }
                };
        return eventually().until(attempt, Objects::nonNull).join();
    }

    private long add(HostAndPort address) {
        return onLeader(stub ->
                        stub.addMember(
                                AddMemberRequest.newBuilder()
                                        .setClusterId(cluster)
                                        .setAddress(address.toString())
                                        .build()))
                .getMember()
                .getId();
    }

    private void remove(long id) {
        onLeader(stub ->
                stub.removeMember(
                        RemoveMemberRequest.newBuilder()
                                .setClusterId(cluster)
                                .setMemberId(id)
                                .build()));
    }

    private void requestTransferTo(MemberProcess target) {
        onLeader(stub ->
                stub.transferPdLeader(
                        TransferPdLeaderRequest.newBuilder()
                                .setClusterId(cluster)
                                .setMemberId(target.node.memberId())
                                .build()));
    }

    /** Also waits until the member serves requests. */
    private void transferTo(MemberProcess target) {
        whileLeader(target, target.node::leaderTerm);
    }

    /** Repeats the transfer if necessary, because a pause of this process causes an election. */
    private void whileLeader(MemberProcess target, ThrowingRunnable action) {
        eventually()
                .untilAsserted(() -> {
                    requestTransferTo(target);
                    action.run();
                });
    }

    private long timestamp() {
        return onLeader(stub -> stub.getTso(GetTsoRequest.newBuilder().setCount(1).build()))
                .getFirst();
    }

    /** Registers a candidate store at the address of the process, which counts as a heartbeat. */
    private long register(MemberProcess process) {
        return onLeader(stub ->
                        stub.registerStore(
                                RegisterStoreRequest.newBuilder()
                                        .setVersion(ClusterVersion.LOCAL)
                                        .setStoreUuid(
                                                ByteString.copyFromUtf8(
                                                        "%016d"
                                                                .formatted(
                                                                        process.address().port())))
                                        .setAddress(process.address().toString())
                                        .setPdCandidate(true)
                                        .build()))
                .getStoreId();
    }

    private void registerAll() {
        running().forEach(this::register);
    }

    private List<PdMemberStatus> list() {
        return onLeader(stub ->
                        stub.listMembers(
                                ListMembersRequest.newBuilder().setClusterId(cluster).build()))
                .getMembersList();
    }

    private void awaitState(long id, PdMemberState state) {
        eventually()
                .untilAsserted(() ->
                        assertThat(list())
                                .anyMatch(status ->
                                        status.getMember().getId() == id
                                                && status.getState() == state));
    }

    private void awaitMembers(MemberProcess... expected) {
        awaitMembersWhile(() -> {}, expected);
    }

    private void awaitMembersWhile(Runnable action, MemberProcess... expected) {
        eventually()
                .pollInterval(Duration.ofMillis(50))
                .untilAsserted(() -> {
                    action.run();
                    assertThat(list())
                            .allMatch(status -> status.getState() == PD_MEMBER_STATE_UP)
                            .extracting(PdMemberStatus::getMember)
                            .containsExactlyInAnyOrderElementsOf(
                                    Stream.of(expected)
                                            .map(process -> process.node.info().getResponder())
                                            .toList());
                });
    }
}
