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
    private static final Duration FAILOVER_TIMEOUT = Duration.ofSeconds(30);

    private static final int OPERATIONS_AFTER_FAILOVER = 3;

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
        // A node with corrupt data may exit at any time, and would be a second faulty node.
        if (round.faults().size() == 1
                && round.faults().getFirst().affectsOneNode()
                && cluster.corruptServer().isEmpty()) {
            requireFailover();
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

    /** All regions and the timestamp oracle must work while one node is faulty. */
    private void requireFailover() {
        List<Long> before = acknowledged();
        try {
            await().atMost(FAILOVER_TIMEOUT)
                    .until(() -> {
                        List<Long> now = acknowledged();
                        return IntStream.range(0, now.size())
                                .allMatch(i ->
                                        now.get(i) >= before.get(i) + OPERATIONS_AFTER_FAILOVER);
                    });
        } catch (ConditionTimeoutException e) {
            problems.report(
                    ProblemLog.Kind.NO_FAILOVER,
                    "the writes per region and the timestamps were %s during the fault and %s after %d s"
                            .formatted(before, acknowledged(), FAILOVER_TIMEOUT.toSeconds()));
        }
    }

    private List<Long> acknowledged() {
        List<Long> counts = new ArrayList<>();
        IntStream.range(0, cluster.regions())
                .mapToObj(stats::writesAcknowledgedIn)
                .forEach(counts::add);
        counts.add(stats.of(OperationStats.Kind.TIMESTAMPS, OperationStats.Outcome.ACKNOWLEDGED));
        return counts;
    }
}
