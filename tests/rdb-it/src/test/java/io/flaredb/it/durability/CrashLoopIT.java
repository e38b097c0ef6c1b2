package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.fault.PowerLoss;
import io.flaredb.it.fault.PowerLoss.LostData;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.load.Load;
import io.flaredb.it.load.LoadReport;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.SingleNodeCluster;
import io.flaredb.testlog.TestSeed;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Repeatedly crashes and restarts the PD and the store under load, and verifies that all
 * acknowledged writes survive.
 *
 * <p>{@code scripts/crash-loop.sh} runs the long version. The seed determines which process
 * crashes, when and how, and each round prints these choices. The seed does not determine thread
 * scheduling.
 */
@Tag("ci")
class CrashLoopIT {
    private static final int KILLS = Integer.getInteger("flaredb.it.kills", 3);
    private static final int POWER_LOSSES = Integer.getInteger("flaredb.it.powerLosses", 2);
    private static final long SEED = TestSeed.get();

    /** Short, so that operations interrupted by a crash fail quickly. */
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(3);

    private static final int MAX_WRITES_PER_ROUND = 2_000;

    /** The fault that a round injects. */
    private enum Fault {
        KILL_PD,
        KILL_STORE,
        KILL_BOTH,
        /** Both processes lose all unsynced data. */
        POWER_LOSS,
        /** Both processes lose part of their unsynced data. */
        TORN_POWER_LOSS,
        /** The unsynced sectors of both processes are kept, zeroed or reordered. */
        SCATTERED_POWER_LOSS,
        /** Both processes lose all unsynced data, then lose power again during recovery. */
        DOUBLE_POWER_LOSS
    }

    private static final List<Fault> KILL_FAULTS =
            List.of(Fault.KILL_BOTH, Fault.KILL_STORE, Fault.KILL_PD);
    private static final List<Fault> POWER_FAULTS =
            List.of(
                    Fault.SCATTERED_POWER_LOSS,
                    Fault.DOUBLE_POWER_LOSS,
                    Fault.TORN_POWER_LOSS,
                    Fault.POWER_LOSS);

    /** The approximate number of syncs that each process performs during a restart. */
    private static final int SYNCS_PER_RESTART = 10;

    @TempDir Path directory;

    private final Random random = new Random(SEED);

    @Test
    void losesNoAcknowledgedWriteAndRepeatsNoTimestamp() throws Exception {
        log("seed=%d kills=%d power-losses=%d".formatted(SEED, KILLS, POWER_LOSSES));
        SyncWatch watch = SyncWatch.compile(directory);
        try (SingleNodeCluster cluster =
                        new SingleNodeCluster(directory, watch.environment()).start();
                FlareDb db =
                        FlareDb.connect(
                                cluster.pdAddress(),
                                FlareDbOptions.defaults().withTimeout(OPERATION_TIMEOUT))) {
            Load load = new Load(db, random.nextLong());
            try (load) {
                int round = 0;
                for (Fault fault : shuffledFaults()) {
                    round(++round, fault, cluster, watch, load);
                    assertThat(load.report().violations()).isEmpty();
                }
            }
            log(load.report().summary() + " seed=" + SEED);
            assertThat(load.report().violations()).isEmpty();
        }
    }

    private List<Fault> shuffledFaults() {
        List<Fault> faults = new ArrayList<>();
        for (int i = 0; i < KILLS; i++) {
            faults.add(KILL_FAULTS.get(i % KILL_FAULTS.size()));
        }
        for (int i = 0; i < POWER_LOSSES; i++) {
            faults.add(POWER_FAULTS.get(i % POWER_FAULTS.size()));
        }
        Collections.shuffle(faults, random);
        return faults;
    }

    private void round(
            int round, Fault fault, SingleNodeCluster cluster, SyncWatch watch, Load load)
            throws IOException, InterruptedException {
        LoadReport report = load.report();
        load.awaitWrites(1 + random.nextInt(MAX_WRITES_PER_ROUND));
        String lost = inject(fault, cluster, watch);
        load.pause();
        cluster.start();
        long timestamps = report.timestampsReceived(); // baseline after the restart
        load.check(fault != Fault.KILL_PD);
        load.resume();
        await("timestamps after round " + round)
                .atMost(FlareProcess.DEADLINE)
                .until(() -> report.timestampsReceived() > timestamps);
        log("round %d: %s%s; %s".formatted(round, fault, lost, report.summary()));
    }

    /** Kills the processes in random order, so that either one can briefly outlive the other. */
    private void killBoth(SingleNodeCluster cluster) {
        if (random.nextBoolean()) {
            cluster.killPd();
            cluster.killServer();
        } else {
            cluster.killServer();
            cluster.killPd();
        }
    }

    private String inject(Fault fault, SingleNodeCluster cluster, SyncWatch watch)
            throws IOException {
        return switch (fault) {
            case KILL_PD -> {
                cluster.killPd();
                yield "";
            }
            case KILL_STORE -> {
                cluster.killServer();
                yield "";
            }
            case KILL_BOTH -> {
                killBoth(cluster);
                yield "";
            }
            case POWER_LOSS -> {
                killBoth(cluster);
                yield " " + losePower(PowerLoss.CLEAN, cluster, watch);
            }
            case TORN_POWER_LOSS -> {
                killBoth(cluster);
                yield " " + losePower(PowerLoss.TORN, cluster, watch);
            }
            case SCATTERED_POWER_LOSS -> {
                killBoth(cluster);
                yield " " + losePower(PowerLoss.SCATTERED, cluster, watch);
            }
            case DOUBLE_POWER_LOSS -> {
                killBoth(cluster);
                String first = losePower(PowerLoss.CLEAN, cluster, watch);
                int sync = 1 + random.nextInt(SYNCS_PER_RESTART);
                cluster.startAndKill(watch.environmentKillingAt(sync));
                yield " %s, then at sync %d of the restart %s"
                        .formatted(first, sync, losePower(PowerLoss.SCATTERED, cluster, watch));
            }
        };
    }

    private String losePower(PowerLoss loss, SingleNodeCluster cluster, SyncWatch watch)
            throws IOException {
        LostData lost =
                loss.simulate(cluster.pdData(), watch, random)
                        .plus(loss.simulate(cluster.serverData(), watch, random));
        return "%d bytes lost in %d files".formatted(lost.bytes(), lost.files());
    }

    @SuppressWarnings("SystemOut") // progress output
    private static void log(String line) {
        System.out.println("crash-loop: " + line);
    }
}
