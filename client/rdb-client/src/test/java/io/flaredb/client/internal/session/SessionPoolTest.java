package io.flaredb.client.internal.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.kv.RequestId;
import io.flaredb.testlog.TestSeed;
import java.security.SecureRandom;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class SessionPoolTest {
    private static final long NOW_MS = 1_000;

    private final AtomicLong clockMs = new AtomicLong(NOW_MS);
    private final SessionPool pool = new SessionPool(new SecureRandom(), clockMs::get);

    private List<RequestTicket> take(int count) {
        return Stream.generate(pool::next).limit(count).toList();
    }

    @Test
    void countsUpFromOne() {
        assertThat(take(3)).extracting(RequestTicket::sequence).containsExactly(1L, 2L, 3L);
        assertThat(pool.next().id().getSessionStartMs()).isEqualTo(NOW_MS);
    }

    @Test
    void reportsLowestInFlight() {
        List<RequestTicket> tickets = take(4);
        RequestTicket last = tickets.get(3);
        assertThat(last.id().getLowestInFlight()).isEqualTo(1);

        tickets.get(1).release();
        assertThat(last.id().getLowestInFlight()).isEqualTo(1);
        tickets.get(0).release();
        assertThat(last.id().getLowestInFlight()).isEqualTo(3);
        tickets.get(0).release(); // releasing again has no effect
        tickets.get(2).release();
        last.release();
        assertThat(pool.next().id().getLowestInFlight()).isEqualTo(5);
    }

    @Test
    void changesOnlyLowestInFlightBetweenAttempts() {
        RequestTicket first = pool.next();
        RequestTicket second = pool.next();
        RequestId before = second.id();

        first.release();

        assertThat(second.id()).isEqualTo(before.toBuilder().setLowestInFlight(2).build());
    }

    @Test
    void keepsRequestIdValidAfterRelease() {
        List<RequestTicket> tickets = take(2);
        tickets.forEach(RequestTicket::release);

        assertThat(tickets).allMatch(n -> n.id().getLowestInFlight() == n.sequence());
    }

    @Test
    void keepsSessionWhileTicketsAreReleased() {
        RequestTicket first = pool.next();
        first.release();
        for (int i = 0; i < 5 * ClientSession.WINDOW; i++) {
            RequestTicket ticket = pool.next();
            assertThat(ticket.session()).isSameAs(first.session());
            ticket.release();
        }
    }

    @Test
    void startsNewSessionWhenWriteIsNeverResolved() {
        RequestTicket unresolved = pool.next();
        RequestTicket ticket = pool.next();
        int writes = 1;
        while (ticket.session() == unresolved.session()) {
            assertThat(ticket.sequence()).isLessThan(ClientSession.WINDOW);
            assertThat(ticket.id().getLowestInFlight()).isEqualTo(unresolved.sequence());
            ticket.release();
            ticket = pool.next();
            writes++;
        }

        assertThat(writes).isEqualTo(ClientSession.CAPACITY);
        assertThat(ticket.id().getClientId()).isNotEqualTo(unresolved.id().getClientId());
        assertThat(ticket.id().getLowestInFlight()).isEqualTo(1);
    }

    @Test
    void reusesSessionsThatRegainCapacity() {
        Set<ClientSession> sessions = new HashSet<>();
        Deque<RequestTicket> inFlight = new ArrayDeque<>(take(65_536));
        for (int i = 0; i < 500_000; i++) {
            inFlight.removeFirst().release();
            RequestTicket ticket = pool.next();
            sessions.add(ticket.session());
            inFlight.addLast(ticket);
        }

        assertThat(sessions).hasSizeLessThanOrEqualTo(16);
    }

    @Test
    void startsNewSessionAfterExpiry() {
        RequestTicket ticket = pool.next();

        pool.onSessionExpired(ticket.session(), NOW_MS + 7);
        pool.onSessionExpired(ticket.session(), NOW_MS + 5); // a delayed, older response

        RequestTicket next = pool.next();
        assertThat(next.session()).isNotSameAs(ticket.session());
        assertThat(next.id().getSessionStartMs()).isEqualTo(NOW_MS + 7);
        assertThat(next.sequence()).isEqualTo(1);
        pool.onSessionExpired(ticket.session(), NOW_MS + 7);
        assertThat(pool.next().session()).isSameAs(next.session());
    }

    @Test
    void retiresSessionAtMaximumAge() {
        RequestTicket old = pool.next();
        clockMs.addAndGet(SessionPool.MAX_AGE_MS);
        assertThat(pool.next().session()).isSameAs(old.session());
        clockMs.incrementAndGet();

        RequestTicket next = pool.next();

        assertThat(next.session()).isNotSameAs(old.session());
        assertThat(next.id().getSessionStartMs()).isEqualTo(clockMs.get());
        assertThat(take(2 * ClientSession.CAPACITY)) // more than fits in one session
                .extracting(RequestTicket::session)
                .doesNotContain(old.session());
        assertThat(old.id().getLowestInFlight()).isEqualTo(1); // it is still in flight
    }

    /** A region distinguishes an expired session from a new one by its start time. */
    @Test
    void increasesSessionStartWhenClockIsSetBack() {
        RequestTicket old = pool.next();
        clockMs.addAndGet(-2 * SessionPool.MAX_AGE_MS);

        RequestTicket next = pool.next();

        assertThat(next.session()).isNotSameAs(old.session());
        assertThat(next.id().getSessionStartMs()).isEqualTo(NOW_MS + 1);
        assertThat(pool.next().session()).isSameAs(next.session());
    }

    @Test
    void issuesUniqueIdsAndValidLowestInFlightConcurrently() throws Exception {
        long seed = TestSeed.get();
        Queue<String> violations = new ConcurrentLinkedQueue<>();
        Set<RequestTicket> issued = ConcurrentHashMap.newKeySet();
        List<Thread> writers = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            Random random = new Random(seed + i);
            Thread writer =
                    new Thread(() -> {
                        List<RequestTicket> inFlight = new ArrayList<>();
                        for (int step = 0; step < 50_000; step++) {
                            RequestTicket ticket = pool.next();
                            if (!issued.add(ticket)) {
                                violations.add(ticket + " twice");
                            }
                            inFlight.add(ticket);
                            RequestTicket any = inFlight.get(random.nextInt(inFlight.size()));
                            if (any.id().getLowestInFlight() > any.sequence()) {
                                violations.add(any + " is in flight: " + any.id());
                            }
                            if (inFlight.size() > 100 || random.nextBoolean()) {
                                inFlight.remove(random.nextInt(inFlight.size())).release();
                            }
                        }
                        inFlight.forEach(RequestTicket::release);
                    });
            writer.start();
            writers.add(writer);
        }
        for (Thread writer : writers) {
            writer.join();
        }
        assertThat(violations).as("seed %d", seed).isEmpty();
        RequestTicket last = pool.next();
        assertThat(last.id().getLowestInFlight()).isEqualTo(last.sequence());
    }

    @Test
    void dropsThePoolsOfRegionsWithoutRecentWrites() {
        AtomicLong timeMs = new AtomicLong(1);
        RegionSessions regions = new RegionSessions(timeMs::get);
        SessionPool merged = regions.next(1).pool();
        SessionPool active = regions.next(2).pool();

        timeMs.addAndGet(SessionPool.MAX_AGE_MS + 1);
        regions.next(2).release();
        regions.next(3).release();

        assertThat(regions.next(1).pool()).isNotSameAs(merged);
        assertThat(regions.next(2).pool()).isSameAs(active);
    }
}
