package io.flaredb.it.simulation.cluster;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.driver.PlacementDriver;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.MetadataLog;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.storage.RawEntry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * The real leader of the placement driver, on a log in memory. A failover replaces it with one that
 * has only the committed metadata.
 */
public final class SimulatedPd {
    static final long CLUSTER_ID = 1;

    private final World world;
    private final List<RawEntry> committed = new ArrayList<>();
    private SimulatedProcess process;
    private PlacementDriver driver;
    private MetadataStore metadata;
    private boolean failsInNextCommit;

    SimulatedPd(World world) {
        this.world = world;
        committed.add(MetadataCodec.clusterVersion(ClusterVersion.LATEST));
        elect();
    }

    private void elect() {
        process = new SimulatedProcess(world, "pd");
        process.trace("has a new leader");
        failsInNextCommit = false;
        var state = new MetadataCodec.StateBuilder();
        committed.forEach(state::add);
        metadata = new MetadataStore(new TermLog(process), state);
        var environment =
                ServerEnvironment.DEFAULT.withTime(
                        world.clock(world.random().nextLong(-2_000, 2_000)), process);
        driver =
                PlacementDriver.start(
                        CLUSTER_ID,
                        1,
                        metadata,
                        PdOptions.defaults()
                                .withEnvironment(environment)
                                .withMaxStoreDownTime(Duration.ofSeconds(12))
                                .withRegionMergeDelay(Duration.ofSeconds(5)));
    }

    public SimulatedProcess process() {
        return process;
    }

    /** Returns the latest leader, which may have failed. */
    public PlacementDriver driver() {
        return driver;
    }

    public ClusterState state() {
        return metadata.current();
    }

    public void failOver(long outageNanos) {
        if (process.isAlive()) {
            process.trace("loses its leader");
            process.kill();
            world.after(outageNanos, this::elect);
        }
    }

    /** Sets whether the term ends during its next commit, which may or may not take effect. */
    public void setFailsInNextCommit(boolean value) {
        failsInNextCommit = value;
    }

    private final class TermLog implements MetadataLog {
        private final SimulatedProcess term;

        TermLog(SimulatedProcess term) {
            this.term = term;
        }

        @Override
        public void commit(List<RawEntry> records) {
            checkOpen();
            if (!failsInNextCommit || world.chance(0.5)) {
                committed.addAll(records);
            }
            if (failsInNextCommit) {
                failOver(world.between(MILLISECOND, SECOND));
                checkOpen();
            }
        }

        @Override
        public void checkOpen() {
            if (!term.isAlive()) {
                throw new PlacementDriverException.Unavailable(
                        new RaftOutcomeUnknownException("the term has ended"));
            }
        }
    }
}
