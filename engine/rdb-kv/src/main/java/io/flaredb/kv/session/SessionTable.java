package io.flaredb.kv.session;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Stores the results of a region's idempotent writes, so that retries can be deduplicated. The
 * sessions follow section 6.3 of Ongaro's dissertation, except that the first write creates a
 * session implicitly.
 *
 * <p>Only log entries change the table, so all replicas retain and expire the same records at the
 * same index. The table is bounded by a window of sequence numbers per session, and by the number
 * and size of each owner's sessions. An owner that exceeds a limit loses its least recently used
 * session. All owners together may use twice the limits. Beyond that, the owner that uses the most
 * loses a session.
 *
 * <p>An unknown session that started before its {@linkplain SessionFloors floor} is treated as
 * expired, never as new. A wrong clock can therefore force a client to start a new session, but
 * cannot cause a write to execute twice.
 *
 * <p>A write and its retry can differ in whether they have an owner, because TLS can be enabled or
 * disabled between them. A request with an owner therefore continues a session that has none. A
 * request without an owner is rejected as expired if any owner has its session.
 *
 * <p>Sessions and results are read from storage on demand. No decision depends on which of them are
 * cached. The apply thread owns the table during a batch, and the {@link SessionCache} between
 * batches.
 */
final class SessionTable {
    /** The number of sequence numbers retained per session, counted down from the highest one. */
    static final int WINDOW = 8_192;

    // The limits of each owner.
    static final int MAX_SESSIONS = 10_000;
    static final long MAX_BYTES = 32L << 20;

    private static final int MAX_TOTAL_SESSIONS = 2 * MAX_SESSIONS;
    private static final long MAX_TOTAL_BYTES = 2 * MAX_BYTES;

    /** The approximate heap size of a table without owners. */
    private static final int TABLE_HEAP_BYTES = 512;

    // The same for its parts.
    private static final int OWNER_HEAP_BYTES = 192;
    private static final int ENTRY_HEAP_BYTES = 88; // a floor or an eviction candidate

    /**
     * The eviction candidates per owner that {@link #trim} keeps, since finding them takes a scan.
     */
    private static final int RETAINED_CANDIDATES = 128;

    /** The last use of a session. */
    private record Activity(SessionId id, long position, long millis) {
        Activity(SessionState session) {
            this(session.id(), session.lastPosition(), session.lastActiveMillis());
        }
    }

    /** The number of an owner's sessions, and the size of their results. */
    private static final class OwnerUsage {
        final long owner;
        long sessions;
        long bytes;
        long storedSessions;
        long storedBytes;

        /** The least recently used sessions as of the last scan, oldest last. */
        List<Activity> candidates = new ArrayList<>();

        OwnerUsage(long owner) {
            this.owner = owner;
        }
    }

    private final SessionReader reader;
    private final SessionFloors floors;
    private final Map<Long, OwnerUsage> owners = new TreeMap<>(); // those that have sessions
    private Map<SessionId, SessionState> cached = new HashMap<>(); // includes all dirty sessions
    private final Set<SessionId> evicted = new TreeSet<>(); // since the last commit
    private @Nullable SessionState latest; // the most recently used session, if known
    private long clockMillis; // the highest time in any applied entry
    private long idleSinceMillis = Long.MAX_VALUE;
    private long sessions;
    private long bytes;
    private long cachedBytes;
    private long candidates;

    /** Creates a table without sessions. */
    SessionTable(SessionReader reader, long clockMillis, SessionFloors floors) {
        this.reader = reader;
        this.clockMillis = clockMillis;
        this.floors = floors;
    }

    /** Reads the summary and the owners of a region, but no session. */
    static SessionTable open(ReplicaStorage storage, RegionId region) {
        SessionSummary summary = SessionSummary.read(storage, region);
        SessionKeys keys = new SessionKeys(region, summary.area());
        SessionReader reader = new SessionReader(storage, keys);
        Map<Long, Long> floors = new HashMap<>();
        reader.forEach(
                keys.all(SessionKeys.OWNER_FLOOR),
                (key, value) -> floors.put(key.getLong(), value.getLong()));
        SessionTable table =
                new SessionTable(
                        reader,
                        summary.clockMillis(),
                        new SessionFloors(summary.sharedFloor(), floors));
        table.idleSinceMillis = summary.idleSinceMillis();
        reader.forEach(
                keys.all(SessionKeys.OWNER_USAGE),
                (key, value) -> {
                    OwnerUsage usage = table.usageOf(key.getLong());
                    usage.storedSessions = value.getLong();
                    usage.storedBytes = value.getLong();
                    table.addUsage(usage, usage.storedSessions, usage.storedBytes);
                });
        return table;
    }

    SessionReader reader() {
        return reader;
    }

    long clockMillis() {
        return clockMillis;
    }

    SessionFloors floors() {
        return floors;
    }

    SessionSummary summary() {
        return new SessionSummary(
                reader.keys().area(),
                clockMillis,
                floors.shared(),
                floors.highest(),
                idleSinceMillis);
    }

    /** Returns the sessions, least recently used first. Each is read when the stream reaches it. */
    Stream<SessionState> sessions() {
        return byActivity().stream().map(this::sessionOf);
    }

    private SessionState sessionOf(Activity activity) {
        return Objects.requireNonNull(peek(activity.id()));
    }

    private List<Activity> byActivity() {
        return byActivity(reader.keys().all(SessionKeys.SESSION), _ -> true);
    }

    private List<Activity> byActivity(KeyRange range, Predicate<SessionId> isInRange) {
        List<Activity> found = new ArrayList<>();
        for (SessionState session : cached.values()) {
            if (isInRange.test(session.id())) {
                found.add(new Activity(session));
            }
        }
        if (cached.size() < sessions) {
            reader.forEachSession(
                    range,
                    session -> {
                        if (!cached.containsKey(session.id()) && !evicted.contains(session.id())) {
                            found.add(new Activity(session));
                        }
                    });
        }
        found.sort(Comparator.comparingLong(Activity::position).thenComparing(Activity::id));
        return found;
    }

    /** Advances the clock to the time in a log entry. The clock never moves backwards. */
    void advanceClock(long nowMillis) {
        clockMillis = Math.max(clockMillis, nowMillis);
    }

    /** Returns the recorded outcome of a write, or null if the write is new. */
    @Nullable DedupResult find(ClientRequestId id) {
        SessionId sessionId = SessionId.of(id);
        SessionState session = session(sessionId);
        if (session == null) {
            return mayStart(sessionId) ? null : expired(id);
        }
        byte[] outcome = session.outcome(id.sequence());
        if (outcome == null) {
            return id.sequence() < session.lowest() ? expired(id) : null;
        }
        return ResultCodec.isFenced(outcome)
                ? new DedupResult.Fenced()
                : new DedupResult.Duplicate(ResultCodec.decode(outcome));
    }

    /** Returns the fingerprint in the record of a write, if there is one. */
    long fingerprintOf(ClientRequestId id) {
        SessionState session = session(SessionId.of(id));
        byte[] outcome = session == null ? null : session.outcome(id.sequence());
        return outcome == null
                ? ClientRequestId.NO_FINGERPRINT
                : ResultCodec.fingerprintOf(outcome);
    }

    /** Returns the session with exactly this ID, without caching it. */
    @Nullable SessionState peek(SessionId id) {
        SessionState session = cached.get(id);
        return session != null
                        || cached.size() == sessions
                        || !owners.containsKey(id.owner())
                        || evicted.contains(id)
                ? session
                : reader.session(id);
    }

    private @Nullable SessionState peekContinued(SessionId id) {
        SessionState found = peek(id);
        return found == null && id.hasOwner()
                ? peek(id.withOwner(ClientRequestId.NO_OWNER))
                : found;
    }

    /** Returns and caches the session that a request continues. */
    private @Nullable SessionState session(SessionId id) {
        if (latest != null && latest.id().equals(id)) {
            return latest;
        }
        SessionState found = peekContinued(id);
        if (found != null) {
            cache(found);
        }
        return found;
    }

    private void cache(SessionState session) {
        if (cached.putIfAbsent(session.id(), session) == null) {
            cachedBytes += session.heapBytes();
        }
        latest = session;
    }

    /** Returns whether an unknown session cannot have executed a write yet. */
    private boolean mayStart(SessionId id) {
        return id.startMillis() >= floors.of(id.owner())
                && (id.hasOwner()
                        || owners.keySet().stream()
                                .map(id::withOwner)
                                .noneMatch(owned -> owned.hasOwner() && peek(owned) != null));
    }

    /**
     * Returns whether a session may have written here, although the table has no results under its
     * ID.
     */
    boolean mayHaveLost(SessionId id) {
        return peek(id) == null && (peekContinued(id) != null || !mayStart(id));
    }

    DedupResult.Expired expired(ClientRequestId id) {
        return new DedupResult.Expired(floors.of(id.owner()));
    }

    /** Marks the session as active, if it exists. */
    void touch(ClientRequestId id, long position, SessionDelta changes) {
        SessionState session = session(SessionId.of(id));
        if (session != null) {
            OwnerUsage usage = usageOf(session.id().owner());
            beforeChange(session, usage);
            session.raiseLowest(id.lowestInFlight());
            afterChange(session, usage);
            session.touch(clockMillis, position);
            changes.touched(session);
        }
    }

    /** Records the result of a new write. */
    void record(ClientRequestId id, long position, byte[] outcome, SessionDelta changes) {
        SessionId sessionId = SessionId.of(id);
        SessionState session = session(sessionId);
        if (session == null) {
            session = new SessionState(reader, sessionId);
            session.touch(clockMillis, position);
            add(session, changes);
            cache(session);
        }
        OwnerUsage usage = usageOf(session.id().owner());
        beforeChange(session, usage);
        session.put(id.sequence(), outcome);
        session.raiseLowest(id.lowestInFlight());
        afterChange(session, usage);
        session.touch(clockMillis, position);
        changes.recorded(session, id.sequence());
        enforceLimits(session, usage, changes);
    }

    /** Counts a new session, which the caller caches or stores. */
    void add(SessionState session, SessionDelta changes) {
        addUsage(usageOf(session.id().owner()), 1, session.bytes());
        idleSinceMillis = Math.min(idleSinceMillis, session.lastActiveMillis());
        changes.usageChanged(session.id().owner());
    }

    private OwnerUsage usageOf(long owner) {
        return owners.computeIfAbsent(owner, OwnerUsage::new);
    }

    private void addUsage(OwnerUsage usage, long addedSessions, long addedBytes) {
        usage.sessions += addedSessions;
        usage.bytes += addedBytes;
        sessions += addedSessions;
        bytes += addedBytes;
    }

    private void beforeChange(SessionState session, OwnerUsage usage) {
        addUsage(usage, 0, -session.bytes());
        cachedBytes -= session.heapBytes();
    }

    private void afterChange(SessionState session, OwnerUsage usage) {
        addUsage(usage, 0, session.bytes());
        cachedBytes += session.heapBytes();
    }

    private void enforceLimits(SessionState inUse, OwnerUsage usage, SessionDelta changes) {
        while (usage.sessions > MAX_SESSIONS || (usage.bytes > MAX_BYTES && usage.sessions > 1)) {
            evict(oldest(usage), changes);
        }
        if (usage.bytes > MAX_BYTES) {
            beforeChange(inUse, usage);
            while (inUse.bytes() > MAX_BYTES && inUse.hasMultipleResults()) {
                inUse.evictOldestResult();
            }
            afterChange(inUse, usage);
        }
        enforceTotalLimits(usage, changes);
    }

    /** Evicts sessions until the table is within the limits of all owners together. */
    void enforceTotalLimits(SessionDelta changes) {
        enforceTotalLimits(new OwnerUsage(ClientRequestId.NO_OWNER), changes);
    }

    private void enforceTotalLimits(OwnerUsage usage, SessionDelta changes) {
        while (sessions > MAX_TOTAL_SESSIONS) {
            evict(oldest(largest(usage, owner -> owner.sessions)), changes);
        }
        while (bytes > MAX_TOTAL_BYTES) {
            evict(oldest(largest(usage, owner -> owner.bytes)), changes);
        }
    }

    /** Returns the owner that uses the most. In a tie, that is the owner of the current write. */
    private OwnerUsage largest(OwnerUsage writer, ToLongFunction<OwnerUsage> size) {
        OwnerUsage largest = writer;
        for (OwnerUsage owner : owners.values()) {
            if (size.applyAsLong(owner) > size.applyAsLong(largest)) {
                largest = owner;
            }
        }
        return largest;
    }

    /**
     * Returns an owner's least recently used session. Positions only increase, so an unchanged
     * candidate is older than every session that is not a candidate.
     */
    private SessionState oldest(OwnerUsage usage) {
        while (true) {
            if (usage.candidates.isEmpty()) {
                usage.candidates.addAll(
                        byActivity(
                                        reader.keys().sessionsOf(usage.owner),
                                        id -> id.owner() == usage.owner)
                                .reversed());
                candidates += usage.candidates.size();
                if (usage.candidates.isEmpty()) {
                    throw ResultCodec.corrupt();
                }
            }
            Activity candidate = usage.candidates.removeLast();
            candidates--;
            SessionState session = peek(candidate.id());
            if (session != null && session.lastPosition() == candidate.position()) {
                return session;
            }
        }
    }

    /** Expires the sessions that were last active before {@code beforeMillis}. */
    void expireIdle(long beforeMillis, SessionDelta changes) {
        for (Activity activity : byActivity()) {
            if (activity.millis() >= beforeMillis) {
                idleSinceMillis = activity.millis();
                break;
            }
            evict(sessionOf(activity), changes);
        }
        cached = new HashMap<>(cached); // a hash table never shrinks
    }

    /** Expires every stored session, and every other one that started before {@code nowMillis}. */
    void expireAll(long nowMillis, SessionDelta changes) {
        sessions().forEachOrdered(session -> evict(session, changes));
        floors.raise(ClientRequestId.NO_OWNER, nowMillis, changes::floorChanged);
    }

    private void evict(SessionState session, SessionDelta changes) {
        SessionId id = session.id();
        OwnerUsage usage = usageOf(id.owner());
        if (cached.remove(id) != null) {
            cachedBytes -= session.heapBytes();
        }
        evicted.add(id);
        addUsage(usage, -1, -session.bytes());
        if (usage.sessions == 0) {
            owners.remove(id.owner());
            candidates -= usage.candidates.size();
        }
        if (sessions == 0) {
            idleSinceMillis = Long.MAX_VALUE;
        }
        latest = null;
        floors.raise(id.owner(), id.startMillis() + 1, changes::floorChanged);
        changes.dropped(session);
    }

    /** Adds an owner's usage to a batch, unless it is unchanged, as under a steady load. */
    void writeUsage(long owner, WriteSet writes) {
        OwnerUsage usage = owners.get(owner);
        if (usage == null) {
            writes.add(SessionDelta.mutation(reader.keys().ownerUsage(owner), null));
        } else if (usage.sessions != usage.storedSessions || usage.bytes != usage.storedBytes) {
            usage.storedSessions = usage.sessions;
            usage.storedBytes = usage.bytes;
            writes.add(
                    SessionDelta.mutation(
                            reader.keys().ownerUsage(owner),
                            ByteBuffer.allocate(2 * Long.BYTES)
                                    .putLong(usage.sessions)
                                    .putLong(usage.bytes)
                                    .array()));
        }
    }

    /** Call it when storage has all changes. */
    void committed() {
        evicted.clear();
    }

    long heapBytes() {
        return TABLE_HEAP_BYTES
                + (long) owners.size() * OWNER_HEAP_BYTES
                + (floors.byOwner().size() + candidates) * ENTRY_HEAP_BYTES
                + cachedBytes;
    }

    /** Frees the cached sessions. All changes must be committed. */
    void trim() {
        cached = new HashMap<>();
        cachedBytes = 0;
        latest = null;
        for (OwnerUsage usage : owners.values()) {
            int size = usage.candidates.size();
            int excess = Math.max(0, size - RETAINED_CANDIDATES);
            usage.candidates = new ArrayList<>(usage.candidates.subList(excess, size));
            candidates -= excess;
        }
    }
}
