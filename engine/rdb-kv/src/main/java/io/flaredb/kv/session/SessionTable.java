package io.flaredb.kv.session;

import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.ResultCodec;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.ToLongFunction;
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
 * <p>Confined to the apply thread, except that any thread may call {@link #idleSinceMillis} and
 * {@link #retainedFromMillis}.
 */
final class SessionTable {
    /** The number of sequence numbers retained per session, counted down from the highest one. */
    static final int WINDOW = 8_192;

    // The limits of each owner.
    static final int MAX_SESSIONS = 10_000;
    static final long MAX_BYTES = 32L << 20;

    private static final int MAX_TOTAL_SESSIONS = 2 * MAX_SESSIONS;
    private static final long MAX_TOTAL_BYTES = 2 * MAX_BYTES;

    /** The sessions of one owner, and the size of their results. */
    private static final class OwnerUsage {
        final LinkedHashSet<SessionState> sessions = new LinkedHashSet<>(); // LRU order
        long bytes;
    }

    private final LinkedHashMap<SessionId, SessionState> sessions =
            new LinkedHashMap<>(); // LRU order
    private final Map<Long, OwnerUsage> owners = new TreeMap<>(); // those that have sessions
    private final SessionFloors floors;
    private @Nullable SessionState latest; // the most recently used session, if known
    private long clockMillis; // the highest time in any applied entry
    private long bytes;
    private volatile long idleSinceMillis = Long.MAX_VALUE;

    /**
     * Creates a table from stored state.
     *
     * @param stored the sessions, least recently used first
     */
    SessionTable(long clockMillis, SessionFloors floors, List<SessionState> stored) {
        this.clockMillis = clockMillis;
        this.floors = floors;
        for (SessionState session : stored) {
            OwnerUsage usage = usageOf(session);
            sessions.put(session.id(), session);
            usage.sessions.add(session);
            addBytes(usage, session.bytes());
        }
        publishIdleTime();
    }

    long clockMillis() {
        return clockMillis;
    }

    SessionFloors floors() {
        return floors;
    }

    /** Returns the time from which all sessions are retained, compared with their start time. */
    long retainedFromMillis() {
        return floors.highest();
    }

    /** Returns the sessions, least recently used first. */
    Collection<SessionState> sessions() {
        return Collections.unmodifiableCollection(sessions.values());
    }

    /**
     * Returns when the least recently used session was last active, or {@link Long#MAX_VALUE} if
     * there is no session.
     */
    long idleSinceMillis() {
        return idleSinceMillis;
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

    private @Nullable SessionState session(SessionId id) {
        SessionState last = latest;
        SessionState found = last != null && last.id().equals(id) ? last : sessions.get(id);
        return found == null && id.hasOwner()
                ? sessions.get(id.withOwner(ClientRequestId.NO_OWNER))
                : found;
    }

    /** Returns whether an unknown session cannot have executed a write yet. */
    private boolean mayStart(SessionId id) {
        return id.startMillis() >= floors.of(id.owner())
                && (id.hasOwner()
                        || owners.keySet().stream()
                                .map(id::withOwner)
                                .noneMatch(sessions::containsKey));
    }

    /**
     * Returns whether a session may have written here, although the table has no results under its
     * ID.
     */
    boolean mayHaveLost(SessionId id) {
        return !sessions.containsKey(id) && (session(id) != null || !mayStart(id));
    }

    DedupResult.Expired expired(ClientRequestId id) {
        return new DedupResult.Expired(floors.of(id.owner()));
    }

    /** Marks the session as active, if it exists. */
    void touch(ClientRequestId id, long position, SessionDelta changes) {
        SessionState session = session(SessionId.of(id));
        if (session != null) {
            use(session, usageOf(session), id, position, changes);
        }
    }

    /** Records the result of a new write. */
    void record(ClientRequestId id, long position, byte[] outcome, SessionDelta changes) {
        SessionId sessionId = SessionId.of(id);
        SessionState session = session(sessionId);
        if (session == null) {
            session = new SessionState(sessionId, 1, clockMillis, position);
        }
        OwnerUsage usage = usageOf(session);
        long before = session.bytes();
        session.put(id.sequence(), outcome);
        session.raiseLowest(id.sequence() - WINDOW + 1);
        addBytes(usage, session.bytes() - before);
        changes.recorded(session, id.sequence());
        use(session, usage, id, position, changes);
        enforceLimits(session, usage, changes);
    }

    private OwnerUsage usageOf(SessionState session) {
        return owners.computeIfAbsent(session.id().owner(), _ -> new OwnerUsage());
    }

    private void addBytes(OwnerUsage usage, long change) {
        usage.bytes += change;
        bytes += change;
    }

    private void use(
            SessionState session,
            OwnerUsage usage,
            ClientRequestId id,
            long position,
            SessionDelta changes) {
        long before = session.bytes();
        session.raiseLowest(id.lowestInFlight());
        addBytes(usage, session.bytes() - before);
        session.touch(clockMillis, position);
        if (session != latest) {
            sessions.putLast(session.id(), session);
            usage.sessions.addLast(session);
            latest = session;
        }
        changes.touched(session);
    }

    private void enforceLimits(SessionState inUse, OwnerUsage usage, SessionDelta changes) {
        while (usage.sessions.size() > MAX_SESSIONS
                || (usage.bytes > MAX_BYTES && usage.sessions.size() > 1)) {
            evict(usage.sessions.getFirst(), changes);
        }
        while (usage.bytes > MAX_BYTES && inUse.hasMultipleResults()) {
            long before = inUse.bytes();
            inUse.evictOldestResult();
            addBytes(usage, inUse.bytes() - before);
        }
        enforceTotalLimits(usage, changes);
    }

    /** Evicts sessions until the table is within the limits of all owners together. */
    void enforceTotalLimits(SessionDelta changes) {
        enforceTotalLimits(new OwnerUsage(), changes);
    }

    private void enforceTotalLimits(OwnerUsage usage, SessionDelta changes) {
        while (sessions.size() > MAX_TOTAL_SESSIONS) {
            evict(largest(usage, owner -> owner.sessions.size()).sessions.getFirst(), changes);
        }
        while (bytes > MAX_TOTAL_BYTES) {
            evict(largest(usage, owner -> owner.bytes).sessions.getFirst(), changes);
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

    /** Expires the sessions that were last active before {@code beforeMillis}. */
    void expireIdle(long beforeMillis, SessionDelta changes) {
        while (!sessions.isEmpty()
                && sessions.firstEntry().getValue().lastActiveMillis() < beforeMillis) {
            evict(sessions.firstEntry().getValue(), changes);
        }
    }

    /** Expires every stored session, and every other one that started before {@code nowMillis}. */
    void expireAll(long nowMillis, SessionDelta changes) {
        List.copyOf(sessions.values()).forEach(session -> evict(session, changes));
        floors.raise(ClientRequestId.NO_OWNER, nowMillis, changes::floorChanged);
    }

    private void evict(SessionState session, SessionDelta changes) {
        SessionId id = session.id();
        OwnerUsage usage = Objects.requireNonNull(owners.get(id.owner()));
        sessions.remove(id);
        usage.sessions.remove(session);
        addBytes(usage, -session.bytes());
        if (usage.sessions.isEmpty()) {
            owners.remove(id.owner());
        }
        latest = null;
        floors.raise(id.owner(), id.startMillis() + 1, changes::floorChanged);
        changes.dropped(session);
    }

    /** Updates {@link #idleSinceMillis}. Call it after a batch of changes. */
    void publishIdleTime() {
        idleSinceMillis =
                sessions.isEmpty()
                        ? Long.MAX_VALUE
                        : sessions.values().iterator().next().lastActiveMillis();
    }
}
