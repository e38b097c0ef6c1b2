package io.flaredb.kv.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.apply.ApplyBatch;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.testfaults.DirectoryCopy;
import io.flaredb.testlog.TestSeed;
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

/** Tests that deduplication records are stored in blocks and read back unchanged. */
class ResultBlockTest extends StateMachineFixture {
    private static final int WINDOW = SessionTable.WINDOW;
    private static final SessionId SESSION = new SessionId(0xfeed, 1_000, ClientRequestId.NO_OWNER);
    private static final Command CREATE =
            new Command.CompareAndSwap(Bytes.utf8("k"), 0, Bytes.utf8("v"), ExpiryChange.KEEP);

    @TempDir Path otherDir;

    /** A log entry. Its position in the list determines its index. */
    private record Entry(ClientRequestId id, Command command) {}

    private static ClientRequestId id(long sequence, long lowest) {
        return new ClientRequestId(
                SESSION.clientId(),
                SESSION.startMillis(),
                sequence,
                lowest,
                ClientRequestId.NO_OWNER);
    }

    /** Returns a write whose resulting version equals its sequence number. */
    private static Entry swapping(long sequence, long lowest) {
        return new Entry(
                id(sequence, lowest),
                new Command.CompareAndSwap(
                        Bytes.utf8("k"), sequence - 1, Bytes.EMPTY, ExpiryChange.KEEP));
    }

    /** Applies the entries after the applied index, up to {@code end}, in one batch. */
    private List<DedupResult> apply(StorageEngine engine, List<Entry> log, int end) {
        List<DedupResult> outcomes = new ArrayList<>();
        try (ApplyBatch batch = machine(engine).newBatch()) {
            for (int i = (int) engine.appliedIndex(REGION); i < end; i++) {
                Entry entry = log.get(i);
                outcomes.add(batch.beginEntry(i + 1).apply(entry.id(), 5_000 + i, entry.command()));
            }
            batch.commit();
        }
        return outcomes;
    }

    /** Simulates a machine crash, which loses all unflushed data. */
    private void crash(Path image) throws IOException {
        DirectoryCopy.make(dir, image);
        engine.close();
        dir = image;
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
                .skip(1) // the summary
                .filter(entry ->
                        entry.key().unsafeArray()[SessionKeys.KIND_OFFSET] == SessionKeys.BLOCK)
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
    void writesOneEntryPerBlock() {
        SessionTable table = SessionTable.open(engine.replicas(), REGION);
        SessionDelta changes = new SessionDelta(table);
        for (long sequence = 1; sequence <= 256; sequence++) { // blocks 0 to 16
            table.record(id(sequence, 1), sequence, ResultCodec.fenced(), changes);
        }

        assertThat(changes.toWriteSet().mutations()).hasSize(17 + 3); // session, owner and summary
    }

    @Test
    void rewritingABlockKeepsEarlierResults() {
        List<Entry> log = new ArrayList<>();
        for (long sequence = 1; sequence <= 40; sequence++) {
            log.add(swapping(sequence, 1));
        }
        for (int end = 1; end <= 40; end++) {
            apply(engine, log, end);
            if (end % 7 == 0) { // so that part of a block is loaded from disk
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
    void reloadsFullWindowAtAnyAlignment() {
        int writes = 2 * WINDOW + 3 * ResultBlock.SEQUENCES;
        List<Entry> log = new ArrayList<>();
        for (long sequence = 1; sequence <= writes; sequence++) {
            log.add(swapping(sequence, 1));
        }
        for (int end = 101; end < WINDOW; end += 101) {
            apply(engine, log, end);
        }
        // start the window at every offset of a block
        for (int end = writes - 20; end <= writes; end++) {
            apply(engine, log, end);
            Map<String, String> before = SessionDump.of(machine(engine));
            assertThat(before).hasSize(2 + WINDOW);
            flushAndReopen();
            assertThat(SessionDump.of(machine(engine))).isEqualTo(before);
        }
        assertThat(storedBlocks()).isEqualTo(ResultBlock.SLOTS);
        log.add(swapping(writes - WINDOW, 1));
        log.add(swapping(writes - WINDOW + 1, 1));
        assertThat(apply(engine, log, writes + 2))
                .containsExactly(
                        new DedupResult.Expired(0),
                        new DedupResult.Duplicate(new CommandResult.Swapped(writes - WINDOW + 1)));
    }

    @Test
    void expiredBlockDoesNotOverwriteNewerBlockInItsSlot() {
        List<Entry> log = new ArrayList<>();
        long round = (long) ResultBlock.SLOTS * ResultBlock.SEQUENCES;
        for (long first = 1; first < 40 * round; first += round + 2 * ResultBlock.SEQUENCES) {
            log.add(new Entry(id(first, 1), CREATE));
            log.add(new Entry(id(first + round, 1), CREATE)); // uses the same slot
            apply(engine, log, log.size());
            Map<String, String> before = SessionDump.of(machine(engine));
            assertThat(before).containsKey(SESSION + " " + (first + round));
            flushAndReopen();
            assertThat(SessionDump.of(machine(engine))).isEqualTo(before);
        }
    }

    @Test
    void replicasAgreeRegardlessOfBatchingAndCrashes() throws IOException {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        List<Entry> log = randomLog(random, 3_000);
        List<DedupResult> outcomes = new ArrayList<>();
        try (StorageEngine other =
                StorageEngine.open(Files.createDirectory(otherDir.resolve("other")), SMALL)) {
            for (int end = 1; end <= log.size(); end++) {
                outcomes.addAll(apply(other, log, end));
            }
            int crashes = 0;
            for (int from = 0; from < log.size(); from = (int) engine.appliedIndex(REGION)) {
                int end = Math.min(log.size(), from + 1 + random.nextInt(60));
                assertThat(apply(engine, log, end))
                        .as("seed %d", seed)
                        .isEqualTo(outcomes.subList(from, end));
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
    void deletesBlocksOfExpiredSession() {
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
                    .execute(
                            new RaftCommand.ExpireSessions(
                                    Long.MAX_VALUE)); // includes the results recorded in this batch
            batch.commit();
        }
        engine.replicas().flush();
        assertThat(storedBlocks()).isZero();
        assertThat(SessionDump.of(machine(engine))).containsOnlyKeys("clock");
    }

    @Test
    void rejectsCorruptBlock() {
        ResultBlock block = new ResultBlock(0);
        block.put(1, ResultCodec.fenced());
        byte[] good = block.encode();
        byte[] badOffset = good.clone();
        badOffset[Long.BYTES] = ResultBlock.SEQUENCES;
        byte[] empty = good.clone();
        empty[good.length - 2] = 0; // the length
        assertCorrupt(1, good); // the wrong slot
        assertCorrupt(0, badOffset);
        assertCorrupt(0, empty);
        assertCorrupt(0, Arrays.copyOf(good, good.length - 1));
    }

    private static void assertCorrupt(int slot, byte[] block) {
        assertThatThrownBy(
                        () -> ResultBlock.decode(slot, ByteBuffer.wrap(block), (outcome, at) -> {}))
                .isInstanceOf(DataCorruptionException.class);
    }

    @Test
    void failsToLoadTruncatedOrOrphanedBlock() {
        apply(engine, List.of(swapping(1, 1)), 1);
        for (SessionId session : List.of(SESSION, new SessionId(1, 1, ClientRequestId.NO_OWNER))) {
            Bytes key =
                    Bytes.wrap(new SessionKeys(REGION, SessionKeys.FIRST_AREA).block(session, 0));
            List<RawEntry> before = stored();
            overwrite(key, new byte[Long.BYTES + 3]);
            if (session.equals(SESSION)) {
                assertThatThrownBy(() -> SessionDump.of(machine(engine)))
                        .isInstanceOf(DataCorruptionException.class);
            }
            assertThatThrownBy(() -> checksum(engine))
                    .cause()
                    .isInstanceOf(DataCorruptionException.class)
                    .hasMessageContaining("record is truncated or corrupt");
            before.forEach(entry -> overwrite(entry.key(), entry.value().unsafeArray()));
        }
    }

    /**
     * Generates sessions with reordered and duplicate sequence numbers and occasional large gaps.
     */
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
                            new ClientRequestId(
                                    session,
                                    1_000,
                                    sequence,
                                    lowest[session],
                                    ClientRequestId.NO_OWNER),
                            new Command.CompareAndSwap(
                                    Bytes.utf8("k"),
                                    random.nextInt(1 + i),
                                    Bytes.EMPTY,
                                    ExpiryChange.KEEP)));
        }
        return log;
    }
}
