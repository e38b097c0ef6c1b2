package io.flaredb.it.torture;

import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.it.torture.nemesis.Fault;
import io.flaredb.it.torture.nemesis.FaultPlan;
import io.flaredb.it.torture.nemesis.FaultPlan.Round;
import io.flaredb.it.torture.nemesis.FaultType;
import io.flaredb.it.torture.verdict.AvailabilityAudit;
import io.flaredb.it.torture.verdict.ProblemLog;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SplittableRandom;

/** Injects faults in rounds and requires the cluster to recover after each round. */
final class FaultScheduler {
    private final TortureCluster cluster;
    private final FaultPlan plan;
    private final LoadPeriod period;
    private final Recovery recovery;
    private final AvailabilityAudit availability;
    private final Timeline timeline;
    private final ProblemLog problems;

    FaultScheduler(
            TortureCluster cluster,
            FaultPlan plan,
            LoadPeriod period,
            Recovery recovery,
            AvailabilityAudit availability,
            Timeline timeline,
            ProblemLog problems) {
        this.cluster = cluster;
        this.plan = plan;
        this.period = period;
        this.recovery = recovery;
        this.availability = availability;
        this.timeline = timeline;
        this.problems = problems;
    }

    /** Runs rounds until the period ends. The faults of the last round are then healed early. */
    void run() throws Exception {
        while (period.allowsFault()) {
            round(plan.next());
        }
        period.sleepUntilEnd();
    }

    private record ActiveFault(FaultType of, Fault fault, long atNanos) {}

    private void round(Round round) throws Exception {
        period.sleep(round.quietPeriod());
        SplittableRandom random = new SplittableRandom(round.seed());
        List<ActiveFault> active = new ArrayList<>();
        for (FaultType of : round.faults()) {
            if (!active.isEmpty()) {
                period.sleep(round.secondFaultDelay());
            }
            if (period.allowsFault()) {
                active.add(begin(of, random.split()));
            }
        }
        if (active.isEmpty()) {
            return;
        }
        checkAvailability(active);
        period.sleep(
                Collections.max(
                        active.stream()
                                .map(each -> each.fault().duration(round.duration()))
                                .toList()));
        checkAvailability(active); // leadership must not have returned to the faulty node
        for (ActiveFault each : active) {
            runOrReport(each.of(), "heal", () -> each.fault().heal(cluster));
            timeline.recordHealed(each.of(), each.atNanos());
        }
        recovery.awaitHealthy();
    }

    private void checkAvailability(List<ActiveFault> active) throws Exception {
        // A node with corrupt data may exit at any time, and would be a second faulty node.
        if (!period.hasEnded()
                && active.size() == 1
                && active.getFirst().fault().affectsOneNode()
                && cluster.corruptServer().isEmpty()) {
            long fromNanos = timeline.nanos();
            availability.check(active.getFirst().of().option());
            timeline.log(
                    "availability checked in %.1f s"
                            .formatted((timeline.nanos() - fromNanos) / 1e9));
        }
    }

    private ActiveFault begin(FaultType of, SplittableRandom random) {
        long atNanos = timeline.nanos();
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
}
