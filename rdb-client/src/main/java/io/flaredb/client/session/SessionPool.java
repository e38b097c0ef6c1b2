package io.flaredb.client.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.security.SecureRandom;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Numbers the writes of one client to one region. Goes on to another session where one is full,
 * because thousands of its writes are under way or one is never resolved, where it is old, and
 * where the region has forgotten it. Thread-safe.
 */
public final class SessionPool {
    /**
     * Full sessions to come back to: with each new one a region has more to remember. Enough for as
     * many writes in flight as are allowed by default.
     */
    private static final int MAX_EARLIER = 16;

    /**
     * A region forgets a session that has not written there for ten minutes, unless it is told
     * otherwise, and takes no younger one for a forgotten one. So none is used for as long: if the
     * answer to a first attempt is lost, a region that has forgotten cannot say what became of it.
     */
    static final long MAX_AGE_MS = TimeUnit.MINUTES.toMillis(5);

    private final SecureRandom random;
    private final LongSupplier clockMs;

    @GuardedBy("this")
    private final Deque<ClientSession> earlier = new ArrayDeque<>(); // the eldest first

    /** Since when the region remembers sessions, as far as it has said. */
    @GuardedBy("this")
    private long rememberedFromMs;

    private volatile ClientSession current;

    /**
     * @param random of the sessions' ids
     * @param clockMs milliseconds since 1970; need not be right
     */
    public SessionPool(SecureRandom random, LongSupplier clockMs) {
        this.random = random;
        this.clockMs = clockMs;
        this.current = begin(0);
    }

    private ClientSession begin(long notBeforeMs) {
        long nowMs = clockMs.getAsLong();
        return new ClientSession(random.nextLong(), Math.max(nowMs, notBeforeMs), nowMs);
    }

    /** A number for a new write, in flight until {@link RequestTicket#release}. */
    public RequestTicket next() {
        while (true) {
            ClientSession session = current;
            long sequence = isOld(session) ? 0 : session.take();
            if (sequence != 0) {
                return new RequestTicket(this, session, sequence);
            }
            leave(session);
        }
    }

    /** Also if the clock was set back by more: nobody knows then how old it is. */
    private boolean isOld(ClientSession session) {
        return Math.abs(clockMs.getAsLong() - session.begunMs()) > MAX_AGE_MS;
    }

    private synchronized void leave(ClientSession fullOrOld) {
        if (current != fullOrOld) {
            return; // someone else has done it
        }
        earlier.removeIf(this::isOld);
        ClientSession next = withRoom();
        if (earlier.size() == MAX_EARLIER) {
            earlier.removeFirst();
        }
        earlier.addLast(fullOrOld);
        // Behind the one before, also if the clock was set back: a region forgets by these starts.
        current = next == null ? begin(Math.max(rememberedFromMs, fullOrOld.startMs() + 1)) : next;
    }

    @GuardedBy("this")
    private @Nullable ClientSession withRoom() {
        for (Iterator<ClientSession> all = earlier.iterator(); all.hasNext(); ) {
            ClientSession session = all.next();
            if (session.hasRoom()) {
                all.remove();
                return session;
            }
        }
        return null;
    }

    /**
     * The region says that it may have forgotten a session.
     *
     * @param fromMs a session that begins then or later is not taken for a forgotten one
     */
    synchronized void forgotten(ClientSession session, long fromMs) {
        long from = Math.max(rememberedFromMs, fromMs);
        rememberedFromMs = from;
        earlier.removeIf(each -> each == session || each.startMs() < from);
        if (current == session || current.startMs() < from) {
            current = begin(from);
        }
    }
}
