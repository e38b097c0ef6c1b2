package io.flaredb.server.admission;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class RequestMemoryBudgetTest {
    private static final long MAX_BYTES = 64 << 20;

    private final RequestMemoryBudget backlog = new RequestMemoryBudget(MAX_BYTES);

    @Test
    void boundsTheNumberOfSmallWrites() {
        int writes = 0;
        while (backlog.tryReserve(100)) {
            writes++;
        }

        assertThat(writes).isBetween(20_000, 40_000);
        for (int i = 0; i < writes; i++) {
            assertThat(backlog.isEmpty()).isFalse();
            backlog.release(100);
        }
        assertThat(backlog.isEmpty()).isTrue();
    }

    @Test
    void takesALargeWriteIfNothingElseWaits() {
        assertThat(backlog.tryReserve(2 * MAX_BYTES)).isTrue();
        assertThat(backlog.tryReserve(1)).isFalse();
        backlog.release(2 * MAX_BYTES);

        assertThat(backlog.tryReserve(1)).isTrue();
    }

    @Test
    void takesNothingOnceItIsClosedAndBecomesEmpty() {
        assertThat(backlog.tryReserve(100)).isTrue();
        backlog.close();

        assertThat(backlog.tryReserve(100)).isFalse();
        assertThat(backlog.isEmpty()).isFalse();
        backlog.release(100);
        assertThat(backlog.isEmpty()).isTrue();
        assertThat(backlog.tryReserve(100)).isFalse();
    }
}
