package io.flaredb.rpc.memory;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.FairMemoryPool.Reservation;
import io.grpc.netty.shaded.io.netty.channel.embedded.EmbeddedChannel;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class FairMemoryPoolTest {
    private final AtomicLong nanos = new AtomicLong();
    private final FairMemoryPool pool = new FairMemoryPool(100, nanos::get);

    @Test
    void userGainsNothingFromManyConnections() {
        for (int i = 0; i < 10; i++) {
            assertThat(connect("alice").tryResize(10)).isTrue();
        }

        assertThat(connect("bob").tryResize(50)).isTrue();
        assertThat(connect("alice").tryResize(10)).isFalse();
    }

    @Test
    void evictsTheNewestOfEqualConnections() {
        Reservation oldest = connect("alice");
        assertThat(oldest.tryResize(50) && connect("alice").tryResize(50)).isTrue();

        assertThat(connect("bob").tryResize(1)).isTrue();

        assertThat(oldest.tryPin()).isTrue();
    }

    @Test
    void pinnedReservationIsNotEvicted() {
        Reservation executing = connect("alice");
        assertThat(executing.tryResize(100) && executing.tryPin()).isTrue();
        assertThat(connect("bob").tryResize(1)).isFalse();

        executing.unpin();

        assertThat(connect("bob").tryResize(1)).isTrue();
        assertThat(executing.tryPin()).isFalse();
    }

    @Test
    void transferYieldsToALargerOneOnlyIfItStalls() {
        Reservation slow = connect("alice");
        assertThat(slow.tryResize(40)).isTrue();
        slow.onReceived(1);
        nanos.addAndGet(FairMemoryPool.STALL_TIME.toNanos());
        slow.onReceived(1 << 10);
        assertThat(connect("alice").tryResize(70)).isFalse();

        nanos.addAndGet(FairMemoryPool.STALL_TIME.toNanos());
        slow.onReceived(1);

        assertThat(connect("alice").tryResize(70)).isTrue();
    }

    private Reservation connect(String user) {
        return pool.newReservation(CallerIdentity.user(user), new EmbeddedChannel(), () -> {});
    }
}
