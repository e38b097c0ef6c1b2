package io.flaredb.client.internal.watcher;

import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.net.flow.Futures;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Flow;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Delivers the events of one watch to a {@link Flow.Subscriber} on demand. Thread-safe. */
public final class WatchSubscription implements Flow.Subscription {
    /** Null after a cancellation or an error. */
    private final AtomicReference<Flow.@Nullable Subscriber<? super WatchEvent>> subscriber;

    private final AtomicLong demand = new AtomicLong();
    private final RangeWatcher watcher;

    private WatchSubscription(
            Flow.Subscriber<? super WatchEvent> subscriber,
            Function<WatchConsumer, RangeWatcher> create) {
        this.subscriber = new AtomicReference<>(subscriber);
        this.watcher = create.apply(new Delivery());
    }

    /**
     * Passes a new subscription to the subscriber, and then starts its watch.
     *
     * @param create creates the watcher
     * @param start starts the watcher
     */
    public static void subscribe(
            Flow.Subscriber<? super WatchEvent> subscriber,
            Function<WatchConsumer, RangeWatcher> create,
            Function<RangeWatcher, CompletableFuture<Watch>> start) {
        WatchSubscription subscription =
                new WatchSubscription(Objects.requireNonNull(subscriber, "subscriber"), create);
        ApplicationCode application = ApplicationCode.registered();
        subscriber.onSubscribe(subscription);
        start.apply(subscription.watcher)
                .whenComplete((watch, error) -> {
                    if (error != null) {
                        application.runCallback(
                                () -> "the subscriber of a watch that could not start",
                                () -> subscription.signalError(Futures.unwrap(error)));
                    }
                });
    }

    @Override
    public void request(long count) {
        if (count <= 0) {
            watcher.fail(
                    new IllegalArgumentException(
                            "the requested count is "
                                    + count
                                    + "; a non-positive subscription request is not allowed"));
        } else if (demand.getAndAccumulate(count, WatchSubscription::addCapped) == 0) {
            watcher.resume();
        }
    }

    private static long addCapped(long a, long b) {
        return a + b < 0 ? Long.MAX_VALUE : a + b;
    }

    @Override
    public void cancel() {
        subscriber.set(null);
        watcher.close();
    }

    private void signalError(Throwable error) {
        Flow.Subscriber<? super WatchEvent> target = subscriber.getAndSet(null);
        if (target != null) {
            target.onError(error);
        }
    }

    private final class Delivery implements WatchConsumer {
        @Override
        public boolean isReady() {
            return demand.get() > 0;
        }

        @Override
        public void onEvent(WatchEvent event) {
            demand.decrementAndGet();
            Flow.Subscriber<? super WatchEvent> target = subscriber.get();
            if (target != null) {
                target.onNext(event);
            }
        }

        @Override
        public void onError(Throwable error) {
            signalError(error);
        }
    }
}
