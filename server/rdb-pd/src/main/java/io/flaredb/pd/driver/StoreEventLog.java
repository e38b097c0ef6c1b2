package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.event.EventJournal;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.rpc.logging.LogBurstLimiter;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.event.Level;
import org.slf4j.helpers.MessageFormatter;

/**
 * Logs the changes of the stores' states, and rejected heartbeats, during one term of the placement
 * driver. Each event is logged once. State changes also go to the {@link EventJournal}.
 * Thread-safe.
 */
final class StoreEventLog {
    private static final int MAX_REMEMBERED_REJECTIONS = 10_000;

    private final Logger log;
    private final EventJournal journal;
    private final StoreMonitor monitor;
    private final LogBurstLimiter rejectionLog;

    // Guarded by this.
    private Map<Long, StoreRecord> stores;
    private final Map<Long, StoreState> states = new HashMap<>(); // absent means up
    private final Set<Long> impaired = new HashSet<>();
    private final SequencedMap<Sender, Class<?>> rejections = new LinkedHashMap<>();

    /** The sender of a heartbeat. The region ID is 0 for a store heartbeat. */
    private record Sender(long storeId, long incarnation, long regionId) {}

    StoreEventLog(Logger log, EventJournal journal, StoreMonitor monitor, ClusterState initial) {
        this.log = log;
        this.journal = journal;
        this.monitor = monitor;
        this.rejectionLog = new LogBurstLimiter(log, Level.WARN, "rejected heartbeats");
        this.stores = initial.stores();
    }

    /** Logs the changes since the previous call. */
    synchronized void observe(ClusterState state) {
        for (StoreRecord store : state.stores().values()) {
            StoreRecord before = stores.get(store.id());
            if (before == null) {
                report(Level.INFO, "{} has joined the cluster", describe(store));
            } else if (before.status().getIncarnation() != store.status().getIncarnation()) {
                report(Level.INFO, "{} has restarted", describe(store));
            }
            if (before != null && before.lifecycle() != store.lifecycle()) {
                String lifecycle = store.lifecycle().name().replace("STORE_LIFECYCLE_", "");
                report(
                        Level.INFO,
                        "{} is now {}",
                        describe(store),
                        lifecycle.toLowerCase(Locale.ROOT));
            }
            if (before != null) {
                observeInconsistencies(before, store);
            }
            observeImpairment(store);
            observeHeartbeats(store);
        }
        for (StoreRecord store : stores.values()) {
            if (!state.stores().containsKey(store.id())) {
                report(Level.INFO, "{} has been removed from the cluster", describe(store));
                states.remove(store.id());
                impaired.remove(store.id());
            }
        }
        stores = state.stores();
    }

    private void observeInconsistencies(StoreRecord before, StoreRecord store) {
        List<Inconsistency> previous = before.stats().getInconsistenciesList();
        List<Inconsistency> current = store.stats().getInconsistenciesList();
        current.stream()
                .filter(finding -> !previous.contains(finding))
                .forEach(finding ->
                        report(Level.WARN, "{}: {}", describe(store), finding.getDescription()));
        if (current.isEmpty() && !previous.isEmpty()) {
            report(Level.INFO, "{} has no inconsistent replica any more", describe(store));
        }
    }

    private void observeImpairment(StoreRecord store) {
        String impairment = store.stats().getImpairment();
        if (!impairment.isEmpty() && impaired.add(store.id())) {
            report(Level.WARN, "{} avoids leadership: {}", describe(store), impairment);
        } else if (impairment.isEmpty() && impaired.remove(store.id())) {
            report(Level.INFO, "{} can lead again", describe(store));
        }
    }

    private void observeHeartbeats(StoreRecord store) {
        StoreState now = monitor.stateOf(store.id());
        StoreState before = states.getOrDefault(store.id(), StoreState.STORE_STATE_UP);
        if (now == StoreState.STORE_STATE_UP) {
            if (states.remove(store.id()) != null) {
                report(Level.INFO, "{} is up again", describe(store));
            }
        } else if (now != before && monitor.hasMissedHeartbeats(store.id())) {
            states.put(store.id(), now);
            long seconds = TimeUnit.NANOSECONDS.toSeconds(monitor.unresponsiveNanos(store.id()));
            report(
                    store.isActive() ? Level.WARN : Level.INFO,
                    now == StoreState.STORE_STATE_DOWN
                            ? "{} is down: no heartbeat for {} s; its replicas are rebuilt where another store is available"
                            : "{} is disconnected: no heartbeat for {} s",
                    describe(store),
                    seconds);
        }
    }

    /**
     * Runs the handler of a heartbeat, and logs a rejection unless it repeats the previous one.
     *
     * @param regionId 0 for a store heartbeat
     */
    <T> T handleHeartbeat(long storeId, long incarnation, long regionId, Supplier<T> handler) {
        Sender sender = new Sender(storeId, incarnation, regionId);
        try {
            T result = handler.get();
            onAccepted(sender);
            return result;
        } catch (PlacementDriverException.NotLeader | PlacementDriverException.Unavailable e) {
            throw e; // not caused by the heartbeat
        } catch (PlacementDriverException e) {
            onRejected(sender, e);
            throw e;
        }
    }

    private synchronized void onAccepted(Sender sender) {
        rejections.remove(sender);
    }

    private synchronized void onRejected(Sender sender, PlacementDriverException rejection) {
        if (rejections.put(sender, rejection.getClass()) == rejection.getClass()) {
            return;
        }
        if (rejections.size() > MAX_REMEMBERED_REJECTIONS) {
            rejections.pollFirstEntry();
        }
        rejectionLog.log(
                "rejected a heartbeat of store {}{}: {}",
                Long.toUnsignedString(sender.storeId()),
                sender.regionId() == 0
                        ? ""
                        : " for region " + Long.toUnsignedString(sender.regionId()),
                rejection.getMessage());
    }

    private void report(Level level, String pattern, Object... arguments) {
        String message = MessageFormatter.basicArrayFormat(pattern, arguments);
        log.atLevel(level).log(message);
        if (level == Level.WARN) {
            journal.warn(message);
        } else {
            journal.info(message);
        }
    }

    private static String describe(StoreRecord store) {
        String name = "store " + Long.toUnsignedString(store.id());
        return store.address().isEmpty() ? name : name + " at " + store.address();
    }
}
