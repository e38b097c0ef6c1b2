package io.flaredb.it.torture;

import static org.awaitility.Awaitility.await;

import io.flaredb.it.load.Pacer;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.it.torture.nemesis.Fault;
import io.flaredb.it.torture.nemesis.FaultPlan;
import io.flaredb.it.torture.nemesis.FaultPlan.Round;
import io.flaredb.it.torture.nemesis.FaultType;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.OperationStats;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.awaitility.core.ConditionTimeoutException;

/** Injects faults in rounds and requires the cluster to recover after each round. */
final class FaultScheduler {
    /** Long enough for a busy machine. */
    private static final Duration PROGRESS_WITHOUT_PD = Duration.ofSeconds(30);

    private static final int WRITES_WITHOUT_PD = 3;

    private final TortureCluster cluster;
    private final FaultPlan plan;
    private final Recovery recovery;
    private final OperationStats stats;
    private final Timeline timeline;
    private final ProblemLog problems;

    FaultScheduler(
            TortureCluster cluster,
            FaultPlan plan,
            Recovery recovery,
            OperationStats stats,
            Timeline timeline,
            ProblemLog problems) {
        this.cluster = cluster;
        this.plan = plan;
        this.recovery = recovery;
        this.stats = stats;
        this.timeline = timeline;
        this.problems = problems;
    }

    /** Runs rounds for the given duration and completes the last one. */
    void run(Duration duration) throws Exception {
        long endNanos = stats.nanos() + duration.toNanos();
        while (stats.nanos() < endNanos) {
            round(plan.next());
        }
    }

    private record ActiveFault(FaultType of, Fault fault, long atNanos) {}

    private void round(Round round) throws Exception {
        Pacer.sleep(round.quietPeriod());
        SplittableRandom random = new SplittableRandom(round.seed());
        List<ActiveFault> active = new ArrayList<>();
        for (FaultType of : round.faults()) {
            if (!active.isEmpty()) {
                Pacer.sleep(round.secondFaultDelay());
            }
            active.add(begin(of, random.split()));
        }
        if (!active.stream().allMatch(each -> each.fault().isInstantaneous())) {
            Pacer.sleep(round.duration());
        }
        if (round.faults().equals(List.of(FaultType.PD))) {
            requireProgressWithoutPd();
        }
        for (ActiveFault each : active) {
            runOrReport(each.of(), "heal", () -> each.fault().heal(cluster));
            timeline.recordHealed(each.of(), each.atNanos());
        }
        recovery.awaitHealthy();
    }

    private ActiveFault begin(FaultType of, SplittableRandom random) {
        long atNanos = stats.nanos();
        Fault fault = of.create();
        runOrReport(
                of, "inject", () -> timeline.recordInjection(of, fault.inject(cluster, random)));
        return new ActiveFault(of, fault, atNanos);
    }

    private interface Action {
        void run() throws Exception;
    }

    /**
     * Reports a failure to inject or heal a fault as a problem, so that other faults are still
     * healed.
     */
    private void runOrReport(FaultType of, String verb, Action step) {
        try {
            step.run();
        } catch (Exception e) {
            String text = "%s failed to %s: %s".formatted(of.option(), verb, e);
            timeline.log(text);
            problems.report(ProblemLog.Kind.UNEXPECTED_ERROR, text);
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
                    ProblemLog.Kind.NEEDED_PD,
                    "acknowledged writes per region were %s when the PD went down and %s after %d s"
                            .formatted(before, acknowledged(), PROGRESS_WITHOUT_PD.toSeconds()));
        }
    }

    private List<Long> acknowledged() {
        return IntStream.range(0, cluster.regions()).mapToObj(stats::writesAcknowledgedIn).toList();
    }
}
