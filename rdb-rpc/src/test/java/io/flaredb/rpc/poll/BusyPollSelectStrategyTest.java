package io.flaredb.rpc.poll;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.netty.shaded.io.netty.channel.SelectStrategy;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultEventExecutor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** What happens while the sockets are being selected has had its wake-up taken back. */
class BusyPollSelectStrategyTest {
    private final DefaultEventExecutor loop = new DefaultEventExecutor();
    private final AtomicLong clockNanos = new AtomicLong();
    private final BusyPollSelectStrategy select =
            new BusyPollSelectStrategy(
                    loop, new BusyPoll(new Semaphore(1), () -> clockNanos.addAndGet(100_000)));

    @BeforeEach
    void allow() {
        BusyPoll.allow();
    }

    @AfterEach
    void stop() {
        loop.shutdownGracefully(0, 0, TimeUnit.SECONDS).syncUninterruptibly();
    }

    /** What the loop itself makes of it. */
    private int choice(int readySockets, Runnable meanwhile) throws Exception {
        return loop.submit(() ->
                        select.calculateStrategy(
                                () -> {
                                    meanwhile.run();
                                    return readySockets;
                                },
                                false))
                .get(30, TimeUnit.SECONDS);
    }

    @Test
    void sleepsIfNothingComes() throws Exception {
        assertThat(choice(0, () -> {})).isEqualTo(SelectStrategy.SELECT);
    }

    @Test
    void goesOnWithASocketThatIsReady() throws Exception {
        assertThat(choice(1, () -> {})).isNotNegative();
    }

    @Test
    void goesOnWithATaskThatCameMeanwhile() throws Exception {
        assertThat(choice(0, () -> loop.execute(() -> {}))).isNotNegative();
    }

    @Test
    void doesNotSleepThroughItsEnd() throws Exception {
        assertThat(choice(0, () -> loop.shutdownGracefully(0, 0, TimeUnit.SECONDS)))
                .isNotNegative();
    }
}
