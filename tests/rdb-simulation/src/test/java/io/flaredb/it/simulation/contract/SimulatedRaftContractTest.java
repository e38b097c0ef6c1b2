package io.flaredb.it.simulation.contract;

import static io.flaredb.it.simulation.world.World.MILLISECOND;

import io.flaredb.it.simulation.raft.RaftSettings;
import io.flaredb.it.simulation.world.World;
import java.nio.file.Path;

class SimulatedRaftContractTest extends RaftContract {
    /**
     * A slow leader disk and small batches, but no compaction or rejection that a test has not
     * caused.
     */
    private static final RaftSettings SETTINGS =
            new RaftSettings(1_000_000, 8, 5 * MILLISECOND, 100 * MILLISECOND, 0, false);

    @Override
    RaftDriver newDriver(Path directory) {
        return new SimulatedDriver(new World(1, directory), SETTINGS);
    }
}
