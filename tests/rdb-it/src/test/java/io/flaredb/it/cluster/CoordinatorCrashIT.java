package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.storage.FailPoint;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Function;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Kills the coordinator at each step of a transaction across three regions. */
@Tag("ci")
class CoordinatorCrashIT {
    private static final List<String> KEYS = List.of("a", "m", "z");

    private record Step(FailPoint point, int occurrence, boolean commits) {}

    private static final List<Step> STEPS =
            List.of(
                    new Step(FailPoint.TRANSACTION_PREPARED, 1, false),
                    new Step(FailPoint.TRANSACTION_PREPARED, 2, false),
                    new Step(FailPoint.TRANSACTION_PREPARED, 3, false),
                    new Step(FailPoint.TRANSACTION_DECIDING, 1, false),
                    new Step(FailPoint.TRANSACTION_DECIDED, 1, true),
                    new Step(FailPoint.TRANSACTION_FINISHED, 1, true));

    @Test
    void appliesAllOrNothingAndResolvesToTheSameOutcome(@TempDir Path directory) {
        try (var cluster = new ReplicatedCluster(directory, 3, "--initial-regions=h,p")) {
            cluster.pauseSchedulers();
            FlareDb db = cluster.client(FlareProcess.DEADLINE);
            cluster.kill(0);
            for (Step step : STEPS) {
                System.out.println("crashing at " + step);
                cluster.startArmed(0, step.point(), step.occurrence());
                var builder = newCommit(STEPS.indexOf(step) + 1);
                if (step.point() == FailPoint.TRANSACTION_PREPARED) {
                    builder.setPriority(
                            1); // prepares in key order, so the later regions are not locked
                }
                CommitRequest commit = builder.build();
                await().atMost(FlareProcess.DEADLINE)
                        .ignoreExceptions()
                        .untilAsserted(() ->
                                db.cluster()
                                        .transferLeader(
                                                ReplicaInspector.regionOf(db, Bytes.EMPTY).id(),
                                                cluster.storeId(0)));

                // The server forwards the request to itself, so no retry survives it.
                var _ = catchThrowable(() -> call(db, cluster.storeId(0), kv -> kv.commit(commit)));
                cluster.awaitCrash(0);

                assertThat(db.cas().count(KeyRange.ALL))
                        .as("%s", step)
                        .isEqualTo(step.commits() ? KEYS.size() : 0);
                var resolve =
                        ResolveWriteRequest.newBuilder()
                                .setRequestId(commit.getRequestId())
                                .setKey(commit.getOperations(0).getKey())
                                .setCommit(true)
                                .build();
                assertThat(
                                call(db, cluster.storeId(1), kv -> kv.resolveWrite(resolve))
                                        .getCommit()
                                        .hasTimestamp())
                        .as("%s", step)
                        .isEqualTo(step.commits());
                db.cas().deleteRange(KeyRange.ALL); // nothing is locked
            }
            cluster.start(0);
            ReplicaInspector.awaitConsistent(cluster, db, 3);
        }
    }

    private static CommitRequest.Builder newCommit(int sequence) {
        var commit = CommitRequest.newBuilder();
        commit.getRequestIdBuilder().setClientId(1).setSequence(sequence).setSessionStartMs(1);
        KEYS.forEach(key ->
                commit.addOperationsBuilder()
                        .setKey(ByteString.copyFromUtf8(key))
                        .setPut(ByteString.EMPTY));
        return commit;
    }

    private static <R> R call(
            FlareDb db, long storeId, Function<FlareKvGrpc.FlareKvBlockingStub, R> call) {
        String address =
                db.cluster().stores().stream()
                        .filter(store -> store.id() == storeId)
                        .findFirst()
                        .orElseThrow()
                        .address();
        ManagedChannel channel =
                Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build();
        try {
            return call.apply(
                    FlareKvGrpc.newBlockingStub(channel).withDeadlineAfter(FlareProcess.DEADLINE));
        } finally {
            channel.shutdownNow();
        }
    }
}
