package io.flaredb.server.transaction;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.contention.CommitPriority;
import io.flaredb.server.contention.WaitPolicy;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class TransactionCoordinatorTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final CommitPlan PLAN =
            new CommitPlan(
                    List.of(new CasStep.Put(KEY, KEY, ExpiryChange.KEEP)),
                    List.of(),
                    0,
                    true,
                    CommitPriority.NONE);

    /** Records the commands, and lets the test decide their result. */
    private record DelayedWriter(
            LeaderTenure tenure,
            ClientRequestId requestId,
            List<Command> commands,
            CompletableFuture<CommandResult> result)
            implements RegionWriter {
        @Override
        public String user() {
            return "";
        }

        @Override
        public RegionWriter with(WaitPolicy policy) {
            return this;
        }

        @Override
        public CompletableFuture<CommandResult> write(Command command) {
            commands.add(command);
            return result;
        }

        @Override
        public CompletableFuture<CommandResult> writeOnce(Command command) {
            return write(command);
        }
    }

    @Test
    void hedgedRequestJoinsTheAttemptOnlyWhileItRuns(@TempDir Path dataDir) {
        try (StoreNode node = StoreNode.open(dataDir, TestStores.DEFAULTS, _ -> {});
                ReadPool reads = new ReadPool(TaskScheduler.SYSTEM, ReadLimits.DEFAULT);
                TransactionCoordinator coordinator =
                        new TransactionCoordinator(
                                node.controlLoop(),
                                node.engine(),
                                reads,
                                node::regions,
                                node::cluster,
                                ServerEnvironment.DEFAULT.newMetricGroup(),
                                _ -> {})) {
            node.join(
                    FakePdClient.ofKeysFrom(ByteString.EMPTY),
                    FakeClusterClient.of(node),
                    "127.0.0.1:1");
            node.start();
            assertThat(node.awaitLeaders(TestStores.DEADLINE)).isTrue();
            var writer =
                    new DelayedWriter(
                            node.regionOf(KEY).requireTenure(),
                            new ClientRequestId(1, 1, 1, 0, ClientRequestId.NO_OWNER),
                            new ArrayList<>(),
                            new CompletableFuture<>());

            var first = coordinator.commit(PLAN, 1, writer);
            var hedged = coordinator.commit(PLAN, 1, writer);
            assertThat(writer.commands()).hasSize(1);

            writer.result()
                    .completeExceptionally(RegionErrors.serverIsBusy(RejectionReason.WRITE_MEMORY));
            assertThat(List.of(first, hedged))
                    .allMatch(CompletableFuture::isCompletedExceptionally);
            var _ = coordinator.commit(PLAN, 1, writer);
            assertThat(writer.commands()).hasSize(2).doesNotHaveDuplicates();
        }
    }
}
