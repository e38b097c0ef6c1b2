package io.flaredb.server.placement;

import static io.flaredb.proto.limit.HeartbeatLimits.MAX_SERVICES;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.rpc.time.TaskScheduler;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The URLs at which stores offer the services of extensions. A store reports its URLs in its
 * heartbeats, and learns those of the other stores from the placement driver. Thread-safe.
 */
public final class ServiceDirectory {

    /**
     * A store's URL for a service.
     *
     * @param storeAddress the advertised address of the store's own port
     */
    public record Offer(long storeId, String storeAddress, String url) {}

    private final Map<String, String> ownUrls = new ConcurrentHashMap<>();
    private final TaskScheduler scheduler;
    private final Runnable triggerHeartbeat;
    private volatile List<StoreStatus> stores = List.of();
    private volatile Supplier<List<StoreStatus>> source = List::of;

    @GuardedBy("this")
    private final Set<String> previousServices = new HashSet<>();

    @GuardedBy("this")
    private CompletableFuture<?> refresh = CompletableFuture.completedFuture(null);

    public ServiceDirectory(TaskScheduler scheduler, Runnable triggerHeartbeat) {
        this.triggerHeartbeat = triggerHeartbeat;
        this.scheduler = scheduler;
    }

    /**
     * Reads the list of stores for the first time. The store keeps the URLs of its previous process
     * until {@link #withdrawPrevious}, so that it remains listed while it restarts.
     *
     * @param pd asks the placement driver, and may block or throw
     */
    public void load(long storeId, Supplier<List<StoreStatus>> pd) {
        update(pd.get());
        source = pd;
        stores.stream()
                .filter(each -> each.getStore().getId() == storeId)
                .forEach(self -> self.getStats().getServiceUrlsMap().forEach(this::keepPrevious));
    }

    private synchronized void keepPrevious(String service, String url) {
        if (ownUrls.putIfAbsent(service, url) == null) {
            previousServices.add(service);
        }
    }

    /** Withdraws the services that only the store's previous process has published. */
    public synchronized void withdrawPrevious() {
        previousServices.forEach(ownUrls::remove);
        previousServices.clear();
    }

    /** Reads the list of stores in the background. Concurrent callers share one request. */
    public synchronized CompletableFuture<?> refresh() {
        if (refresh.isDone()) {
            refresh =
                    CompletableFuture.runAsync(
                            () -> update(source.get()),
                            scheduler.virtualThreads("service-refresh"));
        }
        return refresh.copy();
    }

    /**
     * Announces a service of this store until the process ends.
     *
     * @throws IllegalArgumentException if the store has too many services
     */
    public synchronized void publish(String service, String url) {
        previousServices.remove(service);
        if (ownUrls.size() >= MAX_SERVICES) {
            withdrawPrevious();
        }
        if (ownUrls.size() >= MAX_SERVICES && !ownUrls.containsKey(service)) {
            throw new IllegalArgumentException(
                    "cannot serve %s; a store has at most %d additional ports"
                            .formatted(service, MAX_SERVICES));
        }
        ownUrls.put(service, url);
        triggerHeartbeat.run();
    }

    /** Returns the URL of each service of this store. */
    public Map<String, String> ownUrls() {
        return Map.copyOf(ownUrls);
    }

    /** Accepts the placement driver's list of all stores. */
    public void update(List<StoreStatus> latest) {
        stores = List.copyOf(latest);
    }

    /**
     * Returns the offers of a service as of the last heartbeat or refresh. They include stores that
     * are down, but none that has been decommissioned, replaced or removed.
     */
    public List<Offer> offersOf(String service) {
        return members()
                .filter(each -> each.getStats().containsServiceUrls(service))
                .map(each ->
                        new Offer(
                                each.getStore().getId(),
                                each.getStore().getAddress(),
                                each.getStats().getServiceUrlsOrThrow(service)))
                .toList();
    }

    /** Returns the number of stores, which are selected as for {@link #offersOf}. */
    public long storeCount() {
        return members().count();
    }

    private Stream<StoreStatus> members() {
        return stores.stream()
                .filter(each ->
                        each.getLifecycle() != StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONED
                                && !each.getStore().getAddress().isEmpty());
    }

    /**
     * Returns the unresolved findings of consistency checks as of the last heartbeat or refresh, by
     * store ID. Stores without any are absent.
     */
    public SortedMap<Long, List<Inconsistency>> inconsistencies() {
        SortedMap<Long, List<Inconsistency>> byStore = new TreeMap<>();
        for (StoreStatus each : stores) {
            if (each.getStats().getInconsistenciesCount() > 0) {
                byStore.put(each.getStore().getId(), each.getStats().getInconsistenciesList());
            }
        }
        return byStore;
    }
}
