package io.flaredb.it.torture;

import static org.awaitility.Awaitility.await;

import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.FaultPlan.Round;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.awaitility.core.ConditionTimeoutException;

/** Injects faults in rounds and requires the cluster to recover after each round. */
final class Scheduler {
    /** Long enough for a busy machine. */
    private static final Duration PROGRESS_WITHOUT_PD = Duration.ofSeconds(30);

    private static final int WRITES_WITHOUT_PD = 3;

    private final TortureCluster cluster;
    private final FaultPlan plan;
    private final Recovery recovery;
    private final Tally tally;
    private final TimeLine timeLine;
    private final Problems problems;

    Scheduler(
            TortureCluster cluster,
            FaultPlan plan,
            Recovery recovery,
            Tally tally,
            TimeLine timeLine,
            Problems problems) {
        this.cluster = cluster;
        this.plan = plan;
        this.recovery = recovery;
        this.tally = tally;
        this.timeLine = timeLine;
        this.problems = problems;
    }

    /** Runs rounds for the given duration and completes the last one. */
    void run(Duration duration) throws Exception {
        long endNanos = tally.nanos() + duration.toNanos();
        while (tally.nanos() < endNanos) {
            round(plan.next());
        }
    }

    private record ActiveFault(FaultClass of, Fault fault, long atNanos) {}

    private void round(Round round) throws Exception {
        Pacer.sleep(round.calm());
        SplittableRandom random = new SplittableRandom(round.seed());
        List<ActiveFault> active = new ArrayList<>();
        for (FaultClass of : round.faults()) {
            if (!active.isEmpty()) {
                Pacer.sleep(round.secondAfter());
            }
            active.add(begin(of, random.split()));
        }
        if (!active.stream().allMatch(each -> each.fault().isMomentary())) {
            Pacer.sleep(round.lasting());
        }
        if (round.faults().equals(List.of(FaultClass.PD))) {
            requireProgressWithoutPd();
        }
        for (ActiveFault each : active) {
            runOrReport(each.of(), "heal", () -> each.fault().end(cluster));
            timeLine.lasted(each.of(), each.atNanos());
        }
        recovery.awaitWhole();
    }

    private ActiveFault begin(FaultClass of, SplittableRandom random) {
        long atNanos = tally.nanos();
        Fault fault = of.make();
        runOrReport(of, "inject", () -> timeLine.began(of, fault.begin(cluster, random)));
        return new ActiveFault(of, fault, atNanos);
    }

    private interface Action {
        void run() throws Exception;
    }

    /**
     * Reports a failure to inject or heal a fault as a problem, so that other faults are still
     * healed.
     */
    private void runOrReport(FaultClass of, String verb, Action step) {
        try {
            step.run();
        } catch (Exception e) {
            String text = "%s failed to %s: %s".formatted(of.option(), verb, e);
            timeLine.say(text);
            problems.report(Problems.Kind.UNEXPECTED_ERROR, text);
        }
    }

    /** Clients with cached routes must not depend on the PD. */
    private void requireProgressWithoutPd() {
        List<Long> before = acknowledged();
        try {
            await().atMost(PROGRESS_WITHOUT_PD)
                    .until(() -> {
                        List<Long> now = acknowledged();
                        return IntStream.range(0, now.size())
                                .allMatch(i -> now.get(i) >= before.get(i) + WRITES_WITHOUT_PD);
                    });
        } catch (ConditionTimeoutException e) {
            problems.report(
                    Problems.Kind.NEEDED_PD,
                    "acknowledged writes per region were %s when the PD went down and %s after %d s"
                            .formatted(before, acknowledged(), PROGRESS_WITHOUT_PD.toSeconds()));
        }
    }

    private List<Long> acknowledged() {
        return IntStream.range(0, cluster.regions()).mapToObj(tally::writesAcknowledgedIn).toList();
    }
}
