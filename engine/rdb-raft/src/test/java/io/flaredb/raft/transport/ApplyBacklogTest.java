package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ApplyBacklogTest {
    private static final int MIB = 1 << 20;

    private long applied;
    private final ApplyBacklog backlog = new ApplyBacklog(() -> applied);

    @Test
    void countsEntriesUntilApplied() {
        for (int last = 0; last < 10; last++) {
            backlog.add(last, 1, MIB);
        }
        assertThat(backlog.bytes() / MIB).isEqualTo(10);
        applied = 7;
        assertThat(backlog.bytes() / MIB).isEqualTo(3);
        applied = 10;
        assertThat(backlog.bytes()).isZero();
    }

    /** Entries are resent after a rejected request or a leader change. */
    @Test
    void countsResentEntriesOnce() {
        for (int round = 0; round < 3; round++) {
            for (int last = 4; last < 10; last++) {
                backlog.add(last, 1, MIB);
            }
        }
        assertThat(backlog.bytes() / MIB).isEqualTo(6);
    }

    @Test
    void isEmptyForStoppedReplica() {
        ApplyBacklog stopped =
                new ApplyBacklog(() -> {
                    throw new IllegalStateException("the node is not active");
                });
        stopped.add(0, 1, MIB);
        assertThat(stopped.bytes()).isZero();
    }
}
