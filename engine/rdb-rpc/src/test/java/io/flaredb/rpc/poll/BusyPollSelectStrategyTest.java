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

/** Checks that events are not missed when {@code selectNow} clears their wake-up. */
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

    /** Runs the strategy on the loop's thread and returns its decision. */
    private int decide(int readySockets, Runnable duringSelect) throws Exception {
        return loop.submit(() ->
                        select.calculateStrategy(
                                () -> {
                                    duringSelect.run();
                                    return readySockets;
                                },
                                false))
                .get(30, TimeUnit.SECONDS);
    }

    @Test
    void blocksWhenIdle() throws Exception {
        assertThat(decide(0, () -> {})).isEqualTo(SelectStrategy.SELECT);
    }

    @Test
    void doesNotBlockWhenSocketIsReady() throws Exception {
        assertThat(decide(1, () -> {})).isNotNegative();
    }

    @Test
    void doesNotBlockWhenTaskArrivesDuringSelect() throws Exception {
        assertThat(decide(0, () -> loop.execute(() -> {}))).isNotNegative();
    }

    @Test
    void doesNotBlockWhenShutdownStartsDuringSelect() throws Exception {
        assertThat(decide(0, () -> loop.shutdownGracefully(0, 0, TimeUnit.SECONDS)))
                .isNotNegative();
    }
}
