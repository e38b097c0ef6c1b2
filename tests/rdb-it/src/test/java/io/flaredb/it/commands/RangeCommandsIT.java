package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.ReplicatedCluster;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs range deletes, reverse and keys-only scans, counts, unconditional puts and CAS batch reads
 * as separate processes against three stores with three regions.
 */
@Tag("full")
class RangeCommandsIT {
    @TempDir static Path directory;
    private static ReplicatedCluster cluster;

    @BeforeAll
    static void startCluster() {
        cluster = new ReplicatedCluster(directory, 3, "--initial-regions=k/2,p");
    }

    @AfterAll
    static void stopCluster() {
        cluster.close();
    }

    @Test
    void scansCountsAndDeletesRawKeysAcrossRegions() {
        output("raw batch-put a 1 k/1 2 k/2 3 k/3 4 z 5");
        assertThat(output("raw count")).isEqualTo("5");
        assertThat(output("raw scan --reverse --limit 4").lines())
                .containsExactly("z\t5", "k/3\t4", "k/2\t3", "k/1\t2");

        assertThat(run("raw delete --prefix=").exitCode()).isEqualTo(2);
        output("raw delete --prefix k/");
        assertThat(output("raw scan --keys-only").lines()).containsExactly("a", "z");
        assertReplicasAreConsistent();

        output("raw delete --all");
        assertThat(output("raw count -o json")).isEqualTo("{\"count\":0}");
    }

    @Test
    void scansCountsAndDeletesCasKeysAcrossRegions() {
        long a = put("a 1 --expect any");
        long created = put("k/2 2 --expect any");
        long updated = put("k/2 3 --expect any");
        long z = put("z 4 --expect 0");
        assertThat(updated).isEqualTo(created + 1);
        assertThat(output("cas batch-get z none k/2").lines())
                .containsExactly("z\t" + z + "\t4", "k/2\t" + updated + "\t3");
        assertThat(output("cas scan --reverse --keys-only").lines())
                .containsExactly("z\t" + z, "k/2\t" + updated, "a\t" + a);

        output("cas delete --from a --to z");
        assertThat(output("cas count")).isEqualTo("1");
        assertThat(put("k/2 5 --expect 0"))
                .as("version of the recreated key")
                .isGreaterThan(updated);
        assertReplicasAreConsistent();
    }

    private static void assertReplicasAreConsistent() {
        assertThat(output("region check-consistency -o json")).startsWith("{\"consistent\":true,");
    }

    private static long put(String arguments) {
        return Long.parseLong(output("cas put " + arguments));
    }

    private static String output(String arguments) {
        ProcessResult result = run(arguments);
        assertThat(result.exitCode()).as(result.toString()).isZero();
        return result.stdout().strip();
    }

    private static ProcessResult run(String arguments) {
        return cluster.cli().run(("--timeout=60s " + arguments).split(" "));
    }
}
