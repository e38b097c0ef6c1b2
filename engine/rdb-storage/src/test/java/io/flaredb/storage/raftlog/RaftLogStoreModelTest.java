package io.flaredb.storage.raftlog;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.testfaults.DirectoryCopy;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Compares the Raft log with {@link ModelLog} under random operations, restarts and simulated
 * kills. The system property {@code flaredb.seed} replays a run.
 */
class RaftLogStoreModelTest {
    /** The smallest memtables, so that the run includes flushes and compactions. */
    private static final StorageOptions OPTIONS = new StorageOptions(1 << 20, 0, 64 << 10);

    private static final int REGIONS = 4;
    private static final int ROUNDS = 12;
    private static final int STEPS_PER_ROUND = 150;

    @TempDir Path temp;

    private final long seed = TestSeed.get();
    private final Random random = new Random(seed);

    @Test
    void matchesModelAndNeverLowersDurablePosition() {
        try {
            run();
        } catch (Exception | AssertionError e) {
            throw new AssertionError("seed " + seed, e);
        }
    }

    private void run() throws DiskWriteException {
        List<ModelLog> models = new ArrayList<>();
        for (int i = 0; i < REGIONS; i++) {
            models.add(new ModelLog());
        }
        Path path = temp.resolve("initial");
        long position = 0;
        for (int round = 0; round < ROUNDS; round++) {
            try (DataDirectory directory = DataDirectory.lock(path);
                    RaftLogStore store = open(directory, round == 0)) {
                assertThat(store.durablePosition()).isGreaterThanOrEqualTo(position);
                List<RegionLog> logs = new ArrayList<>();
                for (int i = 0; i < REGIONS; i++) {
                    logs.add(store.log(new RegionId(i + 1)));
                    models.get(i).assertMatches(logs.get(i));
                }
                for (int step = 0; step < STEPS_PER_ROUND; step++) {
                    int region = random.nextInt(REGIONS);
                    position = store.durablePosition();
                    applyRandomOperation(logs.get(region), models.get(region));
                    assertThat(store.durablePosition()).isGreaterThan(position);
                    models.get(region).assertMatches(logs.get(region));
                }
                position = store.durablePosition();
                if (random.nextBoolean()) { // continue with the files that a kill would leave
                    Path killed = temp.resolve("killed-" + round);
                    DirectoryCopy.make(path, killed);
                    path = killed;
                }
            }
        }
    }

    private static RaftLogStore open(DataDirectory directory, boolean create) {
        if (create) {
            RaftLogStore.create(directory, OPTIONS);
        }
        return RaftLogStore.open(directory, OPTIONS);
    }

    private void applyRandomOperation(RegionLog log, ModelLog model) throws DiskWriteException {
        int length = (int) (model.last() + 1 - model.first());
        switch (random.nextInt(25)) {
            case 0, 1 -> {
                long firstKept = model.first() + random.nextInt(length + 3);
                log.truncatePrefix(firstKept);
                model.truncatePrefix(firstKept);
            }
            case 2, 3 -> {
                long lastKept = model.last() - random.nextInt(length + 1);
                log.truncateSuffix(lastKept);
                model.truncateSuffix(lastKept);
            }
            case 4 -> {
                long next = random.nextBoolean() ? 1 : 1 + random.nextInt(200);
                log.reset(next);
                model.reset(next);
            }
            case 5, 6 -> {
                HardState state =
                        new HardState(random.nextInt(3), random.nextBoolean() ? "" : "me");
                log.save(state);
                model.save(state);
            }
            default -> {
                List<RaftLog.Entry> entries = new ArrayList<>();
                for (int i = random.nextInt(3); i >= 0; i--) {
                    byte[] bytes = new byte[random.nextInt(4) == 0 ? 0 : random.nextInt(2_000)];
                    random.nextBytes(bytes);
                    entries.add(new RaftLog.Entry(bytes, random.nextInt(10) == 0));
                }
                log.append(entries, () -> {});
                model.append(entries);
            }
        }
    }
}
