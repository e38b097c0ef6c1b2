package io.flaredb.server.admission;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.rpc.auth.CallerIdentity;
import org.junit.jupiter.api.Test;

class ResponseShareTest {
    @Test
    void userWhoDoesNotReadLeavesAQuarterForTheOthers() {
        var budget = new ResponseMemoryBudget(100);
        var stalled = budget.shareOf(CallerIdentity.user("stalled"));
        var other = budget.shareOf(CallerIdentity.user("other"));

        stalled.reserve(300);
        other.reserve(24);

        assertThat(stalled.hasCapacity()).isFalse();
        assertThat(other.hasCapacity()).isTrue();
        other.reserve(1);
        assertThat(other.hasCapacity()).isFalse();
        stalled.release(300);
        assertThat(budget.usedBytes()).isEqualTo(25);
    }
}
