package io.flaredb.pd.tso;

import static io.flaredb.pd.tso.TimestampLayout.PER_MILLI;
import static io.flaredb.pd.tso.TimestampLayout.firstOf;
import static io.flaredb.pd.tso.TimestampOracle.MAX_COUNT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.rpc.time.TaskScheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TimestampOracleTest {
    private static final long NOW = 1_800_000_000_000L;
    private static final Duration AHEAD = Duration.ofMillis(20);

    private final ManualClock clock = new ManualClock(NOW);
    private final FakeHighWaterMarkStore store = new FakeHighWaterMarkStore(0);
    private final List<TimestampOracle> started = new ArrayList<>();

    @AfterEach
    void close() {
        store.recover();
        started.forEach(TimestampOracle::close);
    }

    @Test
    void startsAtCurrentTime() {
        assertThat(start().allocate(1)).isEqualTo(firstOf(NOW));
    }

    @Test
    void allocatesContiguousRanges() {
        TimestampOracle oracle = start();
        long first = oracle.allocate(1);
        assertThat(oracle.allocate(10)).isEqualTo(first + 1);
        assertThat(oracle.allocate(1)).isEqualTo(first + 11);
    }

    @Test
    void followsTheClock() {
        TimestampOracle oracle = start();
        oracle.allocate(5);
        clock.set(NOW + 1);
        assertThat(oracle.allocate(1)).isEqualTo(firstOf(NOW + 1));
    }

    @Test
    void carriesIntoTheMillisecondsWhenTheCounterIsFull() {
        TimestampOracle oracle = start();
        assertThat(oracle.allocate(PER_MILLI - 1)).isEqualTo(firstOf(NOW));
        assertThat(oracle.allocate(2)).isEqualTo(firstOf(NOW + 1) - 1);
        assertThat(oracle.allocate(1)).isEqualTo(firstOf(NOW + 1) + 1);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, -1, Integer.MIN_VALUE, MAX_COUNT + 1, Integer.MAX_VALUE})
    void rejectsCountOutOfRange(int count) {
        TimestampOracle oracle = start();
        assertThatThrownBy(() -> oracle.allocate(count))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessage("count is %d; it must be between 1 and 262144", count);
        assertThat(oracle.allocate(MAX_COUNT)).isEqualTo(firstOf(NOW));
    }

    @Test
    void ignoresBackwardClockJump() {
        TimestampOracle oracle = start();
        long before = oracle.allocate(1);
        clock.set(NOW - 3_600_000);
        assertThat(oracle.allocate(1)).isEqualTo(before + 1);
    }

    @Test
    void resumesAtHighWaterMarkAfterRestartWithClockSetBack() {
        TimestampOracle first = start();
        first.allocate(100);
        first.close();
        long mark = store.durable();
        clock.set(NOW - 3_600_000);
        assertThat(start().allocate(1)).isEqualTo(mark);
    }

    @Test
    void cleanRestartsDoNotAdvanceTimestamps() {
        for (int i = 0; i < 10; i++) {
            start().close();
        }
        TimestampOracle last = start();
        assertThat(last.allocate(1)).isEqualTo(firstOf(NOW));
        last.close();
        assertThat(start().allocate(1)).isEqualTo(firstOf(NOW) + 1);
    }

    @Test
    void resumesAtClockWhenItIsPastHighWaterMark() {
        start().close();
        clock.set(NOW + 3_600_000);
        assertThat(start().allocate(1)).isEqualTo(firstOf(NOW + 3_600_000));
    }

    @Test
    void followsForwardClockJumpOnlyAfterNewMarkIsDurable() {
        TimestampOracle oracle = start();
        long before = oracle.allocate(1);
        store.stall();
        clock.set(NOW + 3_600_000);
        assertThat(oracle.allocate(1)).isEqualTo(before + 1);
        store.recover();
        await().until(() -> oracle.allocate(1) / PER_MILLI == NOW + 3_600_000);
    }

    @Test
    void raisesMarkBeforeItIsReached() {
        TimestampOracle oracle = start();
        long mark = store.durable();
        oracle.allocate(MAX_COUNT);
        // Use more than half of the window, but not all of it.
        for (int millis = 1; millis < AHEAD.toMillis() * 3 / 4; millis++) {
            oracle.allocate(MAX_COUNT);
        }
        await().until(() -> Long.compareUnsigned(store.durable(), mark) > 0);
    }

    @Test
    void keepsMarkAheadOfClockWhileIdle() {
        start();
        clock.set(NOW + 60_000);
        await().until(() -> Long.compareUnsigned(store.durable(), firstOf(NOW + 60_000)) > 0);
    }

    @Test
    void failsAtMarkWhileDiskIsStalled() {
        TimestampOracle oracle = start();
        store.stall();
        long last = allocateUntilUnavailable(oracle);
        assertThat(last).isEqualTo(store.durable() - 1);
        assertThatThrownBy(() -> oracle.allocate(1))
                .isInstanceOf(TimestampsUnavailableException.class)
                .hasMessage(
                        "cannot allocate timestamps: the new high-water mark is not"
                                + " durable: the write has not completed");
        store.recover();
        assertThat(allocateOnceAvailable(oracle)).isEqualTo(last + 1);
    }

    @Test
    void failsAtMarkWithCauseWhileDiskIsFailing() {
        TimestampOracle oracle = start();
        store.fail("no space left");
        long last = allocateUntilUnavailable(oracle);
        assertThat(last).isEqualTo(store.durable() - 1);
        await().untilAsserted(() ->
                assertThatThrownBy(() -> oracle.allocate(1))
                        .hasMessage(
                                "cannot allocate timestamps: the new high-water mark"
                                        + " is not durable: no space left"));
        store.recover();
        assertThat(allocateOnceAvailable(oracle)).isEqualTo(last + 1);
    }

    @Test
    void failsToStartWhenMarkCannotBePersisted() {
        store.fail("no space left");
        assertThatThrownBy(this::start).hasMessage("no space left");
    }

    @Test
    void failsInsteadOfWrappingAround() {
        FakeHighWaterMarkStore nearTheEnd = new FakeHighWaterMarkStore(-1L - 3L * MAX_COUNT);
        TimestampOracle oracle =
                TimestampOracle.start(TaskScheduler.SYSTEM, nearTheEnd, clock, AHEAD);
        started.add(oracle);
        assertThat(oracle.allocate(MAX_COUNT)).isEqualTo(-1L - 3L * MAX_COUNT);
        oracle.allocate(MAX_COUNT);
        oracle.allocate(MAX_COUNT - 1);
        assertThat(oracle.allocate(1)).isEqualTo(-2L);
        assertThatThrownBy(() -> oracle.allocate(1))
                .isInstanceOf(TimestampsUnavailableException.class)
                .hasMessage("cannot allocate timestamps: the timestamp space is exhausted");
        assertThat(nearTheEnd.durable()).isEqualTo(-1L);
    }

    @ParameterizedTest
    @ValueSource(longs = {-1, Long.MIN_VALUE, TimestampLayout.MAX_MILLIS + 1, Long.MAX_VALUE})
    void ignoresClockOutOfRange(long millis) {
        TimestampOracle oracle = start();
        long before = oracle.allocate(1);
        clock.set(millis);
        assertThat(oracle.allocate(1)).isEqualTo(before + 1);
    }

    @Test
    void neverAllocatesZero() {
        clock.set(0);
        assertThat(start().allocate(1)).isEqualTo(1);
    }

    @Test
    void rejectsAllocationAfterCloseAndResumesAfterRestart() {
        TimestampOracle oracle = start();
        long last = oracle.allocate(1);
        oracle.close();
        oracle.close();
        assertThatThrownBy(() -> oracle.allocate(1))
                .isInstanceOf(TimestampsUnavailableException.class)
                .hasMessage("cannot allocate timestamps: the placement driver is closed");
        long next = start().allocate(1);
        assertThat(next).isGreaterThan(last);
        assertThat(next / PER_MILLI).isLessThanOrEqualTo(NOW + AHEAD.toMillis());
    }

    @ParameterizedTest
    @ValueSource(longs = {0, 9, 3_600_001})
    void rejectsWindowOutOfRange(long millis) {
        assertThatThrownBy(() ->
                        TimestampOracle.start(
                                TaskScheduler.SYSTEM, store, clock, Duration.ofMillis(millis)))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("must be between 10 ms and 1 hour");
    }

    private TimestampOracle start() {
        TimestampOracle oracle = TimestampOracle.start(TaskScheduler.SYSTEM, store, clock, AHEAD);
        started.add(oracle);
        return oracle;
    }

    /** Allocates until the oracle fails, and returns the last timestamp. */
    private static long allocateUntilUnavailable(TimestampOracle oracle) {
        // Use large steps first; single allocations would take millions of calls.
        long last = 0;
        for (int step : new int[] {MAX_COUNT, 1_024, 1}) {
            try {
                for (int i = 0; i < 10_000; i++) {
                    last = oracle.allocate(step) + step - 1;
                }
                throw new AssertionError("allocation never failed with step " + step);
            } catch (TimestampsUnavailableException e) {
                assertThat(e).hasMessageStartingWith("cannot allocate timestamps: ");
            }
        }
        return last;
    }

    private static long allocateOnceAvailable(TimestampOracle oracle) {
        return await().ignoreException(TimestampsUnavailableException.class)
                .until(() -> oracle.allocate(1), timestamp -> true);
    }
}
