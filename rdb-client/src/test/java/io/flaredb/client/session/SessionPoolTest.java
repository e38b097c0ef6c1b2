package io.flaredb.client.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.proto.kv.RequestId;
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
    private final SessionPool numbering = new SessionPool(new SecureRandom(), clockMs::get);

    private List<RequestTicket> take(int count) {
        return Stream.generate(numbering::next).limit(count).toList();
    }

    @Test
    void countsUpFromOne() {
        assertThat(take(3)).extracting(RequestTicket::sequence).containsExactly(1L, 2L, 3L);
        assertThat(numbering.next().id().getSessionStartMs()).isEqualTo(NOW_MS);
    }

    @Test
    void saysWhichIsTheLowestInFlight() {
        List<RequestTicket> numbers = take(4);
        RequestTicket last = numbers.get(3);
        assertThat(last.id().getLowestInFlight()).isEqualTo(1);

        numbers.get(1).release();
        assertThat(last.id().getLowestInFlight()).isEqualTo(1);
        numbers.get(0).release();
        assertThat(last.id().getLowestInFlight()).isEqualTo(3);
        numbers.get(0).release(); // once more does nothing
        numbers.get(2).release();
        last.release();
        assertThat(numbering.next().id().getLowestInFlight()).isEqualTo(5);
    }

    @Test
    void changesNothingElseFromAttemptToAttempt() {
        RequestTicket first = numbering.next();
        RequestTicket second = numbering.next();
        RequestId before = second.id();

        first.release();

        assertThat(second.id()).isEqualTo(before.toBuilder().setLowestInFlight(2).build());
    }

    @Test
    void keepsANumberThatIsInFlightNoMoreWithinWhatARequestMayCarry() {
        List<RequestTicket> numbers = take(2);
        numbers.forEach(RequestTicket::release);

        assertThat(numbers).allMatch(n -> n.id().getLowestInFlight() == n.sequence());
    }

    @Test
    void goesOnForEverWithoutAnotherSession() {
        RequestTicket first = numbering.next();
        first.release();
        for (int i = 0; i < 5 * ClientSession.WINDOW; i++) {
            RequestTicket number = numbering.next();
            assertThat(number.session()).isSameAs(first.session());
            number.release();
        }
    }

    @Test
    void beginsASessionWhereOneWriteIsNeverResolved() {
        RequestTicket unresolved = numbering.next();
        RequestTicket number = numbering.next();
        int writes = 1;
        while (number.session() == unresolved.session()) {
            assertThat(number.sequence()).isLessThan(ClientSession.WINDOW);
            assertThat(number.id().getLowestInFlight()).isEqualTo(unresolved.sequence());
            number.release();
            number = numbering.next();
            writes++;
        }

        assertThat(writes).isEqualTo(ClientSession.CAPACITY);
        assertThat(number.id().getClientId()).isNotEqualTo(unresolved.id().getClientId());
        assertThat(number.id().getLowestInFlight()).isEqualTo(1);
    }

    @Test
    void comesBackToSessionsThatHaveRoomAgain() {
        Set<ClientSession> sessions = new HashSet<>();
        Deque<RequestTicket> inFlight = new ArrayDeque<>(take(65_536));
        for (int i = 0; i < 500_000; i++) {
            inFlight.removeFirst().release();
            RequestTicket number = numbering.next();
            sessions.add(number.session());
            inFlight.addLast(number);
        }

        assertThat(sessions).hasSizeLessThanOrEqualTo(16);
    }

    @Test
    void beginsASessionWhereARegionHasForgottenOne() {
        RequestTicket number = numbering.next();

        numbering.forgotten(number.session(), NOW_MS + 7);
        numbering.forgotten(number.session(), NOW_MS + 5); // an answer from before, that comes late

        RequestTicket next = numbering.next();
        assertThat(next.session()).isNotSameAs(number.session());
        assertThat(next.id().getSessionStartMs()).isEqualTo(NOW_MS + 7);
        assertThat(next.sequence()).isEqualTo(1);
        numbering.forgotten(number.session(), NOW_MS + 7);
        assertThat(numbering.next().session()).isSameAs(next.session());
    }

    @Test
    void beginsASessionWhereOneIsOldAndDoesNotComeBackToIt() {
        RequestTicket old = numbering.next();
        clockMs.addAndGet(SessionPool.MAX_AGE_MS);
        assertThat(numbering.next().session()).isSameAs(old.session());
        clockMs.incrementAndGet();

        RequestTicket next = numbering.next();

        assertThat(next.session()).isNotSameAs(old.session());
        assertThat(next.id().getSessionStartMs()).isEqualTo(clockMs.get());
        assertThat(take(2 * ClientSession.CAPACITY)) // more than one session holds
                .extracting(RequestTicket::session)
                .doesNotContain(old.session());
        assertThat(old.id().getLowestInFlight()).isEqualTo(1); // it is in flight all the same
    }

    /** By its start a region tells a session that it has forgotten from a new one. */
    @Test
    void beginsASessionBehindTheOneBeforeThoughTheClockWasSetBack() {
        RequestTicket old = numbering.next();
        clockMs.addAndGet(-2 * SessionPool.MAX_AGE_MS);

        RequestTicket next = numbering.next();

        assertThat(next.session()).isNotSameAs(old.session());
        assertThat(next.id().getSessionStartMs()).isEqualTo(NOW_MS + 1);
        assertThat(numbering.next().session()).isSameAs(next.session());
    }

    @Test
    void givesEachNumberOnceAndNeverPassesOneInFlight() throws Exception {
        long seed = System.nanoTime();
        Queue<String> wrong = new ConcurrentLinkedQueue<>();
        Set<RequestTicket> given = ConcurrentHashMap.newKeySet();
        List<Thread> writers = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            Random random = new Random(seed + i);
            Thread writer =
                    new Thread(() -> {
                        List<RequestTicket> inFlight = new ArrayList<>();
                        for (int step = 0; step < 50_000; step++) {
                            RequestTicket number = numbering.next();
                            if (!given.add(number)) {
                                wrong.add(number + " twice");
                            }
                            inFlight.add(number);
                            RequestTicket any = inFlight.get(random.nextInt(inFlight.size()));
                            if (any.id().getLowestInFlight() > any.sequence()) {
                                wrong.add(any + " is in flight: " + any.id());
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
        assertThat(wrong).as("seed %d", seed).isEmpty();
        RequestTicket last = numbering.next();
        assertThat(last.id().getLowestInFlight()).isEqualTo(last.sequence());
    }
}
