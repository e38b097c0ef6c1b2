package io.flaredb.console.cluster;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.ActivitySample;
import io.flaredb.client.admin.Advice;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.ClusterEvent;
import io.flaredb.client.admin.ClusterHealth;
import io.flaredb.client.admin.PdMemberInfo;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Caches the state of the cluster for all pages, so that the load does not depend on their number.
 * A request starts the refreshes that are due but never waits for them: during an outage they take
 * seconds. Thread-safe.
 */
public final class ClusterCache {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterCache.class);
    private static final Duration INTERVAL = Duration.ofMillis(1_500);

    /** A health check probes every region, so a larger cluster is checked less often. */
    private static final Duration INTERVAL_PER_REGION = Duration.ofMillis(10);

    /** Longer than a check takes to time out. An older result dates from an earlier visit. */
    private static final Duration MAX_OVERDUE = Duration.ofSeconds(15);

    private static final Duration HISTORY = Duration.ofMinutes(5);

    private final Supplier<Cluster> cluster;
    private final LongSupplier nanoClock;
    private final Executor executor;
    private final Refresher<ClusterHealth> health =
            new Refresher<>(
                    new ClusterHealth(false, List.of(), List.of(), List.of(), List.of(), List.of()),
                    this::checkHealth);
    private final Refresher<List<ActivitySample>> activity =
            new Refresher<>(List.of(), this::extendActivity);
    private final Refresher<List<PdMemberInfo>> members;
    private final Refresher<List<ClusterEvent>> events;

    /** Creates an empty cache. The executor receives at most four blocking tasks at a time. */
    public ClusterCache(Supplier<Cluster> cluster, LongSupplier nanoClock, Executor executor) {
        this.cluster = cluster;
        this.nanoClock = nanoClock;
        this.executor = executor;
        members = new Refresher<>(List.of(), _ -> cluster.get().pdMembers());
        events = new Refresher<>(List.of(), _ -> cluster.get().events());
    }

    /** Returns an empty result until there is a recent health check. */
    public Optional<ClusterReport> report() {
        Duration healthInterval =
                INTERVAL.plus(INTERVAL_PER_REGION.multipliedBy(health.value.regions().size()));
        health.refreshAfter(healthInterval);
        Stream.of(activity, members, events).forEach(each -> each.refreshAfter(INTERVAL));
        Duration age = health.age();
        return age.compareTo(healthInterval.plus(MAX_OVERDUE)) > 0
                ? Optional.empty()
                : Optional.of(
                        new ClusterReport(
                                health.value,
                                Instant.now().minus(age),
                                members.value,
                                events.value,
                                activity.value));
    }

    private ClusterHealth checkHealth(ClusterHealth previous) {
        List<String> problems;
        List<Advice> advice = List.of();
        try {
            ClusterHealth current = cluster.get().health();
            if (current.pdAvailable()) {
                return current;
            }
            problems = current.problems();
            advice = current.advice();
        } catch (FlareDbException e) {
            problems = List.of(e.getMessage());
        }
        return new ClusterHealth(
                false, previous.stores(), previous.regions(), problems, List.of(), advice);
    }

    /** Keeps the earlier samples, because a new leader of the placement driver has none. */
    private List<ActivitySample> extendActivity(List<ActivitySample> previous) {
        List<ActivitySample> samples = new ArrayList<>(previous);
        List<ActivitySample> page;
        do {
            page =
                    cluster.get()
                            .activity(samples.isEmpty() ? Instant.EPOCH : samples.getLast().time());
            samples.addAll(page);
        } while (page.size() > 2); // a shorter page was not truncated
        return samples.stream()
                .filter(sample -> sample.time().plus(HISTORY).isAfter(samples.getLast().time()))
                .toList();
    }

    /** A value that one background task at a time replaces. */
    private final class Refresher<T> {
        private final UnaryOperator<T> fetch;
        private final AtomicBoolean running = new AtomicBoolean();
        private volatile T value;
        private volatile @Nullable Long refreshedNanos;

        Refresher(T initial, UnaryOperator<T> fetch) {
            this.value = initial;
            this.fetch = fetch;
        }

        Duration age() {
            Long refreshed = refreshedNanos;
            return Duration.ofNanos(
                    refreshed == null ? Long.MAX_VALUE : nanoClock.getAsLong() - refreshed);
        }

        void refreshAfter(Duration interval) {
            if (age().compareTo(interval) >= 0 && running.compareAndSet(false, true)) {
                executor.execute(this::refresh);
            }
        }

        private void refresh() {
            try {
                value = fetch.apply(value);
                refreshedNanos = nanoClock.getAsLong();
            } catch (FlareDbException | IllegalStateException e) {
                // Either the health check reports the outage, or the console has closed its client.
                LOG.debug("the console cannot refresh the state of the cluster", e);
            } finally {
                running.set(false);
            }
        }
    }
}
