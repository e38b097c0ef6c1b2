package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasHeader;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.cas.KeyExpiry;
import io.flaredb.storage.engine.RangeScan;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.testfaults.DirectoryCopy;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Applies random logs with TTLs, leases and expiry commands, and compares the results, events,
 * records and index with a model. A second replica groups the entries differently, crashes and
 * receives snapshots, and must reach the same checksum.
 *
 * <p>The seed is printed; {@code -Dflaredb.seed=...} replays it.
 */
final class ExpiryModelTest extends StateMachineFixture {
    private static final int ROUNDS = 400;
    private static final List<Bytes> KEYS =
            Stream.of("a", "b", "c", "d", "e").map(Bytes::utf8).toList();
    private static final KeyRange RANGE = new KeyRange(KEYS.getFirst(), Bytes.EMPTY);

    /** Leases of another region, which the state machine does not check. */
    private static final List<Bytes> LEASES =
            List.of(Bytes.utf8("1".repeat(16)), Bytes.utf8("2".repeat(16)));

    private final long seed = TestSeed.get();
    private final Random random = new Random(seed);
    private final List<KvStateMachine.CommittedEntry> log = new ArrayList<>();

    // The model. ModelStore provides the versions and values.
    private final ModelStore model = new ModelStore();
    private final Map<Bytes, KeyExpiry> expiries = new TreeMap<>();
    private final List<KvChange> expectedEvents = new ArrayList<>();
    private long regionTime;

    // The state that the observers have reported.
    private final Map<Bytes, KeyExpiry> observedExpiries = new TreeMap<>();
    private final List<KvChange> observedEvents = new ArrayList<>();

    @Test
    void matchesTheModelOnEveryReplica(@TempDir Path followerDirs) {
        KvStateMachine leader =
                new KvStateMachine(
                        engine.replicas(),
                        REGION,
                        new RegionBounds(1, RANGE),
                        (_, changes) ->
                                changes.stream()
                                        .filter(KvChange.Expire.class::isInstance)
                                        .forEach(observedEvents::add),
                        new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
        leader.addExpiryObserver(new IndexMirror());
        log.add(new KvStateMachine.CommittedEntry(1, new RaftCommand.MarkWatched()));
        leader.apply(log, new RecordingAdmin());
        try (Follower follower = new Follower(followerDirs)) {
            for (int round = 1; round <= ROUNDS; round++) {
                int first = log.size();
                List<ApplyResult> expected = new ArrayList<>();
                for (int i = random.nextInt(6); i >= 0; i--) {
                    expected.add(appendRandomEntry());
                }

                assertThat(leader.apply(log.subList(first, log.size()), new RecordingAdmin()))
                        .isEqualTo(expected);
                assertMatchesModel();

                if (round % 80 == 0) {
                    follower.installSnapshot();
                } else if (round % 80 == 10) {
                    follower.crash();
                }
                follower.catchUp();
                if (round % 10 == 0) {
                    assertThat(checksum(follower.store)).isEqualTo(checksum(engine));
                }
            }
        }
        assertThat(expectedEvents).hasSizeGreaterThan(20);
    }

    private void assertMatchesModel() {
        List<CasEntry> entries = new ArrayList<>();
        model.versioned.forEach((key, value) ->
                entries.add(new CasEntry(key, value.version(), value.value(), expiries.get(key))));
        assertThat(engine.scanVersioned(new RangeScan(KeyRange.ALL, 100, 1 << 20)).entries())
                .isEqualTo(entries);
        assertThat(
                        engine.scanVersioned(new RangeScan(KeyRange.ALL, 100, 1 << 20, false, true))
                                .entries())
                .isEqualTo(
                        entries.stream()
                                .map(each ->
                                        new CasEntry(
                                                each.key(),
                                                each.version(),
                                                Bytes.EMPTY,
                                                each.expiry()))
                                .toList());
        for (Bytes key : KEYS) {
            assertThat(engine.getHeader(key))
                    .isEqualTo(new CasHeader(model.version(key), expiries.get(key)));
        }
        assertThat(engine.scanExpiries(KeyRange.ALL, 100, 1 << 20).entries())
                .isEqualTo(
                        expiries.entrySet().stream()
                                .map(each -> new ExpiryEntry(each.getKey(), each.getValue()))
                                .toList());
        assertThat(engine.applyState(REGION).regionTimeMillis()).isEqualTo(regionTime);
        assertThat(observedExpiries).isEqualTo(expiries);
        assertThat(observedEvents).isEqualTo(expectedEvents);
    }

    /** Appends an entry to the log, applies it to the model and returns its result. */
    private ApplyResult appendRandomEntry() {
        RaftCommand command =
                switch (random.nextInt(12)) {
                    case 0 -> new RaftCommand.Tick();
                    case 1, 2 -> new RaftCommand.Expire(someKeys());
                    case 3 ->
                            new RaftCommand.ExpireAttached(
                                    someKeys().stream()
                                            .map(key ->
                                                    new RaftCommand.ExpireAttached.Attachment(
                                                            key, anyOf(LEASES)))
                                            .toList());
                    case 4 ->
                            new RaftCommand.RenewVersions(
                                    someKeys().stream()
                                            .limit(RaftCommand.RenewVersions.MAX_KEYS)
                                            .toList());
                    default -> new RaftCommand.Write(randomCommand());
                };
        RaftCommand logged = command;
        if (command.needsStamp()) {
            // A stamp can be lower than that of an earlier entry.
            long stamp = Math.max(1, regionTime + random.nextInt(-1, 4));
            regionTime = Math.max(regionTime, stamp);
            logged = new RaftCommand.Stamped(stamp, command);
        }
        log.add(
                new KvStateMachine.CommittedEntry(
                        log.size() + 1, RaftCommandCodec.decode(RaftCommandCodec.encode(logged))));
        return applyToModel(command);
    }

    private ApplyResult applyToModel(RaftCommand entry) {
        switch (entry) {
            case RaftCommand.Write(Command command) -> {
                return new ApplyResult.Completed(new DedupResult.Applied(applyToModel(command)));
            }
            case RaftCommand.Expire(var keys) -> {
                for (Bytes key : keys) {
                    if (expiries.get(key) instanceof KeyExpiry.Deadline(long at)
                            && at < regionTime) {
                        expire(key);
                    }
                }
            }
            case RaftCommand.ExpireAttached(var attachments) -> {
                for (var each : attachments) {
                    if (new KeyExpiry.Attached(each.leaseId()).equals(expiries.get(each.key()))) {
                        expire(each.key());
                    }
                }
            }
            case RaftCommand.RenewVersions(var keys) -> {
                for (Bytes key : keys) {
                    CasValue current = model.versioned.get(key);
                    if (current != null) {
                        model.apply(new Command.CasPut(key, current.value(), ExpiryChange.KEEP));
                    }
                }
            }
            default -> assertThat(entry).isInstanceOf(RaftCommand.Tick.class);
        }
        return new ApplyResult.Done();
    }

    private CommandResult applyToModel(Command command) {
        CommandResult result = model.apply(command);
        if (command instanceof Command.CasWrite write
                && (result instanceof CommandResult.Swapped
                        || result instanceof CommandResult.Incremented)) {
            change(write.key(), write.expiry());
        } else if (command instanceof Command.CasBatch(var steps)
                && result instanceof CommandResult.BatchSwapped) {
            for (CasStep step : steps) {
                if (step instanceof CasStep.Write write) {
                    change(write.key(), write.expiry());
                }
            }
        }
        expiries.keySet().retainAll(model.versioned.keySet());
        return result;
    }

    private void change(Bytes key, ExpiryChange change) {
        switch (change) {
            case ExpiryChange.Keep() -> {}
            case ExpiryChange.Clear() -> expiries.remove(key);
            case ExpiryChange.After(long ttl, boolean _) ->
                    expiries.put(key, new KeyExpiry.Deadline(regionTime + ttl));
            case ExpiryChange.Attach(Bytes lease) ->
                    expiries.put(key, new KeyExpiry.Attached(lease));
        }
    }

    private void expire(Bytes key) {
        expectedEvents.add(new KvChange.Expire(log.size(), key, model.version(key)));
        applyToModel(new Command.CompareAndDelete(key, model.version(key)));
    }

    private Command randomCommand() {
        Bytes key = anyOf(KEYS);
        return switch (random.nextInt(12)) {
            case 0 -> new Command.CompareAndDelete(key, expected(key));
            case 1 -> new Command.CasDeleteRange(new KeyRange(key, anyOf(KEYS)));
            case 2, 3 -> new Command.CasIncrement(key, 1, randomExpiry());
            case 4, 5 -> new Command.CasPut(key, randomValue(), randomExpiry());
            case 6, 7 ->
                    new Command.CompareAndSwap(key, expected(key), randomValue(), randomExpiry());
            case 8 -> new Command.RejectEndedLease(anyOf(LEASES));
            default -> new Command.CasBatch(someKeys().stream().map(this::randomStep).toList());
        };
    }

    private CasStep randomStep(Bytes key) {
        return switch (random.nextInt(6)) {
            case 0 -> new CasStep.Check(key, expected(key));
            case 1 -> new CasStep.Delete(key, expected(key));
            case 2, 3 -> new CasStep.Put(key, randomValue(), randomExpiry());
            default -> new CasStep.Swap(key, expected(key), randomValue(), randomExpiry());
        };
    }

    private ExpiryChange randomExpiry() {
        return switch (random.nextInt(7)) {
            case 0, 1 -> ExpiryChange.KEEP;
            case 2 -> ExpiryChange.CLEAR;
            case 3, 4 -> new ExpiryChange.Attach(anyOf(LEASES));
            default -> new ExpiryChange.After(random.nextInt(1, 6));
        };
    }

    /** The long value does not fit in the row cache. */
    private Bytes randomValue() {
        return Bytes.utf8(anyOf(List.of("", "7", "7", "x".repeat(300))));
    }

    private long expected(Bytes key) {
        return model.version(key) + (random.nextInt(8) == 0 ? 1 : 0);
    }

    private List<Bytes> someKeys() {
        return KEYS.stream().filter(_ -> random.nextBoolean()).toList();
    }

    private <T> T anyOf(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    /** Maintains a copy of the index from the reported updates alone. */
    private final class IndexMirror implements ExpiryObserver {
        @Override
        public void onExpiryUpdates(List<ExpiryUpdate> updates) {
            for (ExpiryUpdate update : updates) {
                switch (update) {
                    case ExpiryUpdate.KeyChanged(Bytes key, KeyExpiry before, KeyExpiry after) ->
                            assertThat(
                                            after == null
                                                    ? observedExpiries.remove(key)
                                                    : observedExpiries.put(key, after))
                                    .isEqualTo(before)
                                    .isNotEqualTo(after);
                    case ExpiryUpdate.RangeDeleted(KeyRange range) ->
                            observedExpiries.keySet().removeIf(range::contains);
                }
            }
        }
    }

    /** A replica that applies one entry per batch. */
    private final class Follower implements AutoCloseable {
        private Path directory;
        private StorageEngine store;

        Follower(Path parent) {
            directory = parent.resolve("0");
            store = StorageEngine.open(directory, SMALL);
        }

        void catchUp() {
            KvStateMachine machine =
                    new KvStateMachine(
                            store.replicas(),
                            REGION,
                            new RegionBounds(1, RANGE),
                            null,
                            new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
            for (var entry : log.subList((int) store.appliedIndex(REGION), log.size())) {
                machine.apply(List.of(entry), new RecordingAdmin());
                if (random.nextInt(300) == 0) {
                    store.replicas().flush();
                }
            }
        }

        void crash() {
            Path image = directory.resolveSibling("crash-" + log.size());
            DirectoryCopy.make(directory, image);
            store.close();
            directory = image;
            store = StorageEngine.open(directory, SMALL);
        }

        void installSnapshot() {
            SnapshotFiles files =
                    engine.exporter()
                            .export(REGION, KeyRange.ALL, engine.staging("out"), () -> false);
            store.installer().install(REGION, KeyRange.ALL, files, 0, new byte[] {1}, () -> {});
        }

        @Override
        public void close() {
            store.close();
        }
    }
}
