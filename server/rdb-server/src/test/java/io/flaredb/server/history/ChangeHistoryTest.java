package io.flaredb.server.history;

import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.KvChange;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.SpaceReclaimer;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@SuppressWarnings("NullAway.Init")
class ChangeHistoryTest {
    private static final HistoryPosition START = HistoryPosition.afterEntry(1);
    private static final long MAX_BYTES = 4 << 20;

    private final Random random = new Random(1);
    @TempDir Path dir;
    private StorageEngine engine;
    private HistoryRetention retention;

    @BeforeEach
    void open() {
        engine = StorageEngine.open(dir, new StorageOptions(8 << 20, 1 << 20, 8 << 20));
        retention =
                new HistoryRetention(
                        TaskScheduler.SYSTEM,
                        engine.diskSpace(),
                        MAX_BYTES,
                        Duration.ofHours(1),
                        () -> 0,
                        ServerEnvironment.DEFAULT.newMetricGroup(),
                        _ -> {});
    }

    @AfterEach
    void close() {
        retention.close();
        engine.close();
    }

    /** The replica of a region whose first entry marks it as watched. */
    private final class Replica {
        final RegionId region;
        final ChangeHistory history;

        Replica(long id) {
            region = new RegionId(id);
            history = new ChangeHistory(engine, region, retention);
            history.restartAt(engine.applyState(region));
            put(0);
        }

        List<HistoryEvent> put(int valueBytes, String... keys) {
            long index = engine.appliedIndex(region) + 1;
            byte[] value = new byte[valueBytes];
            random.nextBytes(value);
            List<KvChange> changes =
                    Stream.of(keys)
                            .<KvChange>map(key ->
                                    new KvChange.Put(index, utf8(key), index, Bytes.wrap(value)))
                            .toList();
            try (StorageBatch batch = engine.replicas().newBatch(region)) {
                batch.advanceTo(index);
                batch.raise(RegionVariable.WATCHED, 1);
                history.beforeCommit(batch, changes);
                batch.commit();
                history.onApplied(batch.applyState(), changes);
            }
            return HistoryEvent.of(region, changes);
        }

        Replica withRange(KeyRange range) {
            try (StorageBatch batch = engine.replicas().newBatch(region)) {
                batch.advanceBounds(new RegionBounds(1, range));
                batch.commit();
            }
            return this;
        }

        /** Applies a merge with the right neighbor, whose replica is not removed yet. */
        void merge(Replica source, KeyRange merged) {
            try (StorageBatch batch = engine.replicas().newBatch(region)) {
                batch.advanceTo(engine.appliedIndex(region) + 1);
                batch.advanceBounds(new RegionBounds(2, merged));
                batch.setNeighborState(
                        source.region,
                        engine.applyState(source.region).withMergePhase(MergePhase.MERGED));
                history.beforeMerge(batch, source.region);
                batch.commit();
                history.onApplied(batch.applyState(), List.of());
            }
        }

        @Nullable List<HistoryEvent> read(KeyRange range, HistoryPosition from) {
            List<HistoryEvent> events = new ArrayList<>();
            HistoryPosition until = history.head().position();
            for (HistoryPosition next = from; next.isBefore(until); ) {
                HistoryPage page = history.readStored(range, range::contains, next, until, 10_000);
                if (page == null) {
                    return null;
                }
                assertThat(page.sizeBytes()).isLessThanOrEqualTo(10_000);
                page.events().stream().filter(each -> each.affects(range)).forEach(events::add);
                next = page.end();
            }
            return events;
        }
    }

    @Test
    void returnsEveryChangeOrReportsAGapAcrossTrimsAndReloads() {
        long seed = TestSeed.get();
        random.setSeed(seed);
        retention.close(); // this thread trims
        List<HistoryEvent> model = new ArrayList<>();
        for (int round = 0; round < 60; round++) {
            Replica replica = new Replica(1);
            model.addAll(
                    replica.put(
                            random.nextInt(1_000),
                            Stream.generate(this::randomKey).limit(80).toArray(String[]::new)));
            replica.history.stored().trim(random.nextInt(500_000), Long.MIN_VALUE);
            for (int i = 0; i < 20; i++) {
                HistoryPosition from = model.get(random.nextInt(model.size())).before();
                KeyRange range =
                        i % 4 == 0 ? KeyRange.ALL : KeyRange.startingWith(utf8(randomKey()));
                List<HistoryEvent> read = replica.read(range, from);
                if (read == null) {
                    assertThat(from).isLessThan(replica.history.stored().start());
                } else {
                    assertThat(read)
                            .isEqualTo(
                                    model.stream()
                                            .filter(event ->
                                                    !event.before().isBefore(from)
                                                            && event.affects(range))
                                            .toList());
                }
            }
        }
    }

    /** Half of the keys are long enough for the trim summary to truncate them. */
    private String randomKey() {
        return "k".repeat(random.nextBoolean() ? 1 : 126) + random.nextInt(3_000);
    }

    @Test
    void busyRegionIsTrimmedFirstAndItsDiskSpaceIsReclaimed() {
        Replica quiet = new Replica(1);
        Replica busy = new Replica(2);
        List<HistoryEvent> oldest = quiet.put(1_000, "a", "b");
        try (SpaceReclaimer reclaimer = engine.newSpaceReclaimer()) {
            for (int i = 0; i < 4_000; i++) {
                busy.put(5_000, "busy/" + i);
                if (i % 1_500 == 0) {
                    engine.replicas().flush();
                }
            }
            engine.replicas().flush();

            await().atMost(Duration.ofSeconds(60))
                    .until(() -> {
                        reclaimer.compactTrimmedHistory();
                        return reclaimer.dataBytes() < 2 * MAX_BYTES
                                && busy.history.stored().sizeBytes() <= MAX_BYTES;
                    });
        }

        assertThat(busy.history.stored().sizeBytes()).isGreaterThan(MAX_BYTES * 3 / 4);
        assertThat(busy.read(KeyRange.ALL, START)).isNull();
        assertThat(quiet.read(KeyRange.ALL, START)).isEqualTo(oldest);
    }

    @Test
    void sourceOfAMergeTakesNoShareOfTheSizeLimit() {
        Replica target = new Replica(1).withRange(new KeyRange(utf8("a"), utf8("m")));
        Replica source = new Replica(2).withRange(new KeyRange(utf8("m"), utf8("x")));
        Replica busy = new Replica(3);
        List<HistoryEvent> events = source.put(5_000, keys("m", 300));
        target.merge(source, new KeyRange(utf8("a"), utf8("x")));

        busy.put(5_000, keys("x", 800));
        await().atMost(Duration.ofSeconds(60))
                .until(() -> busy.history.stored().sizeBytes() < MAX_BYTES * 3 / 4);
        retention.close();

        assertThat(target.history.stored().sizeBytes() + busy.history.stored().sizeBytes())
                .isBetween(MAX_BYTES * 3 / 4, MAX_BYTES);
        assertThat(target.read(KeyRange.startingWith(utf8("m")), START)).isEqualTo(events);
    }

    private static String[] keys(String prefix, int count) {
        return IntStream.range(0, count).mapToObj(i -> prefix + i).toArray(String[]::new);
    }

    @Test
    void cursorOfAnIdleRangeOutlastsTheTrimmedChangesOfItsNeighbors() {
        retention.close();
        Replica replica = new Replica(1);
        HistoryPosition cursor = replica.put(1, "config/a").getLast().after();
        for (int i = 0; i < 2_000; i++) {
            replica.put(1, "cache/" + random.nextLong(), "jobs/" + i);
        }
        replica.history.stored().trim(0, Long.MIN_VALUE);
        List<HistoryEvent> later = replica.put(1, "config/b");

        KeyRange range = KeyRange.startingWith(utf8("config/"));
        assertThat(new Replica(1).read(range, cursor)).isEqualTo(later);
        assertThat(new Replica(1).read(range, START)).isNull();
    }

    @Test
    void historyOfADestroyedReplicaDoesNotTrimItsSuccessor() {
        retention.close();
        Replica destroyed = new Replica(1);
        destroyed.put(1, "a", "b");
        engine.destroyer().destroy(destroyed.region, KeyRange.ALL);
        List<HistoryEvent> events = new Replica(1).put(1, "c");

        assertThat(destroyed.read(KeyRange.ALL, START)).isNull();
        destroyed.history.stored().trim(0, Long.MIN_VALUE);

        assertThat(new Replica(1).read(KeyRange.ALL, START)).isEqualTo(events);
    }

    @Test
    void recordKeepsEveryTypeOfChangeAndDetectsTruncation() {
        List<KvChange> changes =
                List.of(
                        new KvChange.Put(1, utf8("a"), -1, utf8("v")),
                        new KvChange.Delete(1, utf8("b"), 2),
                        new KvChange.Expire(2, utf8("c"), 3),
                        new KvChange.DeleteRange(3, KeyRange.startingWith(utf8("d"))));
        HistoryRecord record = new HistoryRecord(7, 8, HistoryEvent.of(new RegionId(9), changes));
        byte[] stored = record.encode();

        assertThat(HistoryRecord.decode(Bytes.wrap(stored))).isEqualTo(record);
        Bytes truncated = Bytes.wrap(Arrays.copyOf(stored, stored.length - 1));
        assertThatThrownBy(() -> HistoryRecord.decode(truncated))
                .isInstanceOf(DataCorruptionException.class);
    }
}
