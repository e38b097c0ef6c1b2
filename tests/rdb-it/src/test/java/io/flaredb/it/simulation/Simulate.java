package io.flaredb.it.simulation;

import com.google.common.base.Stopwatch;
import io.flaredb.it.simulation.world.World;
import java.util.logging.LogManager;

/** The program behind {@code scripts/simulate.sh}, which validates the arguments. */
public final class Simulate {
    private Simulate() {}

    /**
     * Replays the seed {@code args[0]}, or runs the seeds from there on for {@code args[1]}
     * seconds.
     */
    public static void main(String[] args) {
        System.setProperty("slf4j.provider", "org.slf4j.jul.JULServiceProvider"); // see FailureLog
        System.setProperty("slf4j.internal.verbosity", "WARN");
        LogManager.getLogManager().reset(); // removes the console handler

        long first = Long.parseLong(args[0]);
        boolean isReplay = args.length == 1;
        long seconds = isReplay ? 0 : Long.parseLong(args[1]);
        Stopwatch elapsed = Stopwatch.createStarted();
        Coverage coverage = new Coverage();
        long seed = first;
        int violations = 0;
        do {
            World run = SimulationRun.execute(seed);
            coverage.add(run);
            String violation = run.violation();
            if (isReplay) {
                System.out.println(String.join("\n", run.trace()));
            } else if (violation != null) {
                System.out.printf(
                        "seed %d failed after %d s: %s%n",
                        seed,
                        elapsed.elapsed().toSeconds(),
                        violation.lines().findFirst().orElseThrow());
            }
            violations += violation == null ? 0 : 1;
            seed++;
        } while (elapsed.elapsed().toSeconds() < seconds);

        System.out.printf(
                "%nReached states:%n%s%n%nseeds=%d..%d %s violations=%d%n",
                coverage, first, seed - 1, coverage.summary(), violations);
        boolean isIdle = !isReplay && !coverage.missing().isEmpty();
        if (isIdle) {
            System.out.println("never reached: " + coverage.missing());
        }
        System.exit(violations > 0 || isIdle ? 1 : 0);
    }
}
