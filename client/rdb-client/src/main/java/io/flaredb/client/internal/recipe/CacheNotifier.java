package io.flaredb.client.internal.recipe;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.internal.recipe.ChangeBacklog.Notification;
import io.flaredb.client.recipe.CacheListener;
import io.flaredb.net.flow.Futures;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.SequencedSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Calls the listeners of one cache, one at a time and in the order of the changes. No method waits
 * for a listener, so a slow listener does not delay the cache. Thread-safe.
 */
final class CacheNotifier {
    /** A listener that falls further behind receives coalesced changes. */
    static final long MAX_BACKLOG_BYTES = 16L << 20;

    /** After this many callbacks, the notifier yields its thread to other listeners. */
    private static final int CALLBACKS_BEFORE_YIELD = 64;

    private record Subscriber(
            CacheListener listener, ApplicationCode application, ChangeBacklog backlog) {}

    /** A call of {@link #flush} that waits for the changes up to a sequence number. */
    private record Flush(long sequence, CompletableFuture<Void> done) {}

    private final Bytes prefix;
    private final Executor listenerThreads;

    @GuardedBy("this")
    private final List<Subscriber> subscribers = new ArrayList<>();

    /** The callbacks that report the cache's failure. */
    @GuardedBy("this")
    private final Queue<Runnable> failureReports = new ArrayDeque<>();

    /** Oldest first. Has at most one entry per operation in flight. */
    @GuardedBy("this")
    private final SequencedSet<Flush> flushes = new LinkedHashSet<>();

    @GuardedBy("this")
    private long lastSequence;

    /** Whether a task is queued or running. */
    @GuardedBy("this")
    private boolean running;

    @GuardedBy("this")
    private @Nullable Throwable stopCause;

    private volatile @Nullable Thread notifyingThread;

    CacheNotifier(Bytes prefix, Executor listenerThreads) {
        this.prefix = prefix;
        this.listenerThreads = listenerThreads;
    }

    synchronized void add(CacheListener listener) {
        subscribers.add(
                new Subscriber(
                        listener,
                        ApplicationCode.registered(),
                        new ChangeBacklog(MAX_BACKLOG_BYTES)));
    }

    /** Removes one registration of a listener, with its backlog. */
    void remove(CacheListener listener) {
        List<Subscriber> current;
        synchronized (this) {
            current = List.copyOf(subscribers);
        }
        for (Subscriber each : current) {
            if (each.listener.equals(listener)) { // the application's code, so outside the monitor
                synchronized (this) {
                    subscribers.removeIf(other -> other.backlog == each.backlog);
                }
                return;
            }
        }
    }

    /** Queues changes that the cache has applied. */
    void publish(List<RangeMirror.Change> changes) {
        synchronized (this) {
            if (subscribers.isEmpty() || changes.isEmpty() || stopCause != null) {
                return;
            }
            for (RangeMirror.Change change : changes) {
                var next =
                        new Notification(
                                ++lastSequence,
                                change.key(),
                                change.before() != null,
                                change.after());
                subscribers.forEach(each -> each.backlog.add(next));
            }
        }
        start();
    }

    /**
     * Returns a future that completes when the listeners have received the changes that are queued
     * now. The caller may complete it earlier.
     */
    synchronized CompletableFuture<Void> flush() {
        if (stopCause != null) {
            return CompletableFuture.failedFuture(stopCause);
        }
        if (!running) {
            return CompletableFuture.completedFuture(null);
        }
        var flush = new Flush(lastSequence, new CompletableFuture<>());
        flushes.add(flush);
        flush.done.whenComplete((_, _) -> forget(flush));
        return flush.done;
    }

    private synchronized void forget(Flush flush) {
        flushes.remove(flush);
    }

    /** Discards the queued changes, and fails all flushes. */
    void stop(Throwable cause, boolean reportToListeners) {
        List<Flush> waiting;
        synchronized (this) {
            stopCause = cause;
            if (reportToListeners) {
                for (Subscriber each : subscribers) {
                    failureReports.add(callback(each, listener -> listener.onError(cause)));
                }
            }
            subscribers.clear();
            waiting = List.copyOf(flushes);
        }
        waiting.forEach(flush -> flush.done.completeExceptionally(cause));
        if (reportToListeners) {
            start();
        }
    }

    boolean isInCallback() {
        return Thread.currentThread().equals(notifyingThread);
    }

    private void start() {
        synchronized (this) {
            if (running) {
                return;
            }
            running = true;
        }
        Futures.dispatch(listenerThreads, this::run);
    }

    private void run() {
        for (int i = 0; i < CALLBACKS_BEFORE_YIELD; i++) {
            Runnable step = nextStep();
            if (step == null) {
                return;
            }
            step.run();
        }
        Futures.dispatch(listenerThreads, this::run);
    }

    /** Returns null if nothing is left, in which case the task must end. */
    private synchronized @Nullable Runnable nextStep() {
        Subscriber oldest = null;
        long sequence = Long.MAX_VALUE;
        for (Subscriber each : subscribers) {
            if (each.backlog.nextSequence() < sequence) {
                oldest = each;
                sequence = each.backlog.nextSequence();
            }
        }
        if (stopCause == null && !flushes.isEmpty() && flushes.getFirst().sequence < sequence) {
            CompletableFuture<Void> flushed = flushes.removeFirst().done;
            return () -> flushed.complete(null);
        }
        if (oldest != null) {
            Notification next = oldest.backlog.remove();
            return callback(
                    oldest,
                    listener -> listener.onChange(next.key(), Optional.ofNullable(next.entry())));
        }
        running = !failureReports.isEmpty();
        return failureReports.poll();
    }

    private Runnable callback(Subscriber subscriber, Consumer<CacheListener> call) {
        return () -> {
            notifyingThread = Thread.currentThread();
            subscriber.application.runCallback(
                    () -> "a listener of the cache of prefix " + prefix,
                    () -> call.accept(subscriber.listener));
            notifyingThread = null;
        };
    }
}
