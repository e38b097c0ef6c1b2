package io.flaredb.console.cluster;

import com.google.common.collect.Maps;
import io.flaredb.client.admin.RequestRates;
import io.flaredb.rpc.monitor.ProcessUsage;
import io.flaredb.rpc.monitor.ServerStatus;
import io.flaredb.rpc.monitor.ServerStatus.LocalStore;
import io.flaredb.rpc.monitor.ServerStatus.RequestTotals;
import io.flaredb.rpc.monitor.StatusRegistry;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches the state of the process that serves the console. It needs no other server, so it is
 * current during an outage. Requests drive the sampling. Thread-safe.
 */
public final class LocalNodeCache implements StatusRegistry {
    private static final Duration INTERVAL = Duration.ofMillis(1_500);

    /** A longer period between two samples is a gap between two visits, and has no rates. */
    private static final Duration MAX_PERIOD = Duration.ofSeconds(15);

    /** Five minutes for a page that polls every 2 s. */
    private static final int MAX_SAMPLES = 150;

    /** The request rates of this node since the previous sample. */
    public record RateSample(Instant time, RequestRates rates) {}

    /**
     * The state of this process.
     *
     * @param activity oldest first
     */
    public record NodeReport(
            ServerStatus status, ProcessUsage process, List<RateSample> activity) {}

    private final List<Supplier<ServerStatus>> servers = new CopyOnWriteArrayList<>();
    private final LongSupplier nanoClock;
    private final ReentrantLock lock = new ReentrantLock();

    // Guarded by lock.
    private final ProcessUsage.Sampler process = new ProcessUsage.Sampler();
    private final Deque<RateSample> activity = new ArrayDeque<>();
    private @Nullable NodeReport latest;
    private long latestNanos;

    public LocalNodeCache(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
    }

    @Override
    public void add(Supplier<ServerStatus> status) {
        servers.add(status);
    }

    /**
     * Returns an empty result until a server listens. A store takes precedence over a PD member.
     */
    public Optional<NodeReport> report() {
        lock.lock();
        try {
            long now = nanoClock.getAsLong();
            Duration period = Duration.ofNanos(now - latestNanos);
            if (latest == null || period.compareTo(INTERVAL) >= 0) {
                latest =
                        servers.stream()
                                .map(Supplier::get)
                                .max(Comparator.comparing(status -> status.store().isPresent()))
                                .map(status -> sample(status, period))
                                .orElse(null);
                latestNanos = now;
            }
            return Optional.ofNullable(latest);
        } finally {
            lock.unlock();
        }
    }

    private NodeReport sample(ServerStatus status, Duration period) {
        Optional<LocalStore> before = latest == null ? Optional.empty() : latest.status().store();
        if (period.compareTo(MAX_PERIOD) > 0) {
            activity.clear();
        } else if (before.isPresent() && status.store().isPresent()) {
            activity.add(
                    new RateSample(
                            Instant.now(),
                            rates(
                                    before.get().requests(),
                                    status.store().get().requests(),
                                    period)));
        }
        if (activity.size() > MAX_SAMPLES) {
            activity.remove();
        }
        return new NodeReport(status, process.sample(), List.copyOf(activity));
    }

    private static RequestRates rates(RequestTotals before, RequestTotals after, Duration period) {
        double seconds = period.toNanos() / 1e9;
        return new RequestRates(
                Math.max(0, after.reads() - before.reads()) / seconds,
                Math.max(0, after.writes() - before.writes()) / seconds,
                (after.failed() - before.failed()) / seconds,
                Maps.transformValues(after.rejectedSince(before), count -> count / seconds),
                (after.conflicts() - before.conflicts()) / seconds);
    }
}
