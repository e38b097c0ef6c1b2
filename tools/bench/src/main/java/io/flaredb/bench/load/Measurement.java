package io.flaredb.bench.load;

import io.flaredb.bench.Latencies;
import io.flaredb.bench.LoadOptions;
import io.flaredb.bench.LoadResult;
import io.flaredb.bench.Window;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;
import org.jspecify.annotations.Nullable;

/**
 * Counts answers. Any thread records; one thread, the load's, does the rest.
 *
 * <p>An answer that comes after {@link #end()} was not given in the time that throughput is divided
 * by: it is part of the latencies, so that the slowest operations are not left out, and no more. A
 * failure always counts: an outage at the end shows only after it.
 */
final class Measurement {
    private static final long LONGEST_NANOS = TimeUnit.MINUTES.toNanos(10);
    private static final int DIGITS = 3;

    /** One for each client: their threads would spend more time on a shared one than on answers. */
    private final List<Recorder> latencies;

    private final LongAdder conflicts = new LongAdder();
    private final LongAdder failures = new LongAdder();
    private final LongAdder late = new LongAdder();
    private final AtomicReference<@Nullable String> firstFailure = new AtomicReference<>();
    private final Histogram total = new Histogram(LONGEST_NANOS, DIGITS);
    private final Histogram taken = new Histogram(LONGEST_NANOS, DIGITS);
    private final List<Window> windows = new ArrayList<>();
    private volatile boolean ended;
    private @Nullable Histogram recycled;
    private long startNanos;
    private long windowStartNanos;
    private long windowConflicts;

    Measurement(int clients) {
        this.latencies =
                Stream.generate(() -> new Recorder(LONGEST_NANOS, DIGITS)).limit(clients).toList();
    }

    /**
     * @param slot where the operation was
     * @param startNanos when the operation began, or ought to have
     * @param answer null: it failed
     */
    void record(
            Slot slot,
            long startNanos,
            @Nullable OperationResult answer,
            @Nullable Throwable failure) {
        if (answer == OperationResult.DONE || answer == OperationResult.CONFLICT) {
            if (ended) {
                late.increment();
            } else if (answer == OperationResult.CONFLICT) {
                conflicts.increment();
            }
            latencies.get(slot.client()).recordValue(recordable(System.nanoTime() - startNanos));
        } else {
            failures.increment();
            if (firstFailure.get() == null) {
                firstFailure.compareAndSet(null, text(failure));
            }
        }
    }

    private static String text(@Nullable Throwable failure) {
        return failure == null
                ? "a key that was written before was not there"
                : Preloader.causeOf(failure).toString();
    }

    private static long recordable(long nanos) {
        return Math.clamp(nanos, 0, LONGEST_NANOS);
    }

    /** Forgets all that was recorded and begins to measure at {@code nowNanos}. */
    void begin(long nowNanos) {
        latencies.forEach(Recorder::reset);
        conflicts.reset();
        failures.reset();
        firstFailure.set(null);
        total.reset();
        windows.clear();
        windowConflicts = 0;
        startNanos = nowNanos;
        windowStartNanos = nowNanos;
    }

    /** What is answered from now on is late. */
    void end() {
        ended = true;
    }

    /** Ends the present window. */
    Window endWindow(long nowNanos) {
        Histogram nanos = takeLatencies();
        long met = conflicts.sum();
        Window window =
                new Window(
                        Duration.ofNanos(nowNanos - startNanos),
                        Duration.ofNanos(Math.max(1, nowNanos - windowStartNanos)),
                        nanos.getTotalCount() - (met - windowConflicts),
                        Duration.ofNanos(nanos.getValueAtPercentile(99)));
        windowStartNanos = nowNanos;
        windowConflicts = met;
        windows.add(window);
        return window;
    }

    private Histogram takeLatencies() {
        taken.reset();
        for (Recorder each : latencies) {
            recycled = each.getIntervalHistogram(recycled, /* enforceContainingInstance= */ false);
            taken.add(recycled);
        }
        total.add(taken);
        return taken;
    }

    /**
     * What was measured, once all operations are answered; also what was behind the last window.
     *
     * @param elapsed how long it was measured
     * @param notSentNanos how long each operation had waited that was not even sent
     */
    LoadResult result(
            LoadOptions options,
            Duration warmedUp,
            boolean steady,
            Duration elapsed,
            LongStream notSentNanos) {
        takeLatencies();
        long met = conflicts.sum();
        long answered = total.getTotalCount();
        notSentNanos.forEach(nanos -> total.recordValue(recordable(nanos)));
        return new LoadResult(
                options,
                warmedUp,
                steady,
                answered - late.sum() - met,
                met,
                failures.sum(),
                late.sum(),
                total.getTotalCount() - answered,
                firstFailure.get(),
                elapsed,
                Latencies.of(total),
                windows);
    }
}
