package io.flaredb.server.admission;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.admission.KeyReservations.Grant;
import io.flaredb.server.region.RegionException;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class KeyReservationsTest {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final long OWNER = 7;
    private static final long OTHER = 8;
    private static final Duration LONG = Duration.ofDays(1);

    private final AtomicLong nanos = new AtomicLong();
    private final MeterRegistry meters = new SimpleMeterRegistry();
    private final KeyReservations reservations =
            new KeyReservations(new TimeSource(() -> 0, nanos::get), meters);

    private CompletableFuture<Void> enqueue(Bytes key, long updateId) {
        return reservations.enqueue(key, OWNER, new KeyReservations.Request(updateId, LONG, false));
    }

    @Test
    void grantsInArrivalOrderAndAdmitsOnlyTheHoldersUpdate() {
        assertThat(enqueue(KEY, 3)).isCompleted();
        var second = enqueue(KEY, 2);
        var third = enqueue(KEY, 1);

        assertThat(reservations.claim(KEY, OWNER, 2)).isEqualTo(Grant.DENIED);
        assertThat(reservations.claim(KEY, OWNER, 3))
                .isEqualTo(Grant.GRANTED_WITH_WRITES_IN_FLIGHT);
        assertThat(reservations.admitWrite(KEY, OWNER, 9)).isFalse();
        assertThat(reservations.admitWrite(KEY, OWNER, 0)).isTrue();
        assertThat(reservations.admitWrite(KEY.next(), OWNER, 9)).isTrue();
        assertThat(reservations.admitWrite(KEY, OWNER, 3)).isTrue();
        assertThat(second).isNotDone();

        reservations.release(KEY, OWNER, 3, true);

        assertThat(second).isCompleted();
        assertThat(third).isNotDone();
        assertThat(reservations.claim(KEY, OWNER, 2)).isEqualTo(Grant.GRANTED);
    }

    @Test
    void exclusiveReservationBlocksOtherWritesWhileItIsHeld() {
        reservations.enqueue(KEY, OWNER, new KeyReservations.Request(1, LONG, true));
        reservations.claim(KEY, OWNER, 1);
        assertThat(reservations.admitWrite(KEY, OWNER, 0)).isFalse();

        reservations.release(KEY, OWNER, 1, false);

        assertThat(reservations.admitWrite(KEY, OWNER, 0)).isTrue();
        assertThat(reservations.isEmpty()).isTrue();
    }

    @Test
    void deadHolderAndDeadWaitersExpireTogether() {
        for (int id = 1; id <= 10; id++) {
            enqueue(KEY, id);
        }
        reservations.claim(KEY, OWNER, 1);
        nanos.set(KeyReservations.MAX_DURATION.toNanos() - 1);
        enqueue(KEY, 1); // a retry does not extend the reservation
        reservations.claim(KEY, OWNER, 1);
        assertThat(enqueue(KEY, 10)).isNotDone();

        nanos.incrementAndGet();

        assertThat(reservations.claim(KEY, OWNER, 10))
                .isEqualTo(Grant.GRANTED_WITH_WRITES_IN_FLIGHT);
        assertThat(meters.get("flaredb.reservations").tag("event", "expired").counter().count())
                .isEqualTo(9);
    }

    @Test
    void boundsQueuesAndFreesAbandonedOnes() {
        for (int id = 1; id <= KeyReservations.MAX_PER_KEY; id++) {
            enqueue(KEY, id);
        }
        assertThatThrownBy(() -> enqueue(KEY, -1)).isInstanceOf(RegionException.class);
        for (int i = KeyReservations.MAX_PER_KEY; i < KeyReservations.MAX_PER_STORE; i++) {
            enqueue(Bytes.utf8("key" + i), 1);
        }
        assertThatThrownBy(() -> enqueue(KEY.next(), 1)).isInstanceOf(RegionException.class);

        nanos.addAndGet(LONG.toNanos());

        assertThat(enqueue(KEY.next(), 1)).isCompleted();
        reservations.release(KEY.next(), OWNER, 1, false);
        assertThat(reservations.isEmpty()).isTrue();
    }

    @Test
    void anotherOwnerCannotUseOrReleaseAReservation() {
        enqueue(KEY, 1);
        reservations.release(KEY, OTHER, 1, false);

        assertThat(reservations.claim(KEY, OTHER, 1)).isEqualTo(Grant.DENIED);
        assertThat(reservations.admitWrite(KEY, OTHER, 1)).isFalse();
        assertThat(reservations.claim(KEY, OWNER, 1)).isNotEqualTo(Grant.DENIED);
    }

    @Test
    void ownerAtItsLimitsDelaysAnotherOwnerByOneReservation() {
        for (int i = 0; i < KeyReservations.MAX_PER_STORE; i++) {
            enqueue(i < KeyReservations.MAX_PER_KEY ? KEY : Bytes.utf8("key" + i), i + 1);
        }
        var other = reservations.enqueue(KEY, OTHER, new KeyReservations.Request(1, LONG, false));
        assertThat(other).isNotDone();

        reservations.release(KEY, OWNER, 1, false);

        assertThat(other).isCompleted();
        assertThat(reservations.claim(KEY, OTHER, 1)).isNotEqualTo(Grant.DENIED);
    }
}
