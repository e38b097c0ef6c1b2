package io.flaredb.server.admission;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class RequestMemoryBudgetTest {
    private static final long MAX_BYTES = 64 << 20;

    private final RequestMemoryBudget budget = new RequestMemoryBudget(MAX_BYTES);

    @Test
    void boundsTheNumberOfSmallWrites() {
        int writes = 0;
        while (budget.tryReserve(100)) {
            writes++;
        }

        assertThat(writes).isBetween(20_000, 40_000);
        for (int i = 0; i < writes; i++) {
            assertThat(budget.isEmpty()).isFalse();
            budget.release(100);
        }
        assertThat(budget.isEmpty()).isTrue();
    }

    @Test
    void admitsOversizedRequestWhenEmpty() {
        assertThat(budget.tryReserve(2 * MAX_BYTES)).isTrue();
        assertThat(budget.tryReserve(1)).isFalse();
        budget.release(2 * MAX_BYTES);

        assertThat(budget.tryReserve(1)).isTrue();
    }

    @Test
    void rejectsReservationsAndDrainsAfterClose() {
        assertThat(budget.tryReserve(100)).isTrue();
        budget.close();

        assertThat(budget.tryReserve(100)).isFalse();
        assertThat(budget.isEmpty()).isFalse();
        budget.release(100);
        assertThat(budget.isEmpty()).isTrue();
        assertThat(budget.tryReserve(100)).isFalse();
    }
}
