package io.flaredb.kv.session;

import io.flaredb.kv.command.ClientRequestId;
import java.util.Collection;
import java.util.Collections;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Stores the results of a region's idempotent writes, so that retries can be deduplicated. The
 * sessions follow section 6.3 of Ongaro's dissertation, except that the first write creates a
 * session implicitly.
 *
 * <p>Only log entries change the table, so all replicas retain and expire the same records at the
 * same index. The table is bounded by a window of sequence numbers per session, by the number of
 * sessions and by total size. The least recently used session is evicted first.
 *
 * <p>An unknown session that started before {@link #retainedFromMillis} is treated as expired,
 * never as new. A wrong clock can therefore force a client to start a new session, but cannot cause
 * a write to execute twice.
 *
 * <p>Confined to the apply thread, except that any thread may call {@link #idleSinceMillis} and
 * {@link #retainedFromMillis}.
 */
final class SessionTable {
    /** The number of sequence numbers retained per session, counted down from the highest one. */
    static final int WINDOW = 8_192;

    static final int MAX_SESSIONS = 10_000;
    static final long MAX_BYTES = 32L << 20;

    private final LinkedHashMap<SessionId, SessionState> sessions =
            new LinkedHashMap<>(); // LRU order
    private @Nullable SessionState latest; // the most recently used session, if known
    private long clockMillis; // the highest time in any applied entry
    private volatile long retainedFromMillis; // written by the apply thread
    private long bytes;
    private volatile long idleSinceMillis = Long.MAX_VALUE;

    /**
     * Creates a table from stored state.
     *
     * @param stored the sessions, least recently used first
     */
    SessionTable(long clockMillis, long retainedFromMillis, List<SessionState> stored) {
        this.clockMillis = clockMillis;
        this.retainedFromMillis = retainedFromMillis;
        for (SessionState session : stored) {
            sessions.put(session.id(), session);
            bytes += session.bytes();
        }
        publishIdleTime();
    }

    long clockMillis() {
        return clockMillis;
    }

    /** Returns the time from which all sessions are retained, compared with their start time. */
    long retainedFromMillis() {
        return retainedFromMillis;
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
        SessionState session = session(SessionId.of(id));
        if (session == null) {
            return id.sessionStartMillis() < retainedFromMillis ? expired() : null;
        }
        byte[] outcome = session.outcome(id.sequence());
        if (outcome == null) {
            return id.sequence() < session.lowest() ? expired() : null;
        }
        return ResultCodec.isFenced(outcome)
                ? new DedupResult.Fenced()
                : new DedupResult.Duplicate(ResultCodec.decode(outcome));
    }

    private @Nullable SessionState session(SessionId id) {
        SessionState last = latest;
        return last != null && last.id().equals(id) ? last : sessions.get(id);
    }

    DedupResult.Expired expired() {
        return new DedupResult.Expired(retainedFromMillis);
    }

    /** Marks the session as active, if it exists. */
    void touch(ClientRequestId id, long position, SessionDelta changes) {
        SessionState session = session(SessionId.of(id));
        if (session != null) {
            use(session, id, position, changes);
        }
    }

    /** Records the result of a new write. */
    void record(ClientRequestId id, long position, byte[] outcome, SessionDelta changes) {
        SessionId sessionId = SessionId.of(id);
        SessionState session = session(sessionId);
        if (session == null) {
            session = new SessionState(sessionId, 1, clockMillis, position);
        }
        long before = session.bytes();
        session.put(id.sequence(), outcome);
        session.raiseLowest(id.sequence() - WINDOW + 1);
        bytes += session.bytes() - before;
        changes.recorded(session, id.sequence());
        use(session, id, position, changes);
        enforceLimits(session, changes);
    }

    private void use(
            SessionState session, ClientRequestId id, long position, SessionDelta changes) {
        long before = session.bytes();
        session.raiseLowest(id.lowestInFlight());
        bytes += session.bytes() - before;
        session.touch(clockMillis, position);
        if (session != latest) {
            sessions.putLast(session.id(), session);
            latest = session;
        }
        changes.touched(session);
    }

    private void enforceLimits(SessionState inUse, SessionDelta changes) {
        while (sessions.size() > MAX_SESSIONS || (bytes > MAX_BYTES && sessions.size() > 1)) {
            evict(sessions.values().iterator().next(), changes);
        }
        while (bytes > MAX_BYTES && inUse.hasMultipleResults()) {
            bytes -= inUse.bytes();
            inUse.evictOldestResult();
            bytes += inUse.bytes();
        }
    }

    /** Expires the sessions that were last active before {@code beforeMillis}. */
    void expireIdle(long beforeMillis, SessionDelta changes) {
        Iterator<SessionState> idle = sessions.values().iterator();
        while (idle.hasNext()) {
            SessionState session = idle.next();
            if (session.lastActiveMillis() >= beforeMillis) {
                break;
            }
            idle.remove();
            expired(session, changes);
        }
    }

    /** Expires every stored session, and every other one that started before {@code nowMillis}. */
    void expireAll(long nowMillis, SessionDelta changes) {
        List.copyOf(sessions.values()).forEach(session -> evict(session, changes));
        retainedFromMillis = Math.max(retainedFromMillis, nowMillis);
    }

    private void evict(SessionState session, SessionDelta changes) {
        sessions.remove(session.id());
        expired(session, changes);
    }

    private void expired(SessionState session, SessionDelta changes) {
        latest = null;
        bytes -= session.bytes();
        retainedFromMillis = Math.max(retainedFromMillis, session.id().startMillis() + 1);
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
