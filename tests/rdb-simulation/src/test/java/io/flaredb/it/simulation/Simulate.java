package io.flaredb.it.simulation;

import com.google.common.base.Stopwatch;
import io.flaredb.it.simulation.world.World;
import java.util.logging.LogManager;

/**
 * The program behind {@code scripts/simulate.sh} and {@code scripts/mutate.sh}, which validate the
 * arguments.
 */
public final class Simulate {
    private Simulate() {}

    /**
     * Executes {@code replay SEED}, {@code run FIRST_SEED SECONDS}, or {@code find FIRST_SEED
     * SECONDS}, which ends at the first violation.
     */
    public static void main(String[] args) {
        System.setProperty("slf4j.provider", "org.slf4j.jul.JULServiceProvider"); // see FailureLog
        System.setProperty("slf4j.internal.verbosity", "WARN");
        LogManager.getLogManager().reset(); // removes the console handler

        long seed = Long.parseLong(args[1]);
        boolean passed =
                switch (args[0]) {
                    case "replay" -> replay(seed);
                    case "run" -> run(seed, Long.parseLong(args[2]));
                    case "find" -> find(seed, Long.parseLong(args[2]));
                    default -> throw new IllegalArgumentException("unknown command " + args[0]);
                };
        System.exit(passed ? 0 : 1);
    }

    private static boolean replay(long seed) {
        World run = SimulationRun.execute(seed);
        Coverage coverage = new Coverage();
        coverage.add(run);
        System.out.println(String.join("\n", run.trace()));
        printCoverage(coverage, seed, seed, run.violation() == null ? 0 : 1);
        return run.violation() == null;
    }

    private static boolean run(long first, long seconds) {
        Stopwatch elapsed = Stopwatch.createStarted();
        Coverage coverage = new Coverage();
        long seed = first;
        int violations = 0;
        for (; elapsed.elapsed().toSeconds() < seconds; seed++) {
            World run = SimulationRun.execute(seed);
            coverage.add(run);
            violations += reportViolation(run, first, seed, elapsed) ? 1 : 0;
        }
        printCoverage(coverage, first, seed - 1, violations);
        boolean isWeak = seed - first >= Coverage.MAX_SEEDS && !coverage.missing().isEmpty();
        if (isWeak) {
            System.out.println("never reached: " + coverage.missing());
        }
        return violations == 0 && !isWeak;
    }

    private static boolean find(long first, long seconds) {
        Stopwatch elapsed = Stopwatch.createStarted();
        long seed = first;
        for (; elapsed.elapsed().toSeconds() < seconds; seed++) {
            if (reportViolation(SimulationRun.execute(seed), first, seed, elapsed)) {
                return false;
            }
        }
        System.out.printf("no violation in %d seeds from %d on%n", seed - first, first);
        return true;
    }

    private static boolean reportViolation(World run, long first, long seed, Stopwatch elapsed) {
        String violation = run.violation();
        if (violation != null) {
            System.out.printf(
                    "seed %d failed after %d s and %d seeds: %s%n",
                    seed,
                    elapsed.elapsed().toSeconds(),
                    seed - first + 1,
                    violation.lines().findFirst().orElseThrow());
        }
        return violation != null;
    }

    private static void printCoverage(Coverage coverage, long first, long last, int violations) {
        System.out.printf(
                "%nReached states:%n%s%n%nseeds=%d..%d %s violations=%d%n",
                coverage, first, last, coverage.summary(), violations);
    }
}
