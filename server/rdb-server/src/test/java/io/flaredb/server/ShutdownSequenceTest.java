package io.flaredb.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.server.ShutdownSequence.Phase;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ShutdownSequenceTest {
    private final ShutdownSequence shutdown = new ShutdownSequence();
    private final List<String> closed = new ArrayList<>();

    @Test
    void closesEachPartOnceByPhaseAndThenInReverseOrder() {
        shutdown.add(Phase.STORAGE, () -> closed.add("engine"));
        shutdown.add(Phase.CONTROL, () -> closed.add("loop"));
        shutdown.add(Phase.STORAGE, () -> closed.add("watches"));
        shutdown.add(Phase.REPLICAS, () -> closed.add("host"));

        shutdown.close();
        shutdown.close();

        assertThat(closed).containsExactly("loop", "host", "watches", "engine");
    }

    @Test
    void leavesLaterPartsOpenIfOneFailsToClose() {
        shutdown.add(Phase.STORAGE, () -> closed.add("engine"));
        shutdown.add(
                Phase.REPLICAS,
                () -> {
                    throw new IllegalStateException("stuck");
                });

        assertThatThrownBy(shutdown::close).hasMessage("stuck");
        assertThat(closed).isEmpty();
    }
}
