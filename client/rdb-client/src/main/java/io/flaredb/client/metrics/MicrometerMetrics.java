package io.flaredb.client.metrics;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tag;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.LongStream;

/**
 * Reports a client's measurements to a Micrometer registry. The application must have {@code
 * micrometer-core} on its class path. Thread-safe.
 *
 * <p>Clients that use the same registry must share one instance, or have different tags.
 */
public final class MicrometerMetrics implements ClientMetrics {
    private static final Duration[] BUCKETS =
            LongStream.of(250, 1_000, 2_500, 10_000, 25_000, 100_000, 250_000, 1_000_000, 5_000_000)
                    .mapToObj(micros -> Duration.ofNanos(TimeUnit.MICROSECONDS.toNanos(micros)))
                    .toArray(Duration[]::new);

    private final MeterRegistry registry;
    private final Tags tags;
    private final LongAdder inFlight = new LongAdder();
    private final Counter retries;
    private final Counter readRepeats;
    private final Counter readFallbacks;
    private final Counter routeFallbacks;
    private final Counter routeRecoveries;
    private final Counter lostLeases;
    private final LongAdder watches = new LongAdder();
    private final Counter watchEvents;
    private final Counter watchResyncs;
    private final Counter watchDisconnects;

    /** The timers by operation and result. */
    private final Map<String, Map<String, Timer>> timers = new ConcurrentHashMap<>();

    public MicrometerMetrics(MeterRegistry registry) {
        this(registry, Tags.empty());
    }

    /** Adds the tags to every meter. */
    public MicrometerMetrics(MeterRegistry registry, Iterable<Tag> tags) {
        this.registry = registry;
        this.tags = Tags.of(tags);
        this.lostLeases =
                counter(
                        "flaredb.client.leases.lost",
                        "Automatically renewed leases that were lost");
        this.retries = counter("flaredb.client.retries", "Requests that were retried or hedged");
        this.readRepeats =
                counter(
                        "flaredb.client.read.repeats",
                        "Reads that were repeated after a failed validation");
        this.readFallbacks =
                counter("flaredb.client.read.fallbacks", "Reads that fell back to a snapshot");
        this.routeFallbacks =
                counter(
                        "flaredb.client.route.fallbacks",
                        "Changes to a route through another server");
        this.routeRecoveries =
                counter(
                        "flaredb.client.route.recoveries",
                        "Returns to the direct route to a server");
        this.watchEvents = counter("flaredb.client.watch.events", "Events that watches delivered");
        this.watchResyncs =
                counter("flaredb.client.watch.resyncs", "Resync events that watches delivered");
        this.watchDisconnects =
                counter("flaredb.client.watch.disconnects", "Region streams that watches lost");
        gauge("flaredb.client.watches", "Open watches", watches);
        gauge(
                "flaredb.client.in.flight",
                "Operations that have started and not completed",
                inFlight);
    }

    @Override
    public void operationStarted() {
        inFlight.increment();
    }

    @Override
    public void operationCompleted(String operation, String result, long nanos) {
        inFlight.decrement();
        timers.computeIfAbsent(operation, name -> new ConcurrentHashMap<>())
                .computeIfAbsent(result, name -> register(operation, result))
                .record(nanos, TimeUnit.NANOSECONDS);
    }

    @Override
    public void requestRetried() {
        retries.increment();
    }

    @Override
    public void readRepeated(boolean inSnapshot) {
        (inSnapshot ? readFallbacks : readRepeats).increment();
    }

    @Override
    public void routeChanged(boolean relayed) {
        (relayed ? routeFallbacks : routeRecoveries).increment();
    }

    @Override
    public void leaseLost() {
        lostLeases.increment();
    }

    @Override
    public void watchStarted() {
        watches.increment();
    }

    @Override
    public void watchEnded() {
        watches.decrement();
    }

    @Override
    public void watchEventDelivered(boolean resync) {
        watchEvents.increment();
        if (resync) {
            watchResyncs.increment();
        }
    }

    @Override
    public void watchDisconnected() {
        watchDisconnects.increment();
    }

    private Counter counter(String name, String description) {
        return Counter.builder(name).description(description).tags(tags).register(registry);
    }

    private void gauge(String name, String description, LongAdder value) {
        Gauge.builder(name, value, LongAdder::sum)
                .description(description)
                .tags(tags)
                .strongReference(true)
                .register(registry);
    }

    private Timer register(String operation, String result) {
        return Timer.builder("flaredb.client.operations")
                .description("Duration of client operations, including retries")
                .tags(tags.and("operation", operation, "result", result))
                .serviceLevelObjectives(BUCKETS)
                .register(registry);
    }
}
