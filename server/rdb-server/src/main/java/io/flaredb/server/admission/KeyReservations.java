package io.flaredb.server.admission;

import com.google.common.collect.HashMultiset;
import com.google.common.collect.Multiset;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a FIFO queue of reservations for each contended CAS key, so that a slow read-modify-write
 * does not starve. The first reservation of a queue holds the key.
 *
 * <p>Each reservation has an <i>owner</i>, the authenticated user. Equal update IDs of two owners
 * denote different reservations, and the limits apply to each owner. An owner does not hold a key
 * twice in a row while another owner waits.
 *
 * <p>Reservations are advisory and exist only in the leader's memory. Every reservation has an
 * expiry time, which is checked when its key is accessed. Thread-safe. The write of a key that has
 * no reservations takes no lock.
 */
public final class KeyReservations {
    /** The longest time for which an update can hold a key before it writes. */
    static final Duration MAX_DURATION = Duration.ofSeconds(5);

    /** How long a queued reservation remains valid after its last request. */
    static final Duration WAITER_TIMEOUT = Duration.ofMillis(500);

    /** How long a reservation remains valid after its write has arrived. */
    static final Duration WRITE_TIMEOUT = Duration.ofSeconds(1);

    // The limits of each owner.
    static final int MAX_PER_KEY = 1_024;
    static final int MAX_PER_STORE = 4_096;

    private static final int MAX_TOTAL = 2 * MAX_PER_STORE;

    private static final Duration FULL_BACKOFF = Duration.ofMillis(20);
    private static final long SWEEP_INTERVAL_NANOS = Duration.ofSeconds(1).toNanos();

    /**
     * An update's request for a key.
     *
     * @param duration the time that the update needs between its read and its write
     * @param exclusive whether the reservation also blocks writes that are not updates
     */
    public record Request(long updateId, Duration duration, boolean exclusive) {}

    /** The result of {@link #claim}. */
    public enum Grant {
        /** Another update holds the key, or the reservation has ended. */
        DENIED,
        /** The update holds the key, and the previous holder's write has been applied. */
        GRANTED,
        /** The update holds the key, but writes that were admitted earlier may be in flight. */
        GRANTED_WITH_WRITES_IN_FLIGHT
    }

    private enum Phase {
        WAITING,
        HOLDING,
        WRITING
    }

    private record UpdateId(long owner, long id) {}

    private record OwnedKey(long owner, Bytes key) {}

    /** Guarded by the enclosing instance. */
    private static final class Entry {
        final UpdateId id;
        final Request request;
        Phase phase = Phase.WAITING;
        long expiresAtNanos;
        boolean followsAppliedWrite;
        CompletableFuture<Void> reachedHead = new CompletableFuture<>();

        Entry(UpdateId id, Request request) {
            this.id = id;
            this.request = request;
        }
    }

    private final TimeSource clock;
    private final Counter granted;
    private final Counter expired;

    /**
     * The queues by key and update ID. No queue is empty. Only presence is read without the lock.
     */
    private final Map<Bytes, SequencedMap<UpdateId, Entry>> queues = new ConcurrentHashMap<>();

    /** Futures to complete after the lock is released, because their dependents send responses. */
    @GuardedBy("this")
    private final List<CompletableFuture<Void>> toSignal = new ArrayList<>();

    @GuardedBy("this")
    private final Multiset<Long> countsByOwner = HashMultiset.create();

    @GuardedBy("this")
    private final Multiset<OwnedKey> countsByKey = HashMultiset.create();

    @GuardedBy("this")
    private long lastSweepNanos;

    public KeyReservations(TimeSource clock, MeterRegistry registry) {
        this.clock = clock;
        this.granted = counter(registry, "granted");
        this.expired = counter(registry, "expired");
        this.lastSweepNanos = clock.nanoTime();
    }

    private static Counter counter(MeterRegistry registry, String event) {
        return Counter.builder("flaredb.reservations")
                .description("Reservations of contended CAS keys")
                .tag("event", event)
                .register(registry);
    }

    /**
     * Appends a reservation to the key's queue, or keeps it there if it is already queued.
     *
     * @return completes when the caller should call {@link #claim}. The caller may complete it
     *     earlier.
     * @throws RegionException ServerIsBusy, if the key or the store has too many reservations
     */
    public CompletableFuture<Void> enqueue(Bytes key, long owner, Request request) {
        CompletableFuture<Void> reachedHead = new CompletableFuture<>();
        boolean queued;
        synchronized (this) {
            sweepIfDue();
            queued = tryEnqueue(key, new UpdateId(owner, request.updateId()), request, reachedHead);
        }
        signal();
        if (!queued) {
            throw RegionErrors.serverIsBusy(
                    FULL_BACKOFF, "too many updates are waiting for contended keys");
        }
        return reachedHead;
    }

    @GuardedBy("this")
    private boolean tryEnqueue(
            Bytes key, UpdateId id, Request request, CompletableFuture<Void> reachedHead) {
        Entry head = head(key);
        SequencedMap<UpdateId, Entry> queue = queues.getOrDefault(key, new LinkedHashMap<>());
        Entry entry = queue.get(id);
        if (entry == null) {
            OwnedKey ownedKey = new OwnedKey(id.owner(), key);
            if (countsByOwner.size() >= MAX_TOTAL
                    || countsByOwner.count(id.owner()) >= MAX_PER_STORE
                    || countsByKey.count(ownedKey) >= MAX_PER_KEY) {
                return false;
            }
            entry = new Entry(id, request);
            queue.put(id, entry);
            queues.put(key, queue);
            countsByOwner.add(id.owner());
            countsByKey.add(ownedKey);
        }
        toSignal.add(entry.reachedHead); // at most one request waits for each reservation
        entry.reachedHead = reachedHead;
        if (entry.phase == Phase.WAITING) {
            entry.expiresAtNanos = clock.nanoTime() + WAITER_TIMEOUT.toNanos();
        }
        if (head == null || head == entry) {
            toSignal.add(reachedHead);
        }
        return true;
    }

    /** Starts a reservation if it is first in its queue. A repeated call does not extend it. */
    public Grant claim(Bytes key, long owner, long updateId) {
        Grant grant = Grant.DENIED;
        synchronized (this) {
            Entry head = head(key);
            if (head != null && head.id.equals(new UpdateId(owner, updateId))) {
                if (head.phase == Phase.WAITING) {
                    head.phase = Phase.HOLDING;
                    head.expiresAtNanos =
                            clock.nanoTime()
                                    + Math.min(
                                            head.request.duration().toNanos(),
                                            MAX_DURATION.toNanos());
                    granted.increment();
                }
                grant =
                        head.followsAppliedWrite && !head.request.exclusive()
                                ? Grant.GRANTED
                                : Grant.GRANTED_WITH_WRITES_IN_FLIGHT;
            }
        }
        signal();
        return grant;
    }

    /**
     * Returns whether an update holds one of these keys, or a key in one of these ranges,
     * exclusively.
     */
    public boolean isHeldExclusively(List<Bytes> keys, List<KeyRange> ranges) {
        return Stream.concat(
                        keys.stream(),
                        ranges.stream()
                                .flatMap(range -> queues.keySet().stream().filter(range::contains)))
                .anyMatch(key -> !admitWrite(key, 0, 0));
    }

    /** Returns whether no key has reservations. */
    public boolean isEmpty() {
        return queues.isEmpty();
    }

    /**
     * Returns whether a write of a key may proceed. The holder's own write keeps the key reserved
     * while it is replicated.
     *
     * @param updateId 0 for a write that is not an update
     */
    public boolean admitWrite(Bytes key, long owner, long updateId) {
        if (!queues.containsKey(key)) {
            return true;
        }
        boolean admitted;
        synchronized (this) {
            Entry head = head(key);
            if (head == null) {
                admitted = true;
            } else if (updateId == 0) {
                admitted = head.phase == Phase.WAITING || !head.request.exclusive();
            } else {
                admitted = head.id.equals(new UpdateId(owner, updateId));
                if (admitted && head.phase != Phase.WRITING) {
                    head.phase = Phase.WRITING;
                    head.expiresAtNanos = clock.nanoTime() + WRITE_TIMEOUT.toNanos();
                }
            }
        }
        signal();
        return admitted;
    }

    /**
     * Ends a reservation, if it exists, and passes the key to the next one.
     *
     * @param writeApplied whether the update's write has been applied, with any result
     */
    public void release(Bytes key, long owner, long updateId, boolean writeApplied) {
        if (!queues.containsKey(key)) {
            return;
        }
        synchronized (this) {
            Entry entry = remove(key, new UpdateId(owner, updateId));
            Entry next = head(key);
            if (entry != null && entry.phase == Phase.WRITING && next != null) {
                next.followsAppliedWrite = writeApplied;
            }
        }
        signal();
    }

    /** Removes expired reservations from the front of a queue, and returns the first valid one. */
    @GuardedBy("this")
    private @Nullable Entry head(Bytes key) {
        for (var queue = queues.get(key); queue != null; queue = queues.get(key)) {
            Entry head = queue.firstEntry().getValue();
            if (head.expiresAtNanos - clock.nanoTime() > 0) {
                return head;
            }
            remove(key, head.id);
            expired.increment();
        }
        return null;
    }

    @GuardedBy("this")
    private @Nullable Entry remove(Bytes key, UpdateId id) {
        SequencedMap<UpdateId, Entry> queue = queues.get(key);
        if (queue == null) {
            return null;
        }
        boolean wasHead = queue.firstEntry().getKey().equals(id);
        Entry entry = queue.remove(id);
        if (entry == null) {
            return null;
        }
        OwnedKey ownedKey = new OwnedKey(id.owner(), key);
        countsByOwner.remove(id.owner());
        countsByKey.remove(ownedKey);
        if (wasHead && queue.size() > countsByKey.count(ownedKey)) {
            Entry other =
                    queue.values().stream()
                            .filter(each -> each.id.owner() != id.owner())
                            .findFirst()
                            .orElseThrow();
            queue.putFirst(other.id, other);
        }
        toSignal.add(entry.reachedHead);
        if (queue.isEmpty()) {
            queues.remove(key);
        } else {
            toSignal.add(queue.firstEntry().getValue().reachedHead);
        }
        return entry;
    }

    /** Frees the queues of keys that are no longer accessed. */
    @GuardedBy("this")
    private void sweepIfDue() {
        if (clock.nanoTime() - lastSweepNanos >= SWEEP_INTERVAL_NANOS) {
            lastSweepNanos = clock.nanoTime();
            for (Bytes key : queues.keySet()) {
                head(key);
            }
        }
    }

    @SuppressWarnings("NullAway") // null is the only value of Void
    private void signal() {
        List<CompletableFuture<Void>> futures;
        synchronized (this) {
            futures = List.copyOf(toSignal);
            toSignal.clear();
        }
        futures.forEach(future -> future.complete(null));
    }
}
