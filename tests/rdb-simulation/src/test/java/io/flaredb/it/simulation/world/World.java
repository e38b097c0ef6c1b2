package io.flaredb.it.simulation.world;

import com.google.common.base.Throwables;
import io.flaredb.client.FlareDbException;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.region.RegionException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.PriorityQueue;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/** The virtual clock, the event queue, the random numbers and the trace of one run. */
public final class World {
    public static final long MILLISECOND = 1_000_000;
    public static final long SECOND = 1_000 * MILLISECOND;
    private static final long START_MILLIS = 1_800_000_000_000L;

    private record Event(long nanos, long sequence, @Nullable Cause cause, Runnable action)
            implements Comparable<Event> {
        @Override
        public int compareTo(Event other) {
            return nanos != other.nanos
                    ? Long.compare(nanos, other.nanos)
                    : Long.compare(sequence, other.sequence);
        }
    }

    public final StepGate steps = new StepGate(this);

    private final PriorityQueue<Event> events = new PriorityQueue<>();
    private final RandomGenerator random;
    private final Path directory;
    private final List<String> trace = new ArrayList<>();
    private final Map<String, Long> counts = new TreeMap<>();
    private final List<Runnable> idleClients = new ArrayList<>();
    private long nowNanos;
    private long lastSequence;
    private double stallProbability;
    private @Nullable String violation;
    private @Nullable Cause cause;
    @Nullable SimulatedProcess running;

    public World(long seed, Path directory) {
        this.random = new SplittableRandom(seed);
        this.directory = directory;
    }

    public long nowNanos() {
        return nowNanos;
    }

    public TimeSource clock(long skewMillis) {
        return new TimeSource(
                () -> START_MILLIS + skewMillis + nowNanos / MILLISECOND, this::nowNanos);
    }

    /** Returns a number that is higher than all earlier ones. */
    public long nextSequence() {
        return ++lastSequence;
    }

    public Path newDirectory() {
        try {
            return Files.createDirectory(directory.resolve(Long.toString(nextSequence())));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public RandomGenerator random() {
        return random;
    }

    public boolean chance(double probability) {
        return random.nextDouble() < probability;
    }

    public <T> T pick(List<T> items) {
        return items.get(random.nextInt(items.size()));
    }

    /** Returns one or more items, usually few, in random order. */
    public <T> List<T> pickSome(List<T> items) {
        List<T> shuffled = new ArrayList<>(items);
        Collections.shuffle(shuffled, random);
        return shuffled.subList(0, (int) between(1, items.size() + 1L));
    }

    /** Returns each item with a probability, and at least one. */
    public <T> List<T> pickAbout(double share, List<T> items) {
        List<T> picked = items.stream().filter(_ -> chance(share)).toList();
        return picked.isEmpty() ? List.of(pick(items)) : picked;
    }

    /**
     * Returns the value of a limit. In half of the calls it is tiny, so that the code beyond the
     * limit runs constantly.
     */
    public long limit(long minTiny, long maxTiny, long normal) {
        return chance(0.5) ? between(minTiny, maxTiny + 1) : normal;
    }

    /** Returns a number between the bounds. Every order of magnitude is equally likely. */
    public long between(long min, long max) {
        return (long) (min * StrictMath.pow((double) max / min, random.nextDouble()));
    }

    /** Sets how often a thread or a message is delayed for long. */
    public void setStallProbability(double value) {
        stallProbability = value;
    }

    long latencyNanos() {
        return chance(stallProbability)
                ? between(MILLISECOND, 2 * SECOND)
                : random.nextLong(1, MILLISECOND);
    }

    /** Schedules a timer outside any process. */
    public void after(long delayNanos, Runnable action) {
        after(delayNanos, null, action);
    }

    void after(long delayNanos, @Nullable Cause inherited, Runnable action) {
        events.add(
                new Event(nowNanos + Math.max(0, delayNanos), nextSequence(), inherited, action));
    }

    /** Returns the cause of the current event. */
    public @Nullable Cause cause() {
        return cause;
    }

    public void setCause(@Nullable Cause value) {
        cause = value;
    }

    /** Runs an action at the next {@link #wakeClients}. */
    public void onWake(Runnable action) {
        idleClients.add(action);
    }

    /** Ends the think time of all clients, so that the next fault meets operations in flight. */
    public void wakeClients() {
        List<Runnable> woken = List.copyOf(idleClients);
        idleClients.clear();
        woken.forEach(Runnable::run);
    }

    /** Runs the events of a period. Stops at the first violation. */
    public void run(long nanos) {
        runWhile(nanos, () -> true);
    }

    /**
     * Like {@link #run}, but ends early unless a condition holds. If a task calls it, that task is
     * preempted.
     */
    public void runWhile(long nanos, BooleanSupplier condition) {
        SimulatedProcess preempted = running;
        AtomicBoolean elapsed = new AtomicBoolean();
        after(nanos, () -> elapsed.set(true));
        while (violation == null && !elapsed.get() && condition.getAsBoolean()) {
            Event event = events.remove();
            nowNanos = event.nanos();
            running = null;
            cause = event.cause();
            try {
                event.action().run();
            } catch (RuntimeException | AssertionError e) {
                fail("an event failed", e);
            }
        }
        running = preempted;
    }

    public void trace(Object actor, String text) {
        trace.add(
                "%4d.%06d %-8s %s"
                        .formatted(nowNanos / SECOND, nowNanos % SECOND / 1_000, actor, text));
    }

    public List<String> trace() {
        return trace;
    }

    /** Counts an occurrence of a state for the coverage report. */
    public void reached(String state) {
        counts.merge(state, 1L, Long::sum);
    }

    public Map<String, Long> counts() {
        return counts;
    }

    /** Ends the run. It does not throw, because the code under test could catch that. */
    public void fail(String message) {
        if (violation == null) {
            violation = message;
            trace("checker", "VIOLATION: " + message);
        }
    }

    public void fail(String message, Throwable cause) {
        fail(message + ": " + Throwables.getStackTraceAsString(cause));
    }

    /** Fails the run unless a fault or a rejected command can explain an exception. */
    public void checkExpected(@Nullable Throwable failure) {
        switch (failure == null ? null : Throwables.getRootCause(failure)) {
            case null -> {}
            case RegionException _ -> {}
            case RaftFailure _ -> {}
            case ChangeRejectedException _ -> {}
            case ChangeFailedException _ -> {}
            case IllegalArgumentException _ -> {}
            case PdException _ -> {}
            case PlacementDriverException _ -> {}
            case FlareDbException _ -> {}
            case TimeoutException _ -> {}
            default -> fail("unexpected exception", Objects.requireNonNull(failure));
        }
    }

    public @Nullable String violation() {
        return violation;
    }
}
