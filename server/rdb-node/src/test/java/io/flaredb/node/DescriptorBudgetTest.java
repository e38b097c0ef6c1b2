package io.flaredb.node;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.node.DescriptorBudget.Servers;
import io.flaredb.rpc.connection.ConnectionLimits;
import io.flaredb.storage.datadir.OpenFileLimits;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class DescriptorBudgetTest {
    private static final int OPEN_AT_START = 50;

    @ParameterizedTest
    @ValueSource(ints = {256, 1_024, 4_096, 1 << 20})
    void connectionsLeaveDescriptorsForStorage(int limit) {
        OpenFileLimits files = new OpenFileLimits(limit);
        long free = (long) limit - OPEN_AT_START - files.data() - files.raftLog() - limit / 8;

        assertThat(budget(limit, Servers.STORE).limits(null).total()).isBetween(free / 2, free);
        assertThat(budget(limit, Servers.NODE).limits(null).total()).isLessThan(free);
        assertThat(budget(limit, Servers.PD).limits(null).total())
                .isLessThan(limit - OPEN_AT_START - limit / 8);
    }

    @Test
    void smallHeapLowersTheDefaultLimit() {
        var budget =
                new DescriptorBudget(
                        new OpenFileLimits(1 << 20), OPEN_AT_START, 2, 32 << 20, Servers.NODE);

        assertThat(budget.limits(null).clients()).isEqualTo(4_096);
        assertThat(budget.limits(5_000).clients()).isEqualTo(5_000);
    }

    @Test
    void warnsOnlyAboutLowLimit() {
        DescriptorBudget low = budget(1_024, Servers.STORE);
        DescriptorBudget sufficient = budget(4_096, Servers.STORE);

        assertThat(low.warning(low.limits(null)).orElseThrow()).contains("only 1024", "ulimit -n");
        assertThat(sufficient.warning(sufficient.limits(null))).isEmpty();
    }

    @Test
    void obeysButWarnsAboutMaxConnectionsAboveBudget() {
        DescriptorBudget budget = budget(4_096, Servers.STORE);
        ConnectionLimits limits = budget.limits(4_000);

        assertThat(limits.clients()).isEqualTo(4_000);
        assertThat(budget.warning(limits).orElseThrow()).contains("too low for 4000");
    }

    private static DescriptorBudget budget(int limit, Servers servers) {
        return new DescriptorBudget(
                new OpenFileLimits(limit), OPEN_AT_START, 2, Long.MAX_VALUE, servers);
    }
}
