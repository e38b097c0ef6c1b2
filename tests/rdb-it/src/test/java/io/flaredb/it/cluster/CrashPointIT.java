package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.Cluster;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import io.flaredb.storage.FailPoint;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Crashes servers at injected crash points under load. After recovery, all acknowledged writes must
 * exist with their versions, batches must be atomic, and replicas must be consistent.
 */
@Tag("full")
class CrashPointIT {
    private static final int SERVERS = 3;
    private static final int SENDING_ATTEMPTS = 3;
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(3);

    /** A new peer must first receive a snapshot, and a peer being removed may still be starting. */
    private static final Duration CONF_CHANGE_TIMEOUT = Duration.ofSeconds(60);

    /** The crash points that a server reaches while it serves writes. */
    private static final List<FailPoint> SERVING =
            List.of(
                    FailPoint.LOG_APPENDING,
                    FailPoint.LOG_APPENDED,
                    FailPoint.APPLYING,
                    FailPoint.APPLIED,
                    FailPoint.RESPONDING,
                    FailPoint.FLUSHING,
                    FailPoint.FLUSHED,
                    FailPoint.SNAPSHOT_SAVED,
                    FailPoint.LOG_COMPACTING,
                    FailPoint.LOG_COMPACTED);

    /** The crash points that a server reaches only during log compaction. */
    private static final Set<FailPoint> COMPACTING =
            EnumSet.range(FailPoint.FLUSHING, FailPoint.LOG_COMPACTED);

    private static final List<FailPoint> SENDING =
            List.of(FailPoint.EXPORTING, FailPoint.HALF_SENT);

    /**
     * The crash points of a snapshot install, except INSTALL_FETCHED, which every run tests first.
     * After the last point, the replica is complete and needs no further snapshot.
     */
    private static final List<FailPoint> INSTALLING =
            List.of(
                    FailPoint.RECEIVING,
                    FailPoint.INSTALL_MARKED,
                    FailPoint.INSTALL_CLEARED,
                    FailPoint.INSTALL_HALF_INGESTED,
                    FailPoint.INSTALL_INGESTED,
                    FailPoint.INSTALL_COMMITTED,
                    FailPoint.INSTALL_FLUSHED,
                    FailPoint.INSTALLED);

    /** The crash points of replica removal. After the last point, the replica no longer exists. */
    private static final List<FailPoint> REMOVING =
            List.of(
                    FailPoint.DESTROY_MARKED,
                    FailPoint.DESTROY_CLEARED,
                    FailPoint.DESTROY_FLUSHED,
                    FailPoint.DESTROY_LOG_RESET,
                    FailPoint.DESTROYED);

    private static final List<FailPoint> ADDING = List.of(FailPoint.CREATING, FailPoint.CREATED);

    @TempDir Path directory;

    private final CrashPlan plan = new CrashPlan();

    @Test
    void acknowledgedWritesSurviveCrashesOnTheWritePath() throws Exception {
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(directory, 1, LogCompactionTrigger.OPTION)) {
            FlareDb db = cluster.client(OPERATION_TIMEOUT);
            Load load = new Load(db, plan.nextSeed());
            try (load) {
                load.awaitWrites(100);
                load.pause();
                cluster.kill(0);
                for (FailPoint point : plan.sample(SERVING)) {
                    crashServing(cluster, db, load, point);
                    assertThat(load.report().violations()).as(point + " in " + cluster).isEmpty();
                }
                cluster.start(0);
                load.check(true);
            }
            plan.log(load.report().summary());
            assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
        }
    }

    /** The load must be paused and the server stopped on entry. The same holds on return. */
    private void crashServing(ReplicatedCluster cluster, FlareDb db, Load load, FailPoint point)
            throws Exception {
        int occurrence = plan.occurrence(point);
        plan.log(point + " " + occurrence);
        cluster.startArmed(0, point, occurrence);
        try {
            load.check(true);
        } catch (FlareDbException e) {
            plan.log(point + " triggered during recovery: " + e.getMessage());
        }
        load.resume();
        if (COMPACTING.contains(point)) {
            LogCompactionTrigger.writeUntilCrash(db, () -> !cluster.isAlive(0));
        }
        cluster.awaitCrash(0);
        load.pause();
    }

    @Test
    void replicasConvergeAfterCrashesDuringSnapshotsAndMembershipChanges() throws Exception {
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(directory, SERVERS, LogCompactionTrigger.OPTION)) {
            cluster.pauseSchedulers();
            FlareDb db = cluster.client(OPERATION_TIMEOUT);
            Load load = new Load(db, plan.nextSeed());
            try (load) {
                load.awaitWrites(100);
                int member = crashInstalling(cluster, db);
                check(cluster, db, load);
                crashRemoving(cluster, db, member);
                crashAdding(cluster, db, member);
                check(cluster, db, load);
            }
            plan.log(load.report().summary());
            assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
        }
    }

    private static void check(ReplicatedCluster cluster, FlareDb db, Load load) throws Exception {
        load.awaitWrites(100);
        ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        load.pause();
        load.check(false);
        load.resume();
        assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
    }

    /** Returns the server that crashed while it installed a snapshot. */
    private int crashInstalling(ReplicatedCluster cluster, FlareDb db) throws Exception {
        int lagging = (ReplicaInspector.leader(cluster, db, Bytes.EMPTY) + 1) % SERVERS;
        int sender = (lagging + 1) % SERVERS;
        long region = ReplicaInspector.regionOf(db, Bytes.EMPTY).id();
        FailPoint sending = SENDING.get(Math.floorMod(plan.nextSeed(), SENDING.size()));
        plan.log(sending.toString());
        cluster.kill(sender);
        cluster.startArmed(sender, sending, 1);
        ReplicaInspector.awaitConsistent(
                cluster, db, SERVERS); // the sender must catch up before it can lead
        admin(cluster).transferLeader(region, cluster.storeId(sender));
        cluster.kill(lagging);
        LogCompactionTrigger.forceCompaction(db);

        crashSending(cluster, region, sender, lagging);
        cluster.start(sender);
        cluster.awaitCrash(lagging);
        for (FailPoint point : plan.sample(INSTALLING)) {
            int occurrence = plan.occurrence(point);
            plan.log(point + " " + occurrence);
            cluster.startArmed(lagging, point, occurrence);
            cluster.awaitCrash(lagging);
        }
        cluster.start(lagging);
        ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
        return lagging;
    }

    /**
     * Starts the receiver and waits until the armed sender has crashed. The receiver crashes after
     * a complete transfer, so it crashes first only if another server has become the leader.
     */
    private void crashSending(ReplicatedCluster cluster, long region, int sender, int receiver) {
        for (int attempt = 1; attempt <= SENDING_ATTEMPTS; attempt++) {
            cluster.startArmed(receiver, FailPoint.INSTALL_FETCHED, 1);
            await("a crash of the sender or the receiver")
                    .atMost(FlareProcess.DEADLINE)
                    .until(() -> !cluster.isAlive(sender) || !cluster.isAlive(receiver));
            if (!cluster.isAlive(sender)) {
                cluster.awaitCrash(sender);
                return;
            }
            plan.log("another leader sent the snapshot");
            cluster.awaitCrash(receiver);
            admin(cluster).transferLeader(region, cluster.storeId(sender));
        }
        throw new AssertionError("the sender never reached its crash point: " + cluster);
    }

    private void crashRemoving(ReplicatedCluster cluster, FlareDb db, int leaving)
            throws Exception {
        long region = ReplicaInspector.regionOf(db, Bytes.EMPTY).id();
        long store = cluster.storeId(leaving);
        cluster.kill(leaving);
        List<FailPoint> points = plan.sample(REMOVING);
        for (FailPoint point : points) {
            plan.log(point.toString());
            cluster.startArmed(leaving, point, 1);
            if (point == points.getFirst()) {
                admin(cluster).forceRemovePeer(region, store);
            }
            cluster.awaitCrash(leaving);
        }
        cluster.start(leaving);
        ReplicaInspector.awaitConsistent(cluster, db, SERVERS - 1);
    }

    private void crashAdding(ReplicatedCluster cluster, FlareDb db, int joining) {
        long region = ReplicaInspector.regionOf(db, Bytes.EMPTY).id();
        long store = cluster.storeId(joining);
        for (FailPoint point : plan.sample(ADDING)) {
            plan.log(point.toString());
            cluster.kill(joining);
            cluster.startArmed(joining, point, 1);
            try {
                db.cluster().addPeer(region, store);
            } catch (FlareDbException e) {
                plan.log("addPeer failed: " + e.getMessage());
            }
            cluster.awaitCrash(joining);
            cluster.start(joining);
        }
        admin(cluster).addPeer(region, store);
    }

    private static Cluster admin(ReplicatedCluster cluster) {
        return cluster.client(CONF_CHANGE_TIMEOUT).cluster();
    }
}
