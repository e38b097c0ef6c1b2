package io.flaredb.it.torture;

import io.flaredb.it.torture.nemesis.Fault;
import io.flaredb.it.torture.nemesis.FaultType;
import io.flaredb.it.torture.verdict.WatchAudit.EarlyTrim;
import io.flaredb.it.torture.workload.OperationStats;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;

/**
 * Records the faults and events of a run. Confined to the main thread of the run, except for the
 * logged lines.
 */
final class Timeline {
    /**
     * The interval in which a fault was active.
     *
     * @param fromNanos injection time, relative to the start of the workload
     */
    record Span(FaultType fault, long fromNanos, long toNanos) {}

    /** The faults that fill a disk or may move a wall clock. */
    private static final Set<FaultType> TRIMMING_FAULTS =
            Set.of(FaultType.DISK_FULL, FaultType.CLOCK, FaultType.PD);

    /** The time that a store may need to notice that a fault has ended. */
    private static final long HEAL_DELAY_NANOS = 1_000_000_000;

    private final OperationStats clock;
    private final List<String> lines = new CopyOnWriteArrayList<>();
    private final List<Span> spans = new ArrayList<>();
    private final Map<FaultType, Integer> counts = new EnumMap<>(FaultType.class);

    Timeline(OperationStats clock) {
        this.clock = clock;
    }

    /** Records and prints an event. */
    @SuppressWarnings("SystemOut") // progress output
    void log(String text) {
        String line = "%7.1f s  %s".formatted(clock.nanos() / 1e9, text);
        lines.add(line);
        System.out.println("torture: " + line);
    }

    /** Records an injection, and counts it if it took effect. */
    void recordInjection(FaultType fault, Fault.Injection injection) {
        if (injection.tookEffect()) {
            counts.merge(fault, 1, Integer::sum);
        }
        log(fault.option() + ": " + injection.text());
    }

    void recordHealed(FaultType fault, long fromNanos) {
        spans.add(new Span(fault, fromNanos, clock.nanos()));
    }

    long nanos() {
        return clock.nanos();
    }

    List<String> lines() {
        return lines;
    }

    List<Span> spans() {
        return spans;
    }

    List<EarlyTrim> earlyTrims() {
        return spans.stream()
                .filter(span -> TRIMMING_FAULTS.contains(span.fault))
                .map(span -> new EarlyTrim(span.fromNanos, span.toNanos + HEAL_DELAY_NANOS))
                .toList();
    }

    /** Returns the number of faults of each type that took effect. */
    Map<FaultType, Integer> counts() {
        return counts;
    }

    /** Returns the counts in the form {@code kill:3,pause:2}. */
    String summary() {
        return counts.entrySet().stream()
                .map(each -> each.getKey().option() + ":" + each.getValue())
                .collect(Collectors.joining(","));
    }
}
