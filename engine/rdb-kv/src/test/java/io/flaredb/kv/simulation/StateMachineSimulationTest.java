package io.flaredb.kv.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.storage.meta.MergePhase;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Interleaves requests, range changes and faults for a fixed seed. {@code
 * -Dflaredb.simulation.seed=N} replays one seed, and {@code -Dflaredb.simulation.seeds=COUNT} runs
 * consecutive seeds from there.
 */
class StateMachineSimulationTest {
    private static final String SEED = "flaredb.simulation.seed";
    private static final String SEEDS = "flaredb.simulation.seeds";

    /** Few seeds reach every rare state. A change of the scripts may require another one. */
    private static final long FIXED_SEED = 5;

    private static final long FIRST_SEED = Long.getLong(SEED, FIXED_SEED);
    private static final int MIN_SEEDS_FOR_COVERAGE = 30;
    private static final int STEPS = 1_000;
    private static final int MAX_DRAIN_STEPS = 10_000;

    private record Action(int weight, Runnable body) {}

    @TempDir static Path directory;
    private static SimulationTrace firstTrace;

    @BeforeAll
    static void runFirstSeed() {
        firstTrace = run(FIRST_SEED);
    }

    @Test
    void invariantsHoldAndEveryRareStateIsReached() {
        int count = Integer.getInteger(SEEDS, 1);
        Map<RareState, Integer> reached = new EnumMap<>(firstTrace.counts());
        for (int i = 1; i < count; i++) {
            run(FIRST_SEED + i)
                    .counts()
                    .forEach((state, times) -> reached.merge(state, times, Integer::sum));
        }
        System.out.printf("%d seeds from %d reached %s%n", count, FIRST_SEED, reached);
        if (FIRST_SEED == FIXED_SEED || count >= MIN_SEEDS_FOR_COVERAGE) {
            assertThat(reached).containsKeys(RareState.values());
        }
    }

    @Test
    void sameSeedGivesTheSameTrace() {
        assertThat(run(FIRST_SEED).lines()).containsExactlyElementsOf(firstTrace.lines());
    }

    private static SimulationTrace run(long seed) {
        var choose = new SeededChooser(seed);
        var trace = new SimulationTrace();
        try (var cluster = new ReplicatedRegions(directory, choose, trace)) {
            simulate(cluster, choose, trace);
        } catch (AssertionError | RuntimeException e) {
            throw new AssertionError(
                    "simulation failed; replay it with -D%s=%d. End of the trace:%n%s%n%s"
                            .formatted(SEED, seed, trace.tail(), e),
                    e);
        }
        return trace;
    }

    private static void simulate(
            ReplicatedRegions cluster, SeededChooser choose, SimulationTrace trace) {
        var model = new KeySpaceModel(cluster, trace);
        var client = new RetryingClient(cluster, choose, trace);
        var counters = new CounterScript(cluster, choose, trace, client, model);
        var transfers = new TransferScript(cluster, choose, trace, client, model);
        var ranges = new RangeChangeScript(cluster, choose, trace);
        List<Runnable> draining =
                weighted(
                        new Action(60, transfers::advance),
                        new Action(60, transfers::resolveLock),
                        new Action(5, transfers::deleteCommitRecords),
                        new Action(40, ranges::advanceMerge),
                        new Action(30, counters::expire));
        List<Runnable> disturbing =
                weighted(
                        new Action(80, counters::write),
                        new Action(20, transfers::start),
                        new Action(50, client::retry),
                        new Action(5, client::expireSessions),
                        new Action(6, ranges::split),
                        new Action(6, ranges::startMerge),
                        new Action(10, ranges::proposeStaleStep),
                        new Action(15, cluster::replicate),
                        new Action(3, cluster::installSnapshot),
                        new Action(1, cluster::changeLeader),
                        new Action(1, cluster::crash));
        List<Runnable> all = Stream.concat(draining.stream(), disturbing.stream()).toList();

        for (int step = 0; step < STEPS || model.hasDeadlines() || !isIdle(cluster); step++) {
            assertThat(step - STEPS)
                    .as("steps until no lock, commit record, merge or deadline remains")
                    .isLessThan(MAX_DRAIN_STEPS);
            cluster.tick();
            choose.oneOf(step < STEPS ? all : draining).run();
            model.check();
        }
        model.checkTotal();
        cluster.checkConvergence();
    }

    private static List<Runnable> weighted(Action... actions) {
        return Stream.of(actions)
                .flatMap(action -> Stream.generate(action::body).limit(action.weight()))
                .toList();
    }

    private static boolean isIdle(ReplicatedRegions cluster) {
        return cluster.regions().stream()
                .allMatch(region ->
                        cluster.leader().phase(region) == MergePhase.NONE
                                && !cluster.transactions(region).hasLocks()
                                && cluster.transactions(region).commits().isEmpty());
    }
}
