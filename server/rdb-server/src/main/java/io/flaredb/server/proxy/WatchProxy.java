package io.flaredb.server.proxy;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import io.flaredb.bytes.KeyRange;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.WatchRequest;
import io.flaredb.proto.kv.WatchResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.runtime.TickExecutor;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.RequestFailure.Code;
import io.flaredb.server.watch.WatchHandler;
import io.flaredb.server.watch.WatchLimits;
import io.flaredb.server.watch.WatchSink;
import io.flaredb.server.watch.WatchStream;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Serves the {@code Watch} RPC by running the Java client's watcher on behalf of the caller. This
 * store authorizes the range first, and the leaders of the regions check it again. This class
 * bounds the number of forwarded watches and the memory of their unsent responses. Thread-safe.
 */
public final class WatchProxy {
    /** The assumed size of the region responses that one stalled watch buffers. */
    private static final long BUFFERED_BYTES_PER_WATCH = 4L << 20;

    private static final Duration CLOSE_GRACE = Duration.ofSeconds(1);
    private static final long POLL_INTERVAL_NANOS = Duration.ofMillis(5).toNanos();

    private static final RequestFailure SHUTTING_DOWN =
            new RequestFailure(
                    Code.UNAVAILABLE, "the store is shutting down; resume on another node", null);

    final ClusterClient cluster;
    final Timer timer = new Timer(new TickExecutor("watch-proxy-timer"));
    private final WatchLimits limits;
    private final WatchHandler handler;
    final Function<Throwable, RequestFailure> classifier;

    // The following fields are guarded by this.
    private final Map<ForwardedWatch, Integer> watches = new HashMap<>(); // with their slots
    private final Multiset<String> countByUser = HashMultiset.create();
    private final SequencedMap<ForwardedWatch, Long> unsent = new LinkedHashMap<>(); // oldest first
    private int count;
    private long unsentBytes;
    private boolean closed;
    private long resumedWatches;

    WatchProxy(
            ClusterClient cluster,
            WatchLimits limits,
            WatchHandler handler,
            Function<Throwable, RequestFailure> classifier) {
        this.cluster = cluster;
        this.limits = limits;
        this.handler = handler;
        this.classifier = classifier;
    }

    /** Starts a watch, and reports everything to the call, including an invalid request. */
    public WatchStream open(
            WatchRequest request, CallerIdentity caller, WatchSink<WatchResponse> call) {
        ForwardedWatch watch = new ForwardedWatch(this, caller, call);
        RequestFailure rejection = admit(watch, limits.slotsOf(request.getSerializedSize()));
        if (rejection == null) {
            watch.start(request);
        } else {
            watch.fail(rejection);
        }
        return watch;
    }

    /** Returns the denial if the caller may not read the whole range, or else null. */
    @Nullable RequestFailure findDenial(CallerIdentity caller, KeyRange range) {
        return handler.findForwardingDenial(caller, range);
    }

    private synchronized @Nullable RequestFailure admit(ForwardedWatch watch, int slots) {
        if (closed) {
            return SHUTTING_DOWN;
        }
        if (count + slots > limits.maxWatches()) {
            return tooMany("the store forwards " + count);
        }
        CallerIdentity caller = watch.caller();
        if (caller.kind() == CallerIdentity.Kind.USER) {
            int own = countByUser.count(caller.name());
            if (own + slots > limits.maxWatchesPerUser()) {
                return tooMany("the store forwards %d for user %s".formatted(own, caller.name()));
            }
            countByUser.add(caller.name(), slots);
        }
        watches.put(watch, slots);
        count += slots;
        return null;
    }

    private static RequestFailure tooMany(String usage) {
        return new RequestFailure(
                Code.FAILED_PRECONDITION,
                "too many watches: "
                        + usage
                        + ", and this one would exceed the maximum; close unused watches, or raise --max-watches",
                null);
    }

    synchronized void onResumed() {
        resumedWatches++;
    }

    /** Returns how often a watch has reconnected to its regions or has resumed from a cursor. */
    synchronized long resumedWatches() {
        return resumedWatches;
    }

    synchronized void release(ForwardedWatch watch) {
        onSent(watch);
        int slots = Objects.requireNonNullElse(watches.remove(watch), 0);
        count -= slots;
        if (watch.caller().kind() == CallerIdentity.Kind.USER) {
            countByUser.remove(watch.caller().name(), slots);
        }
    }

    /**
     * Accounts for a large response until {@link #onSent}. If memory is short, resets the calls
     * that have been stalled longest.
     *
     * @return whether the watch may keep its region streams open in the meantime
     */
    synchronized boolean onUnsent(ForwardedWatch watch, long bytes) {
        while (!unsent.isEmpty() && unsentBytes + bytes > limits.maxUnsentBytes()) {
            ForwardedWatch oldest = unsent.firstEntry().getKey();
            onSent(oldest);
            timer.after(0, oldest::reset); // the caller holds the lock of another watch
        }
        unsent.merge(watch, bytes, Long::sum);
        unsentBytes += bytes;
        return unsent.size() * BUFFERED_BYTES_PER_WATCH <= limits.maxUnsentBytes();
    }

    synchronized void onSent(ForwardedWatch watch) {
        Long bytes = unsent.remove(watch);
        if (bytes != null) {
            unsentBytes -= bytes;
        }
    }

    /** Ends all calls, so that their clients resume on another node. Idempotent. */
    void close() {
        List<ForwardedWatch> open;
        synchronized (this) {
            closed = true;
            open = List.copyOf(watches.keySet());
        }
        open.forEach(watch -> watch.fail(SHUTTING_DOWN));
        // The status follows an unsent response. Reset only the calls whose clients do not read it.
        Deadline grace = Deadline.after(CLOSE_GRACE);
        while (hasWatches() && !grace.isExpired()) {
            LockSupport.parkNanos(POLL_INTERVAL_NANOS);
        }
        open.forEach(ForwardedWatch::reset);
        timer.close();
    }

    private synchronized boolean hasWatches() {
        return !watches.isEmpty();
    }
}
