package io.flaredb.kv.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.CrashImage;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.apply.ApplyBatch;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What is remembered of numbered writes is stored in blocks and read back the same. */
class ResultBlockTest extends StateMachineFixture {
    private static final int WINDOW = SessionTable.WINDOW;
    private static final SessionId SESSION = new SessionId(0xfeed, 1_000);
    private static final Command CREATE =
            new Command.CompareAndSwap(Bytes.utf8("k"), 0, Bytes.utf8("v"));

    @TempDir Path otherDir;

    /** One entry of a log, at the index that is its place in it. */
    private record Entry(ClientRequestId id, Command command) {}

    private static ClientRequestId id(long sequence, long lowest) {
        return new ClientRequestId(SESSION.clientId(), SESSION.startMillis(), sequence, lowest);
    }

    /** Each comes to another version. */
    private static Entry swapping(long sequence, long lowest) {
        return new Entry(
                id(sequence, lowest),
                new Command.CompareAndSwap(Bytes.utf8("k"), sequence - 1, Bytes.EMPTY));
    }

    /** Applies what follows the applied index up to {@code end} in one batch. */
    private List<DedupResult> apply(StorageEngine engine, List<Entry> log, int end) {
        List<DedupResult> fates = new ArrayList<>();
        try (ApplyBatch batch = machine(engine).newBatch()) {
            for (int i = (int) engine.appliedIndex(REGION); i < end; i++) {
                Entry entry = log.get(i);
                fates.add(batch.beginEntry(i + 1).apply(entry.id(), 5_000 + i, entry.command()));
            }
            batch.commit();
        }
        return fates;
    }

    /** What was not flushed is lost, as in a crash of the machine. */
    private void crash(Path left) throws IOException {
        CrashImage.make(dir, left);
        engine.close();
        dir = left;
        engine = StorageEngine.open(dir, SMALL);
    }

    private void flushAndReopen() {
        engine.replicas().flush();
        reopen();
    }

    private List<RawEntry> stored() {
        return engine.replicas().readRegionState(ColumnFamily.REQUESTS, REGION, Stream::toList);
    }

    private long storedBlocks() {
        reopen();
        return stored().stream()
                .filter(entry -> entry.key().unsafeArray()[Long.BYTES] == SessionKeys.BLOCK)
                .count();
    }

    /** Writes a stored entry directly, then reopens the engine. */
    private void overwrite(Bytes key, byte[] value) {
        WriteSet writes = new WriteSet();
        writes.add(new Mutation(ColumnFamily.REQUESTS, key, value));
        try (StorageBatch direct = engine.newBatch(REGION)) {
            direct.writeRegionState(writes);
            direct.commit();
        }
        reopen();
    }

    @Test
    void aBatchWritesOneRecordForEachBlock() {
        SessionTable table = new SessionTable(0, 0, List.of());
        SessionDelta changes = new SessionDelta(REGION, table);
        for (long sequence = 1; sequence <= 256; sequence++) { // of blocks 0 to 16
            table.remember(id(sequence, 1), sequence, ResultCodec.fenced(), changes);
        }

        assertThat(changes.toWriteSet().mutations()).hasSize(17 + 2); // the session and the clock
    }

    @Test
    void batchesThatTouchTheSameBlockKeepEachOthersOutcomes() {
        List<Entry> log = new ArrayList<>();
        for (long sequence = 1; sequence <= 40; sequence++) {
            log.add(swapping(sequence, 1));
        }
        for (int end = 1; end <= 40; end++) {
            apply(engine, log, end);
            if (end % 7 == 0) { // so that some of a block comes from the disk
                flushAndReopen();
            }
        }
        assertThat(storedBlocks()).isEqualTo(3);
        for (int i = 0; i < 40; i++) {
            log.add(log.get(i));
        }
        List<DedupResult> again = apply(engine, log, 80);
        for (int i = 0; i < 40; i++) {
            assertThat(again.get(i))
                    .isEqualTo(new DedupResult.Duplicate(new CommandResult.Swapped(i + 1)));
        }
    }

    @Test
    void theWholeWindowIsReadBackWhereverItBegins() {
        int writes = 2 * WINDOW + 3 * ResultBlock.SEQUENCES;
        List<Entry> log = new ArrayList<>();
        for (long sequence = 1; sequence <= writes; sequence++) {
            log.add(swapping(sequence, 1));
        }
        for (int end = 101; end < WINDOW; end += 101) {
            apply(engine, log, end);
        }
        for (int end = writes - 20; end <= writes; end++) { // a window from each of a block's
            apply(engine, log, end);
            Map<String, String> before = SessionDump.of(machine(engine));
            assertThat(before).hasSize(2 + WINDOW);
            flushAndReopen();
            assertThat(SessionDump.of(machine(engine))).isEqualTo(before);
        }
        assertThat(storedBlocks()).isEqualTo(ResultBlock.PLACES);
        log.add(swapping(writes - WINDOW, 1));
        log.add(swapping(writes - WINDOW + 1, 1));
        assertThat(apply(engine, log, writes + 2))
                .containsExactly(
                        new DedupResult.Expired(0),
                        new DedupResult.Duplicate(new CommandResult.Swapped(writes - WINDOW + 1)));
    }

    @Test
    void aBlockThatLeavesTheWindowWithinItsBatchSparesTheOneInItsPlace() {
        List<Entry> log = new ArrayList<>();
        long round = (long) ResultBlock.PLACES * ResultBlock.SEQUENCES;
        for (long first = 1; first < 40 * round; first += round + 2 * ResultBlock.SEQUENCES) {
            log.add(new Entry(id(first, 1), CREATE));
            log.add(new Entry(id(first + round, 1), CREATE)); // has the same place
            apply(engine, log, log.size());
            Map<String, String> before = SessionDump.of(machine(engine));
            assertThat(before).containsKey(SESSION + " " + (first + round));
            flushAndReopen();
            assertThat(SessionDump.of(machine(engine))).isEqualTo(before);
        }
    }

    @Test
    void replicasRememberTheSameHoweverTheyCutTheirBatchesAndCrash() throws IOException {
        long seed = System.nanoTime();
        System.out.println("seed " + seed);
        Random random = new Random(seed);
        List<Entry> log = randomLog(random, 3_000);
        List<DedupResult> fates = new ArrayList<>();
        try (StorageEngine other =
                StorageEngine.open(Files.createDirectory(otherDir.resolve("other")), SMALL)) {
            for (int end = 1; end <= log.size(); end++) {
                fates.addAll(apply(other, log, end));
            }
            int crashes = 0;
            for (int from = 0; from < log.size(); from = (int) engine.appliedIndex(REGION)) {
                int end = Math.min(log.size(), from + 1 + random.nextInt(60));
                assertThat(apply(engine, log, end))
                        .as("seed %d", seed)
                        .isEqualTo(fates.subList(from, end));
                switch (random.nextInt(12)) {
                    case 0, 1 -> engine.replicas().flush();
                    case 2 -> crash(otherDir.resolve("left-" + crashes++));
                    default -> {}
                }
            }
            assertThat(SessionDump.of(machine(engine)))
                    .as("seed %d", seed)
                    .isEqualTo(SessionDump.of(machine(other)));
            assertThat(checksum(engine)).as("seed %d", seed).isEqualTo(checksum(other));
            Map<String, String> before = SessionDump.of(machine(engine));
            flushAndReopen();
            assertThat(SessionDump.of(machine(engine))).as("seed %d", seed).isEqualTo(before);
        }
    }

    @Test
    void theRecordsOfAForgottenSessionAreDeleted() {
        List<Entry> log = new ArrayList<>();
        for (long sequence = 1; sequence <= 100; sequence++) {
            log.add(swapping(sequence, 1));
        }
        apply(engine, log, 50);
        engine.replicas().flush();
        try (ApplyBatch batch = machine(engine).newBatch()) {
            for (int i = 50; i < 100; i++) {
                batch.beginEntry(i + 1).apply(log.get(i).id(), 5_000, log.get(i).command());
            }
            batch.beginEntry(101)
                    .expireSessions(Long.MAX_VALUE); // also what it has just remembered
            batch.commit();
        }
        engine.replicas().flush();
        assertThat(storedBlocks()).isZero();
        assertThat(SessionDump.of(machine(engine))).containsOnlyKeys("clock");
    }

    @Test
    void aGarbledBlockIsRefused() {
        ResultBlock block = new ResultBlock(0);
        block.remember(1, ResultCodec.fenced());
        byte[] good = block.encode();
        byte[] far = good.clone();
        far[Long.BYTES] = ResultBlock.SEQUENCES;
        byte[] empty = good.clone();
        empty[good.length - 2] = 0; // the length
        assertGarbled(1, good); // in another's place
        assertGarbled(0, far);
        assertGarbled(0, empty);
        assertGarbled(0, Arrays.copyOf(good, good.length - 1));
    }

    private static void assertGarbled(int place, byte[] block) {
        assertThatThrownBy(() ->
                        ResultBlock.decode(place, ByteBuffer.wrap(block), (outcome, at) -> {}))
                .isInstanceOf(DataCorruptionException.class);
    }

    @Test
    void aBlockThatIsCutShortOrOfNoSessionStopsTheRegion() {
        apply(engine, List.of(swapping(1, 1)), 1);
        for (SessionId session : List.of(SESSION, new SessionId(1, 1))) {
            Bytes key = Bytes.wrap(SessionKeys.block(REGION, session, 0));
            List<RawEntry> before = stored();
            overwrite(key, new byte[Long.BYTES + 3]);
            assertThatThrownBy(() -> machine(engine).sessions().table())
                    .isInstanceOf(DataCorruptionException.class)
                    .hasMessageContaining("requests is garbled");
            before.forEach(entry -> overwrite(entry.key(), entry.value().unsafeArray()));
        }
    }

    /** Sessions whose sequences come out of order, again, and now and then far ahead. */
    private static List<Entry> randomLog(Random random, int entries) {
        List<Entry> log = new ArrayList<>();
        long[] next = {1, 1, 1};
        long[] lowest = {1, 1, 1};
        for (int i = 0; i < entries; i++) {
            int session = random.nextInt(next.length);
            if (random.nextInt(200) == 0) {
                next[session] += random.nextInt(2 * WINDOW);
            }
            long sequence = Math.max(lowest[session], next[session] - random.nextInt(50));
            next[session] = Math.max(next[session], sequence) + random.nextInt(3);
            if (random.nextInt(20) == 0) {
                lowest[session] = Math.max(lowest[session], sequence - random.nextInt(200));
            }
            log.add(
                    new Entry(
                            new ClientRequestId(session, 1_000, sequence, lowest[session]),
                            new Command.CompareAndSwap(
                                    Bytes.utf8("k"), random.nextInt(1 + i), Bytes.EMPTY)));
        }
        return log;
    }
}
