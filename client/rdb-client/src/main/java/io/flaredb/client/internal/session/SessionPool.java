package io.flaredb.client.internal.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.security.SecureRandom;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Assigns request IDs to one client's writes to one region. Switches to another session when the
 * current one is full, old or expired. A session fills up if thousands of writes are in flight or
 * one write is never resolved. Thread-safe.
 */
public final class SessionPool {
    /**
     * The number of full sessions that are kept for reuse, because every new session costs the
     * region storage. It is sufficient for the default in-flight limit.
     */
    private static final int MAX_RETAINED_SESSIONS = 16;

    /**
     * By default a region expires a session after ten idle minutes, and never treats a younger
     * session as expired. Sessions are rotated well before that: if a response is lost and the
     * session has expired, the outcome of the write cannot be determined.
     */
    static final long MAX_AGE_MS = TimeUnit.MINUTES.toMillis(5);

    private final SecureRandom random;
    private final LongSupplier clockMs;

    @GuardedBy("this")
    private final Deque<ClientSession> retained = new ArrayDeque<>(); // oldest first

    /** The earliest session start time that the region is known to accept. */
    @GuardedBy("this")
    private long minSessionStartMs;

    private volatile ClientSession current;

    /**
     * Creates a pool.
     *
     * @param random generates the session IDs
     * @param clockMs returns milliseconds since the Unix epoch; it need not be accurate
     */
    public SessionPool(SecureRandom random, LongSupplier clockMs) {
        this.random = random;
        this.clockMs = clockMs;
        this.current = newSession(0);
    }

    private ClientSession newSession(long notBeforeMs) {
        long nowMs = clockMs.getAsLong();
        return new ClientSession(random.nextLong(), Math.max(nowMs, notBeforeMs), nowMs);
    }

    /** Returns a ticket for a new write. It is in flight until {@link RequestTicket#release}. */
    public RequestTicket next() {
        while (true) {
            ClientSession session = current;
            long sequence = isOld(session) ? 0 : session.acquire();
            if (sequence != 0) {
                return new RequestTicket(
                        this, session, sequence, clockMs.getAsLong() - session.createdMs());
            }
            rotate(session);
        }
    }

    /** Returns whether no write has replaced the current session since it became old. */
    boolean isIdle() {
        return isOld(current);
    }

    /**
     * Also true if the clock was set back by more than the maximum age, because the age is then
     * unknown.
     */
    private boolean isOld(ClientSession session) {
        return Math.abs(clockMs.getAsLong() - session.createdMs()) > MAX_AGE_MS;
    }

    private synchronized void rotate(ClientSession fullOrOld) {
        if (current != fullOrOld) {
            return; // another thread has already rotated it
        }
        retained.removeIf(this::isOld);
        ClientSession next = takeReusable();
        if (retained.size() == MAX_RETAINED_SESSIONS) {
            retained.removeFirst();
        }
        retained.addLast(fullOrOld);
        // Start times must increase even if the clock was set back, because regions expire sessions
        // by start time.
        current =
                next == null
                        ? newSession(Math.max(minSessionStartMs, fullOrOld.startMs() + 1))
                        : next;
    }

    @GuardedBy("this")
    private @Nullable ClientSession takeReusable() {
        for (Iterator<ClientSession> all = retained.iterator(); all.hasNext(); ) {
            ClientSession session = all.next();
            if (session.isReusable()) {
                all.remove();
                return session;
            }
        }
        return null;
    }

    /**
     * Discards a session that the region reports as expired, and all sessions that started too
     * early.
     *
     * @param reportedMinStartMs the earliest start time at which the region accepts a new session
     */
    synchronized void onSessionExpired(ClientSession session, long reportedMinStartMs) {
        long minStartMs = Math.max(minSessionStartMs, reportedMinStartMs);
        minSessionStartMs = minStartMs;
        retained.removeIf(each -> each == session || each.startMs() < minStartMs);
        if (current == session || current.startMs() < minStartMs) {
            current = newSession(minStartMs);
        }
    }
}
