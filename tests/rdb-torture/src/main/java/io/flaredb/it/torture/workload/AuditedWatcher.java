package io.flaredb.it.torture.workload;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.it.torture.verdict.WatchAudit;
import io.flaredb.it.torture.verdict.WatchAudit.Change;
import io.flaredb.it.torture.verdict.WatchAudit.WatcherLog;
import io.flaredb.it.torture.workload.OperationExecutor.Result;
import io.flaredb.it.torture.workload.OperationStats.Kind;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/**
 * A program that watches a range and records its events. Whenever its watch has ended, it starts
 * another from its stored cursor, usually on another client. One thread calls {@link #step}.
 */
final class AuditedWatcher {
    /** How a watcher consumes its events. */
    enum Style {
        /** A listener that keeps up. */
        STEADY,
        /** A subscriber that sometimes requests no events for seconds. */
        SLOW,
        /** A listener that stops after a random event, and resumes after a pause. */
        RESUMING
    }

    /**
     * The collaborators that all watchers share.
     *
     * @param otherKeys receives the changes of the keys that no {@link WatchedKeyWriter} writes
     */
    record Context(
            List<FlareDb> clients,
            OperationExecutor executor,
            WatchAudit audit,
            Consumer<WatchEvent.Change> otherKeys) {}

    /** The key prefixes of the writers. They lie on both sides of the static data set. */
    static final List<String> PREFIXES = List.of("e", "v");

    private static final int MAX_EVENTS_PER_SESSION = 600;
    private static final int EVENTS_PER_STALL = 2_000;
    private static final int SHORT_PAUSE_MILLIS = 500;

    /** Long enough for the stores to discard the history that the watcher needs. */
    private static final int LONG_PAUSE_MILLIS = 15_000;

    private final Context context;
    private final Style style;
    private final KeyRange range;
    private final boolean withState;
    private final WatcherLog log;

    @GuardedBy("this")
    private final RandomGenerator random;

    /** The session whose events count. Callbacks of earlier sessions are ignored. */
    @GuardedBy("this")
    private @Nullable Session current;

    @GuardedBy("this")
    private @Nullable WatchCursor cursor;

    @GuardedBy("this")
    private long resumeAt;

    private volatile boolean catchingUp;

    AuditedWatcher(
            Context context,
            String name,
            Style style,
            KeyRange range,
            boolean withState,
            RandomGenerator random) {
        this.context = context;
        this.style = style;
        this.range = range;
        this.withState = withState;
        this.random = random;
        this.log = context.audit.addWatcher(name, range, withState, context.executor.nanos());
    }

    /** Starts a watch, unless one is running or the watcher is pausing. */
    void step() {
        Session session;
        FlareDb db;
        WatchOptions options;
        synchronized (this) {
            if (current != null || (!catchingUp && context.executor.nanos() < resumeAt)) {
                return;
            }
            session = new Session(random.nextInt(MAX_EVENTS_PER_SESSION) + 1);
            current = session;
            db = context.clients.get(random.nextInt(context.clients.size()));
            options =
                    cursor == null
                            ? (withState
                                    ? WatchOptions.DEFAULT.withInitialState()
                                    : WatchOptions.DEFAULT)
                            : WatchOptions.DEFAULT.from(WatchCursor.parse(cursor.toString()));
        }
        if (style == Style.SLOW) {
            db.watches().publisher(range, options).subscribe(session);
        } else if (context.executor.attempt(
                        Kind.WATCH, () -> db.watches().watch(range, options, session))
                instanceof Result.Completed<Watch>(var watch)) {
            log.recordEstablished(context.executor.nanos());
            session.watch.complete(watch);
        } else {
            session.end();
        }
    }

    /** Ends all pauses and stalls, so that the watcher receives the remaining events. */
    void catchUp() {
        catchingUp = true;
    }

    /** Stops the watcher. It need not have received all events. */
    synchronized void close() {
        if (current != null) {
            current.end();
        }
        log.recordClosed();
    }

    private void record(WatchEvent event) {
        switch (event) {
            case WatchEvent.Change change
                    when !PREFIXES.contains(KeyPool.initialOf(change.key())) ->
                    context.otherKeys.accept(change);
            case WatchEvent.Put put ->
                    log.recordEvent(
                            put.key(), Change.put(put.version(), put.value()), put.initial());
            case WatchEvent.Delete delete ->
                    log.recordEvent(delete.key(), Change.delete(delete.version()), false);
            case WatchEvent.Expire expire ->
                    log.recordEvent(expire.key(), Change.expire(expire.version()), false);
            case WatchEvent.Resync resync ->
                    log.recordResync(resync.range(), context.executor.nanos());
            case WatchEvent.Synced _ -> log.recordSynced(context.executor.nanos());
        }
    }

    /** One watch or subscription. */
    private final class Session implements WatchListener, Flow.Subscriber<WatchEvent> {
        private final CompletableFuture<Watch> watch = new CompletableFuture<>();
        private final CompletableFuture<Flow.Subscription> subscription = new CompletableFuture<>();
        private int remainingEvents; // callbacks are serial

        Session(int events) {
            this.remainingEvents = events;
        }

        @Override
        public void onEvent(WatchEvent event) {
            synchronized (AuditedWatcher.this) {
                if (!equals(current)) {
                    return;
                }
                boolean last = style == Style.RESUMING && --remainingEvents == 0 && !catchingUp;
                if (last && watch.isDone() && random.nextBoolean()) {
                    cursor = watch.join().cursor(); // excludes this event, but includes progress
                } else {
                    record(event);
                    cursor = event.cursor();
                }
                if (last) {
                    int pause = random.nextInt(8) == 0 ? LONG_PAUSE_MILLIS : SHORT_PAUSE_MILLIS;
                    resumeAt =
                            context.executor.nanos()
                                    + TimeUnit.MILLISECONDS.toNanos(random.nextInt(pause));
                    end();
                }
            }
        }

        @Override
        public void onSubscribe(Flow.Subscription started) {
            subscription.complete(started);
            started.request(1);
        }

        @Override
        public void onNext(WatchEvent event) {
            onEvent(event);
            int stall = nextStallMillis();
            if (stall == 0) {
                subscription.join().request(1);
            } else {
                CompletableFuture.delayedExecutor(stall, TimeUnit.MILLISECONDS)
                        .execute(() -> subscription.join().request(1));
            }
        }

        private int nextStallMillis() {
            synchronized (AuditedWatcher.this) {
                boolean stalls = !catchingUp && random.nextInt(EVENTS_PER_STALL) == 0;
                return stalls ? random.nextInt(LONG_PAUSE_MILLIS) : 0;
            }
        }

        @Override
        public void onError(Throwable error) {
            synchronized (AuditedWatcher.this) {
                if (equals(current)) {
                    context.executor.recordFailure(Kind.WATCH, error);
                    if (watch.isDone()) {
                        cursor = watch.join().cursor();
                    }
                    end();
                }
            }
        }

        @Override
        public void onComplete() {
            onError(new IllegalStateException("a watch completed normally"));
        }

        void end() {
            synchronized (AuditedWatcher.this) {
                if (equals(current)) {
                    current = null;
                }
            }
            var _ = watch.thenAcceptAsync(Watch::close);
            var _ = subscription.thenAcceptAsync(Flow.Subscription::cancel);
        }
    }
}
