package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.it.fault.PowerLoss;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import io.flaredb.storage.FailPoint;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Stops stores at each step of a split and a merge, while clients write to both halves. */
@Tag("ci")
class SplitAndMergeCrashIT {
    private static final Bytes SPLIT_KEY = Bytes.utf8("cas1");
    private static final Duration TIMEOUT = Duration.ofSeconds(3);

    @TempDir Path directory;
    private final CrashPlan plan = new CrashPlan();

    /** Splits the only region, or merges the two regions. */
    private static void change(FlareDb db) {
        List<RegionInfo> regions = db.cluster().regions();
        if (regions.size() == 1) {
            db.cluster().splitRegion(SPLIT_KEY);
        } else {
            db.cluster().mergeRegions(regions.get(0).id(), regions.get(1).id());
        }
    }

    private void changeUntilCrash(ReplicatedCluster cluster, FlareDb db) {
        try {
            change(db);
        } catch (FlareDbException e) {
            plan.log(e.toString());
        }
        cluster.awaitCrash(0);
    }

    private static void awaitRegions(FlareDb db, int count) {
        await().atMost(FlareProcess.DEADLINE)
                .ignoreExceptions()
                .until(() -> db.cluster().regions().size() == count);
    }

    @Test
    void acknowledgedWritesSurviveAPowerLossAtEachStep() throws Exception {
        SyncWatch syncs = SyncWatch.compile(directory);
        try (var cluster =
                new ReplicatedCluster(
                        directory,
                        NodeSpec.local(directory.resolve("pd")),
                        List.of(
                                NodeSpec.local(directory.resolve("store"))
                                        .with(syncs.environment())))) {
            FlareDb db = cluster.client(TIMEOUT);
            FlareDb patient = cluster.client(FlareProcess.DEADLINE);
            Load load = new Load(patient, plan.nextSeed());
            try (load) {
                for (FailPoint point :
                        EnumSet.range(FailPoint.SPLIT_SEEDED, FailPoint.MERGE_APPLIED)) {
                    plan.log(point.toString());
                    int before = point.name().startsWith("SPLIT") ? 1 : 2;
                    if (patient.cluster().regions().size() != before) {
                        change(patient);
                        awaitRegions(db, before);
                    }
                    cluster.stop(0);
                    cluster.startArmed(0, point, 1);
                    load.awaitWrites(200);
                    changeUntilCrash(cluster, db);
                    PowerLoss.CLEAN.simulate(cluster.data(0), syncs, new Random(plan.nextSeed()));
                    cluster.start(0);
                    awaitRegions(db, point == FailPoint.MERGE_APPLIED ? 1 : 2);
                    load.pause();
                    load.check(true);
                    load.resume();
                    assertThat(load.report().violations()).as(point + " in " + cluster).isEmpty();
                }
            }
        }
    }

    @Test
    void rightHalfSurvivesTheOnlyStoreThatAppliedTheSplit() throws Exception {
        try (var cluster = new ReplicatedCluster(directory, 3)) {
            cluster.pauseSchedulers();
            for (int i = 0; i < 3; i++) {
                cluster.stop(i);
                cluster.startArmed(i, i == 0 ? FailPoint.SPLIT_FLUSHED : FailPoint.SPLIT_SEEDED, 1);
            }
            FlareDb db = cluster.client(FlareProcess.DEADLINE);
            ReplicaInspector.awaitConsistent(cluster, db, 3);
            db.cluster().transferLeader(db.cluster().regions().getFirst().id(), cluster.storeId(0));
            long version = db.cas().put(SPLIT_KEY, SPLIT_KEY);

            changeUntilCrash(cluster, cluster.client(TIMEOUT));
            cluster.kill(1);
            cluster.kill(2);
            cluster.wipe(0);
            var other = CompletableFuture.runAsync(() -> cluster.start(1));
            cluster.start(2);
            other.join();

            awaitRegions(db, 2);
            assertThat(db.cas().put(SPLIT_KEY, SPLIT_KEY)).isEqualTo(version + 1);
        }
    }
}
