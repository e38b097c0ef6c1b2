package io.flaredb.raft.transport;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class ApplyBacklogTest {
    private static final int MIB = 1 << 20;

    private long applied;
    private final ApplyBacklog entries = new ApplyBacklog(() -> applied);

    @Test
    void countUntilTheyAreApplied() {
        for (int last = 0; last < 10; last++) {
            entries.add(last, 1, MIB);
        }
        assertThat(entries.bytes() / MIB).isEqualTo(10);
        applied = 7;
        assertThat(entries.bytes() / MIB).isEqualTo(3);
        applied = 10;
        assertThat(entries.bytes()).isZero();
    }

    /** The replica has refused one, and so all behind it, or follows another leader now. */
    @Test
    void countOnceThoughTheyAreSentAgain() {
        for (int round = 0; round < 3; round++) {
            for (int last = 4; last < 10; last++) {
                entries.add(last, 1, MIB);
            }
        }
        assertThat(entries.bytes() / MIB).isEqualTo(6);
    }

    @Test
    void areNoneOfAReplicaThatHasStopped() {
        ApplyBacklog stopped =
                new ApplyBacklog(() -> {
                    throw new IllegalStateException("the node is not active");
                });
        stopped.add(0, 1, MIB);
        assertThat(stopped.bytes()).isZero();
    }
}
