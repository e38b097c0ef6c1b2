package io.flaredb.it.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.control.ControlLoop;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the first seeds of the simulation. */
class SimulatedSeedsTest {
    private static final int DEFAULT_SEEDS = 4;

    @Test
    void keepsTheInvariants() {
        for (int seed = 1; seed <= DEFAULT_SEEDS; seed++) {
            run(seed);
        }
    }

    /** A change of the code changes the schedules, so the coverage decides the number of seeds. */
    @Test
    @Tag("ci")
    void reachesTheRequiredStates() {
        Coverage coverage = new Coverage();
        for (int i = 1; !coverage.missing().isEmpty(); i++) {
            assertThat(i)
                    .as("never reached: %s", coverage.missing())
                    .isLessThanOrEqualTo(Coverage.MAX_SEEDS);
            coverage.add(run(DEFAULT_SEEDS + i));
        }
        System.out.println(coverage + "\n" + coverage.summary());
    }

    private static World run(int seed) {
        System.out.println("seed " + seed);
        World run = SimulationRun.execute(seed);
        assertThat(run.violation()).as("scripts/simulate.sh --seed %d", seed).isNull();
        return run;
    }

    @Test
    @Tag("ci")
    void anotherJvmPrintsTheSameTrace(@TempDir Path directory) throws Exception {
        Path output = directory.resolve("trace");
        Process other =
                new ProcessBuilder(
                                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                                "-XX:TieredStopAtLevel=1",
                                "-cp",
                                System.getProperty("java.class.path"),
                                Simulate.class.getName(),
                                "replay",
                                "1")
                        .redirectOutput(output.toFile())
                        .redirectError(ProcessBuilder.Redirect.DISCARD)
                        .start();
        try {
            List<String> trace = SimulationRun.execute(1).trace();
            assertThat(other.waitFor(5, TimeUnit.MINUTES)).isTrue();
            List<String> printed = Files.readAllLines(output);
            for (int i = 0; i < trace.size(); i++) {
                assertThat(printed.get(i)).as("line %d", i + 1).isEqualTo(trace.get(i));
            }
        } finally {
            other.destroyForcibly();
        }
    }

    @Test
    void failsIfAControlEventThrows() {
        World run =
                SimulationRun.inNewWorld(
                        1,
                        world -> {
                            var loop =
                                    new ControlLoop(
                                            new SimulatedProcess(world, "store"),
                                            "control",
                                            _ -> {});
                            loop.execute(() -> {
                                throw new IllegalStateException("planted");
                            });
                            world.run(World.SECOND);
                        });

        assertThat(run.violation()).contains("planted");
    }
}
