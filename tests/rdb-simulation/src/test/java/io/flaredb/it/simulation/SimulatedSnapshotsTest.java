package io.flaredb.it.simulation;

import static io.flaredb.it.simulation.world.World.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotOpenResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Scripted read snapshots. */
class SimulatedSnapshotsTest extends SimulatedScenario {
    private CompletableFuture<Long> open(String start) {
        var request =
                SnapshotOpenRequest.newBuilder()
                        .setHandleId(cluster.world.nextSequence())
                        .setLifetimeMs(90_000)
                        .setStartKey(ByteString.copyFromUtf8(start));
        return send(KvMethod.SNAPSHOT_OPEN, request.build(), start)
                .thenApply(SnapshotOpenResponse::getTimestamp);
    }

    private long version(String key, long timestamp) {
        var request =
                CasGetRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8(key))
                        .setContext(RegionContext.newBuilder().setSnapshotTimestamp(timestamp));
        return complete(send(KvMethod.CAS_GET, request.build(), key)).getVersion();
    }

    @Test
    void writesResumeBeforeASlowRegionHasLoggedItsCut() {
        simulate(
                3,
                () -> {
                    createRegions("a", "m", "z");
                    put("a");
                    stallApply("z", 5 * SECOND);
                    var snapshot = open("");
                    runUntil(() -> count("SnapshotCut CUTTING") == 1);
                    put("a");

                    assertThat(snapshot).isNotDone();
                    assertThat(version("a", complete(snapshot))).isOne();
                    assertThat(count("SnapshotCut FAILED")).isZero();
                });
    }

    @Test
    void containsATransactionWhoseSecondPhaseIsDelayed() {
        simulate(
                3,
                () -> {
                    createRegions("a", "z");
                    cluster.observe((_, transition) -> {
                        if (transition.state().equals("PREPARING")) {
                            cluster.store(1).process().stall("control", SECOND);
                        }
                    });
                    var snapshot = open("");
                    runUntil(() -> count("SnapshotCut PREPARING") == 1);
                    cluster.world.run(SECOND / 4);
                    cluster.network.block("store1", "pd", SECOND / 2);
                    var commit = commit("a", "z"); // holds its locks while it waits for a timestamp

                    assertThat(complete(commit).getTimestamp()).isLessThan(complete(snapshot));
                    assertThat(
                                    List.of(
                                            version("a", snapshot.join()),
                                            version("z", snapshot.join())))
                            .containsOnly(1L);
                });
    }

    @Test
    void rangeNeedsNeitherTheFirstRegionNorItsStore() {
        simulate(
                3,
                () -> {
                    createRegions("a", "z");
                    setPaused("repair", true);
                    put("z");
                    removePeer("a", 2);
                    cluster.store(1).crash(300 * SECOND);
                    assertThat(version("z", complete(open("z")))).isOne();
                });
    }

    @Test
    void schedulersMoveTheLastReplicasOnlyAfterTheSnapshotHasEnded() {
        simulate(
                6,
                () -> {
                    createRegions("a", "z"); // after a split, a new replica cannot replay the log
                    put("a");
                    long timestamp = complete(open(""));
                    List.of(1, 2, 3).forEach(cluster.pd.driver().scheduling()::decommission);

                    cluster.world.run(50 * SECOND);

                    assertThat(version("a", timestamp)).isOne();
                    runUntil(() ->
                            Stream.of(1, 2, 3)
                                    .allMatch(store -> cluster.store(store).replicas().isEmpty()));
                });
    }

    @Test
    void schedulerDoesNotMergeRegionsWhoseSnapshotIsOnDifferentStores() {
        simulate(
                3,
                () -> {
                    createRegions("a", "z");
                    setPaused("repair", true);
                    long timestamp = complete(open(""));
                    for (long store : List.of(2, 3)) {
                        removePeer("a", store);
                        complete(addPeer("a", store));
                    }
                    removePeer("z", 1);
                    complete(addPeer("z", 1));
                    setPaused("merge", false);
                    cluster.world.run(50 * SECOND);

                    assertThat(version("z", timestamp)).isZero();
                    runUntil(() -> count("region merged") > 0);
                });
    }
}
