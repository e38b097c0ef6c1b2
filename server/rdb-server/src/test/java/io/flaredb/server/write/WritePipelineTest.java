package io.flaredb.server.write;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.CasPutResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.cas.CasStep;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
class WritePipelineTest {
    private static final ByteString KEY = ByteString.copyFromUtf8("k");

    private final UUID transaction = UUID.randomUUID();
    private StoreNode node;
    private RegionPeer region;

    @BeforeEach
    void startStore(@TempDir Path dataDir) {
        node = StoreNode.open(dataDir, TestStores.DEFAULTS, _ -> {});
        node.join(
                FakePdClient.ofKeysFrom(ByteString.EMPTY),
                FakeClusterClient.of(node),
                "127.0.0.1:1");
        node.start();
        assertThat(node.awaitLeaders(TestStores.DEADLINE)).isTrue();
        region = node.regionOf(Bytes.utf8("k"));
    }

    @AfterEach
    void stopStore() {
        node.close();
    }

    private CompletableFuture<CasPutResponse> put(int valueBytes, Executor executor) {
        var context =
                RegionContext.newBuilder()
                        .setClusterId(node.identity().clusterId())
                        .setRegionId(region.id().value())
                        .setRegionEpoch(region.descriptor().getEpoch());
        var request =
                CasPutRequest.newBuilder()
                        .setContext(context)
                        .setKey(KEY)
                        .setValue(ByteString.copyFrom(new byte[valueBytes]));
        return node.handler().executeAsNode(KvMethod.CAS_PUT, request.build(), executor);
    }

    private void lockTheKey() {
        Bytes key = Bytes.utf8("k");
        var steps = new Command.CasBatch(List.of(new CasStep.Check(key, 0)));
        region.propose(
                        new RaftCommand.Write(
                                new Command.Prepare(transaction, key, steps, List.of(), false)))
                .join();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 4_096})
    void writeThatNeedNotWaitReachesTheLogOnTheCallingThread(int valueBytes) {
        List<Thread> threads = new CopyOnWriteArrayList<>();

        put(
                        valueBytes,
                        task -> {
                            threads.add(Thread.currentThread());
                            task.run();
                        })
                .join();

        assertThat(threads).startsWith(Thread.currentThread());
    }

    @Test
    void writeThatTheStateMachineBlocksIsRepeated() throws Exception {
        BlockingQueue<Runnable> tasks = new LinkedBlockingQueue<>();
        var write = put(1, tasks::add);
        Runnable append = tasks.take(); // it has passed the stage of locks
        lockTheKey();
        append.run();
        Runnable reportBlocked = tasks.take();
        region.propose(new RaftCommand.Write(new Command.Finish(transaction, false))).join();

        reportBlocked.run();
        assertThat(write).isNotDone();
        tasks.take().run();
        tasks.take().run();

        assertThat(write.join().getVersion()).isPositive();
    }

    @Test
    void writeThatFailsInTheLastStagesHoldsNothing() {
        var write =
                put(
                        4_096,
                        _ -> {
                            throw new StackOverflowError();
                        });

        assertThat(write).isCompletedExceptionally();
        assertThat(region.proposer().pause()).succeedsWithin(TestStores.DEADLINE);
    }

    @Test
    void releaseThatThrowsStopsNeitherTheOthersNorTheOutcome() {
        var entry = new RaftCommand.Write(new Command.DeleteCommitRecords(List.of()));
        var write = new PendingWrite(region.requireTenure(), entry, WriteCaller.STORE);
        AtomicBoolean isReleased = new AtomicBoolean();
        write.onAttemptEnd(() -> isReleased.set(true));
        write.onAttemptEnd(() -> {
            throw new StackOverflowError();
        });

        write.start(List.of(each -> each.parkUntil(region.propose(entry), each::setApplied)));

        assertThat(write.outcome()).succeedsWithin(TestStores.DEADLINE);
        assertThat(isReleased).isTrue();
    }

    @Test
    void transferOfLeadershipRejectsNewWritesAndWaitsForEarlierOnes() throws Exception {
        BlockingQueue<Runnable> tasks = new LinkedBlockingQueue<>();
        var earlier = put(1, tasks::add);

        var drained = region.proposer().pause();

        assertThatThrownBy(put(1, WritePipeline.UNBATCHED)::join)
                .hasMessageContaining("[leader_transfer]");
        assertThat(drained).isNotDone();
        tasks.take().run();
        tasks.take().run();
        assertThat(earlier).isCompleted();
        drained.join();
    }
}
