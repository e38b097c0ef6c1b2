package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.process.Cli;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.ReplicatedCluster;
import io.flaredb.storage.FailPoint;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Follows the runbook for regions that have lost their majority, and interrupts the recovery. */
@Tag("full")
class RecoverRegionsIT {
    private static final List<Bytes> KEYS = List.of(Bytes.utf8("a"), Bytes.utf8("z"));
    private static final Bytes VALUE = Bytes.utf8("kept");

    @TempDir Path directory;

    @ParameterizedTest
    @EnumSource(names = {"RECOVERY_LOGGED", "RECOVERY_STORED"})
    void recoveryFinishesAfterTheSurvivorAndPdCrash(FailPoint point) {
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(directory, 3, "--initial-regions=m")) {
            FlareDb db = cluster.client(Duration.ofMinutes(1));
            Cli cli = cluster.cli();
            KEYS.forEach(key -> db.cas().put(key, VALUE));
            db.cluster()
                    .regions()
                    .forEach(region ->
                            assertThat(db.cluster().checkRegion(region.id()).isConsistent())
                                    .isTrue());
            cluster.kill(0);
            long lostVersion = db.cas().put(KEYS.getFirst(), Bytes.utf8("lost"));
            String lost = "--lost-stores=" + cluster.storeId(1) + "," + cluster.storeId(2);
            cluster.kill(1);
            cluster.kill(2);
            cluster.restartPd();
            cluster.startArmed(0, point, 1);

            ProcessResult plan =
                    await().atMost(FlareProcess.DEADLINE)
                            .until(
                                    () -> cli.run("recover", "regions", lost),
                                    result -> result.exitCode() == 0);
            assertThat(plan.stdout()).contains("DATA LOSS", "Nothing was changed");
            try (FlareProcess ignored = cli.start("recover", "regions", lost, "--confirm")) {
                cluster.awaitCrash(0);
            }
            cluster.restartPd();
            cluster.start(0);
            ProcessResult repeated = cli.run("recover", "regions", lost, "--confirm");

            assertThat(repeated.exitCode()).as("%s", repeated).isZero();
            for (Bytes key : KEYS) {
                assertThat(db.cas().get(key).orElseThrow().value()).isEqualTo(VALUE);
                assertThat(db.cas().put(key, Bytes.EMPTY)).isGreaterThan(lostVersion);
            }
            assertThat(cluster.tryStart(1).orElseThrow().stderr()).contains("declared lost");
        }
    }
}
