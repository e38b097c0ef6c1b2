package io.flaredb.rpc.monitor;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tags;
import io.micrometer.core.instrument.Timer;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.DoubleSupplier;
import java.util.function.LongSupplier;

/**
 * Registers the meters of one component, and removes them when the component stops. Thread-safe.
 */
public final class MetricGroup implements AutoCloseable {
    private final MeterRegistry registry;
    private final Tags commonTags;
    private final List<Meter> meters = new CopyOnWriteArrayList<>();

    /**
     * Creates an empty group.
     *
     * @param tags alternating keys and values, which every meter of the group receives
     */
    public MetricGroup(MeterRegistry registry, String... tags) {
        this.registry = registry;
        this.commonTags = Tags.of(tags);
    }

    /**
     * Adds a gauge, which is read during each scrape.
     *
     * @param value may throw {@link IllegalStateException} while the component closes; the gauge is
     *     then NaN
     */
    public void gauge(String name, String description, DoubleSupplier value, String... tags) {
        add(
                Gauge.builder(name, () -> read(value))
                        .description(description)
                        .tags(commonTags.and(tags))
                        .register(registry));
    }

    /** Adds a gauge that is 1 while a condition holds, and otherwise 0. */
    public void flag(String name, String description, BooleanSupplier condition, String... tags) {
        gauge(name, description, () -> condition.getAsBoolean() ? 1 : 0, tags);
    }

    public Counter counter(String name, String description, String... tags) {
        return add(
                Counter.builder(name)
                        .description(description)
                        .tags(commonTags.and(tags))
                        .register(registry));
    }

    /** Adds a counter that reads its value from {@code count}, which must never decrease. */
    public void counter(String name, String description, LongSupplier count, String... tags) {
        // Micrometer holds the source only weakly. The function therefore captures count itself,
        // which keeps it from being garbage collected.
        add(
                FunctionCounter.builder(name, count, source -> (double) count.getAsLong())
                        .description(description)
                        .tags(commonTags.and(tags))
                        .register(registry));
    }

    public Timer timer(String name, String description, String... tags) {
        return add(
                Timer.builder(name)
                        .description(description)
                        .tags(commonTags.and(tags))
                        .register(registry));
    }

    @CanIgnoreReturnValue
    private <M extends Meter> M add(M meter) {
        meters.add(meter);
        return meter;
    }

    private static double read(DoubleSupplier value) {
        try {
            return value.getAsDouble();
        } catch (IllegalStateException closing) {
            return Double.NaN;
        }
    }

    /** Removes all meters from the registry. Idempotent. */
    @Override
    public void close() {
        meters.forEach(registry::remove);
        meters.clear();
    }
}
