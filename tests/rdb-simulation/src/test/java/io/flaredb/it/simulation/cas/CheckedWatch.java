package io.flaredb.it.simulation.cas;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.watcher.RangeWatcher;
import io.flaredb.client.internal.watcher.WatchConsumer;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedWatchers;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.RegionContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * An application that watches a range. It reads slowly at times, and restarts its watcher from
 * cursors, also from old ones. It keeps the events that precede its current cursor.
 */
final class CheckedWatch {
    record Delivery(WatchEvent event, long nanos) {}

    /** A cursor and the number of events before it. */
    private record Checkpoint(WatchCursor cursor, int events) {}

    final KeyRange range;
    final boolean hasInitialState;
    final long startedNanos;
    final List<Delivery> deliveries = new ArrayList<>();
    long establishedNanos = Long.MAX_VALUE;
    private final String name;
    private final World world;
    private final SimulatedProcess process;
    private final SimulatedClient client;
    private final Consumer<WatchEvent> observer;
    private final List<Checkpoint> checkpoints = new ArrayList<>();
    private final double pauseProbability;
    private final double restartProbability;
    private @Nullable Session session;
    private boolean isRestarting;
    private long quietSinceNanos = Long.MAX_VALUE;

    CheckedWatch(
            String name,
            SimulatedProcess process,
            SimulatedClient client,
            KeyRange range,
            Consumer<WatchEvent> observer) {
        this.name = name;
        this.world = process.world();
        this.process = process;
        this.client = client;
        this.range = range;
        this.observer = observer;
        this.hasInitialState = world.chance(0.5);
        this.startedNanos = world.nowNanos();
        this.pauseProbability = world.pick(List.of(0.0, 0.02, 0.2));
        this.restartProbability = world.pick(List.of(0.0, 0.0, 0.02, 0.2));
        process.trace(this + (hasInitialState ? " starts with the initial state" : " starts"));
        connect();
    }

    /** Continues after the last checkpoint. */
    private void connect() {
        WatchOptions options =
                hasInitialState ? WatchOptions.DEFAULT.withInitialState() : WatchOptions.DEFAULT;
        if (!checkpoints.isEmpty()) {
            world.reached("watch resumed from a cursor");
            options = options.from(WatchCursor.parse(checkpoints.getLast().cursor().toString()));
        }
        session = new Session(options);
    }

    /** Stops the watcher, and later resumes it from its own cursor or from an earlier one. */
    void restart() {
        if (session == null || checkpoints.isEmpty()) {
            return;
        }
        close();
        if (world.chance(0.3)) {
            int kept = checkpoints.size() + 1 - (int) world.between(1, checkpoints.size() + 1L);
            checkpoints.subList(kept, checkpoints.size()).clear();
            deliveries.subList(checkpoints.getLast().events(), deliveries.size()).clear();
        }
        process.trace(name + " will resume after " + deliveries.size() + " events");
        process.after(world.between(MILLISECOND, 10 * SECOND), this::connectUnlessClosed);
        isRestarting = true;
    }

    private void connectUnlessClosed() {
        if (isRestarting) {
            isRestarting = false;
            connect();
        }
    }

    void close() {
        isRestarting = false;
        if (session != null) {
            if (session.isEstablished) {
                checkpoint(session.watcher.cursor());
            }
            session.watcher.close();
            session = null;
        }
    }

    /** Starts a sync, and runs a check at the moment at which it succeeds. */
    void sync(Runnable check) {
        if (session != null && session.isEstablished) {
            process.trace(name + " starts a sync");
            ((RangeWatcher) session.watcher)
                    .sync(Deadline.after(Duration.ofSeconds(10)))
                    .thenRun(check);
        }
    }

    /** Returns the last change of a key that a resync has not discarded. */
    WatchEvent.@Nullable Change lastChangeOf(KeyHistory key) {
        for (Delivery each : deliveries.reversed()) {
            if (each.event() instanceof WatchEvent.Resync resync && key.isIn(resync.range())) {
                return null;
            }
            if (each.event() instanceof WatchEvent.Change change
                    && change.key().equals(Bytes.utf8(key.name))) {
                return change;
            }
        }
        return null;
    }

    /** Ends the pauses and restarts. Call it after the faults. */
    void quiesce() {
        quietSinceNanos = world.nowNanos();
    }

    private boolean isQuiet() {
        return quietSinceNanos != Long.MAX_VALUE;
    }

    private void checkpoint(WatchCursor cursor) {
        checkpoints.add(new Checkpoint(cursor, deliveries.size()));
    }

    private static String describe(WatchEvent event) {
        return switch (event) {
            case WatchEvent.Change change ->
                    (event instanceof WatchEvent.Put put && put.initial() ? "initial " : "")
                            + event.getClass().getSimpleName()
                            + " "
                            + change.key()
                            + "@"
                            + change.version();
            case WatchEvent.Resync resync -> "Resync " + describe(resync.range());
            case WatchEvent.Synced _ -> "Synced";
        };
    }

    private static String describe(KeyRange range) {
        return "[" + range.startInclusive() + ", " + range.endExclusive() + ")";
    }

    @Override
    public String toString() {
        return name + " of " + describe(range);
    }

    /** One watcher of the Java client. */
    private final class Session implements WatchConsumer {
        private final WatchConsumer.Source watcher;
        private boolean isEstablished;
        private boolean isPaused;

        Session(WatchOptions options) {
            watcher = client.newWatcher(range, options, RegionContext.getDefaultInstance(), this);
            watcher.start(Deadline.after(Duration.ofSeconds(10)))
                    .whenComplete((_, failure) -> onStarted(failure));
        }

        private void onStarted(@Nullable Throwable failure) {
            if (failure == null) {
                isEstablished = true;
                establishedNanos = Math.min(establishedNanos, world.nowNanos());
                checkpoint(watcher.cursor());
            } else if (failure instanceof UnavailableException) {
                connect();
            } else if (!(failure instanceof CancellationException)) {
                onError(failure);
            }
        }

        @Override
        public boolean isReady() {
            return !isPaused;
        }

        @Override
        public void onEvent(WatchEvent event) {
            process.trace(name + " receives " + describe(event));
            if (isPaused || session != this) {
                world.fail(name + " receives an event while it is paused or closed");
            }
            deliveries.add(new Delivery(event, world.nowNanos()));
            checkpoint(event.cursor());
            observer.accept(event);
            if (!isQuiet() && world.chance(restartProbability)) {
                isPaused = true;
                process.execute(CheckedWatch.this::restart);
            } else if (!isQuiet() && world.chance(pauseProbability)) {
                isPaused = true;
                process.after(world.between(MILLISECOND, 15 * SECOND), this::resume);
            }
        }

        private void resume() {
            isPaused = false;
            watcher.resume();
        }

        @Override
        public void onProgress(WatchCursor cursor) {
            checkpoint(cursor);
        }

        @Override
        public void onDisconnected(FlareDbException cause) {
            process.trace(name + " is disconnected: " + cause.getMessage());
            if (SimulatedWatchers.SILENCE.equals(cause.getMessage())
                    && world.nowNanos() - 7 * SECOND > quietSinceNanos) {
                world.fail(name + " receives no progress without faults");
            }
        }

        @Override
        public void onError(Throwable failure) {
            world.fail(name + " has failed", failure);
        }
    }
}
