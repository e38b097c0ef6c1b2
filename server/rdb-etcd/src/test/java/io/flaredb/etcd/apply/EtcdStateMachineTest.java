package io.flaredb.etcd.apply;

import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.entries;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.collect.HashMultimap;
import com.google.common.collect.Lists;
import com.google.common.collect.SetMultimap;
import com.google.common.hash.Hashing;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.backup.BackupRecords;
import io.flaredb.etcd.backup.EtcdBackupCheck;
import io.flaredb.etcd.migration.SnapshotFileSource;
import io.flaredb.etcd.mvcc.ByteLimit;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeyCounts;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.KeyVersion;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.Payloads;
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.mvcc.RangeQuery;
import io.flaredb.etcd.mvcc.ResponseEntries;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.DueWork;
import io.flaredb.etcd.proto.ImportStep;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.KeyValue;
import io.flaredb.etcd.proto.LeaseCaller;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseRenewal;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RangeRequest.SortOrder;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.Retention;
import io.flaredb.etcd.proto.SnapshotChange;
import io.flaredb.etcd.proto.SnapshotPage;
import io.flaredb.etcd.proto.SnapshotStep;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.TxnResponse;
import io.flaredb.etcd.request.EtcdStoreExtension;
import io.flaredb.etcd.request.LargeWriteQueues;
import io.flaredb.etcd.request.LargeWriteQueues.Scheduling;
import io.flaredb.etcd.snapshot.EtcdSnapshotWriter;
import io.flaredb.etcd.snapshot.SnapshotPages;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.apply.KvStateMachine.CommittedEntry;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RestoreStep;
import io.flaredb.kv.restore.RestoreExecutor;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.proto.backup.BackupManifest;
import io.flaredb.proto.backup.BackupNamespace;
import io.flaredb.proto.kv.BackupEntry;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.extension.ExtensionCall;
import io.flaredb.server.extension.ExtensionOperation;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionVariable;
import io.flaredb.testlog.TestSeed;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EtcdStateMachineTest {
    private static final RegionId REGION = new RegionId(1);
    private static final KeySpaceLayout LAYOUT =
            new KeySpaceLayout(Namespace.of(KeySpaceLayout.TYPE, "test"));

    /** Allows three deleted keys, 300 KB of reads, and two changes per sweep step. */
    private static final ApplyLimits TINY =
            new ApplyLimits(
                    3 * TxnRunner.costOfDeleting(ByteString.copyFromUtf8("a")),
                    300_000,
                    3_000,
                    0,
                    2_500,
                    2,
                    1_000,
                    2);

    private StorageEngine engine;
    private ApplyLimits limits = TINY;
    private long index;
    private long timeMillis = 1;

    /** Whether the test stores records that no request can store. Its backups are then invalid. */
    private boolean hasInvalidRecords;

    /** Whether the commands are encoded as in a log of store format 16. */
    private boolean isFormat16;

    @BeforeEach
    void open(@TempDir Path directory) {
        engine = StorageEngine.open(directory, new StorageOptions(8 << 20, 1 << 20, 1 << 20));
    }

    @AfterEach
    void close() {
        try {
            verifiedBackup();
        } finally {
            engine.close();
        }
    }

    @Test
    void readsEveryPastRevisionOfABusyKey() {
        for (int i = 2; i <= 400; i++) {
            apply(
                    i % 50 == 0
                            ? request().setDeleteRange(delete("k", ""))
                            : request().setPut(put("k", "v" + i)));
        }

        for (int revision = 2; revision <= 400; revision++) {
            assertThat(read(revision))
                    .isEqualTo(revision % 50 == 0 ? List.of() : List.of("k=v" + revision));
        }
    }

    @Test
    void sweepKeepsEveryRetainedRevisionAndFinallyOnlyTheLiveKeys() {
        long seed = TestSeed.get();
        Random random = new Random(seed);
        Map<Long, List<String>> states = new HashMap<>();
        for (int i = 0; i < 200; i++) {
            String key = Character.toString('a' + random.nextInt(3));
            KeySpaceState state = state();
            apply(
                    switch (random.nextInt(8)) {
                        case 0 -> request().setDeleteRange(delete(key, "z"));
                        case 1 ->
                                request()
                                        .setTxn(
                                                TxnRequest
                                                        .newBuilder() // changes a key twice in one
                                                        // revision
                                                        .addSuccess(
                                                                RequestOp.newBuilder()
                                                                        .setRequestDeleteRange(
                                                                                delete(key, "\0")))
                                                        .addSuccess(
                                                                RequestOp.newBuilder()
                                                                        .setRequestPut(
                                                                                put(
                                                                                        key,
                                                                                        "t" + i))));
                        case 2 -> compact(state.getRevision() - random.nextInt(3));
                        case 3, 4 -> sweep();
                        default ->
                                request()
                                        .setPut(
                                                put(
                                                        key,
                                                        "v".repeat(5_000 * random.nextInt(2)) + i));
                    });
            states.putIfAbsent(state().getRevision(), read(state().getRevision()));
            for (long revision = Math.max(2, state().getSweepRevision());
                    revision <= state().getRevision();
                    revision++) {
                assertThat(read(revision))
                        .as("revision %d", revision)
                        .isEqualTo(states.get(revision));
            }
        }
        putKeys(0, "a", "b", "c", "z");
        apply(compact(state().getRevision()));
        while (state().getSweepDeadlineMs() != 0) {
            apply(sweep());
        }

        List<Bytes> stored = new ArrayList<>();
        engine.extensions().scan(KeyRange.ALL, (key, _) -> stored.add(key));
        assertThat(stored)
                .hasSize(1 + 2 * read(state().getRevision()).size()); // a head and a change each
    }

    @Test
    void replayReturnsTheResponseThatWasTooLargeToApply() {
        List.of("a", "b", "c").forEach(key -> apply(request().setPut(put(key, "old"))));
        var txn =
                request()
                        .setTxn(
                                TxnRequest.newBuilder()
                                        .addSuccess(
                                                RequestOp.newBuilder()
                                                        .setRequestDeleteRange(delete("a", "")))
                                        .addSuccess(
                                                RequestOp.newBuilder()
                                                        .setRequestRange(range("a", "z")))
                                        .addSuccess(
                                                RequestOp.newBuilder()
                                                        .setRequestPut(
                                                                put("b", "new").setPrevKv(true))));
        KeySpaceResponse applied = apply(txn);
        long revision = applied.getReplayRevision();
        putKeys(0, "a", "b");

        TxnResponse replayed =
                Objects.requireNonNull(
                                TxnRunner.reading(
                                                reader(),
                                                new KeyCounts().on(reader(), state()),
                                                revision)
                                        .run(
                                                txn.build(),
                                                TxnPlan.of(txn.build(), reader(), revision)))
                        .getTxn();

        assertThat(applied.hasTxn()).isFalse();
        assertThat(revision).isEqualTo(4);
        assertThat(replayed.getResponses(0).getResponseDeleteRange().getDeleted()).isEqualTo(1);
        assertThat(entries(replayed.getResponses(1).getResponseRange().getKvsList()))
                .containsExactly("b=old", "c=old");
        assertThat(replayed.getResponses(2).getResponsePut().getPrevKv().getModRevision())
                .isEqualTo(3);
    }

    @Test
    void largeWriteTakesSeveralEntriesAndOneRevision() {
        putKeys(0, "a", "b", "c", "d");
        var txn = TxnRequest.newBuilder();
        txn.addSuccessBuilder().setRequestPut(put("z", "new"));
        txn.addSuccessBuilder().setRequestDeleteRange(delete("b", "d"));
        txn.addSuccessBuilder().setRequestDeleteRange(delete("a", "e"));

        applyEntry(request().setTxn(txn).setIsExpensive(true));
        apply(sweep());

        assertThatThrownBy(() -> read(6)).isInstanceOf(BlockedException.class);
        assertThat(read(5)).containsExactly("a=", "b=", "c=", "d=");
        finishWrite();
        assertThat(read(state().getRevision())).containsExactly("z=new");
        List<String> changes = new ArrayList<>();
        reader().scanChanges(
                        ChangePosition.after(5),
                        ChangePosition.after(6),
                        each -> changes.add(each.getKey().toStringUtf8() + each.getOrdinal()));
        assertThat(changes).containsExactly("z0", "b1", "c2", "a3", "d4");
    }

    @Test
    void pendingWriteDelaysChangesOfItsKeysAndExpiryButNoRenewal() {
        apply(grant(7));
        putKeys(7, "a", "b", "c", "d", "z");
        applyEntry(request().setDeleteRange(delete("a", "e")).setIsExpensive(true));

        assertThatThrownBy(() -> putKeys(0, "d")).isInstanceOf(BlockedException.class);
        assertThat(apply(renew(7)).getRenewedLeases().getTtlsList()).containsExactly(10L);
        timeMillis += 11_000;
        while (reader().lease(7) != null) {
            apply(expire(7));
        }
        assertThat(read(7)).containsExactly("z=");
        assertThat(read(8)).isEmpty();
        putKeys(0, "x");
    }

    @Test
    void pendingWriteLetsOtherKeysChangeInLaterRevisions() {
        putKeys(0, "a", "b", "c", "d");
        startWrite(delete("a", "e"));

        putKeys(0, "x");

        assertThat(MvccReader.hasPendingWrite(state())).isTrue();
        finishWrite();
        assertThat(read(6)).isEmpty();
        assertThat(read(7)).containsExactly("x=");
    }

    @Test
    void leaderProposesNoPutOfAKeyThatAPendingWriteLocks() {
        putKeys(0, "a", "b", "c", "d");

        startWrite(delete("a", "e"));
        assertThat(schedulingOfPut("d")).isEqualTo(Scheduling.BLOCKED);
        assertThat(schedulingOfPut("x")).isEqualTo(Scheduling.IMMEDIATE);

        finishWrite();
        assertThat(schedulingOfPut("d")).isEqualTo(Scheduling.IMMEDIATE);
    }

    @Test
    void leaderProposesNoPutOfAKeyWhoseLeaseIsBeingDeleted() {
        apply(grant(7));
        putKeys(7, "a", "b", "c", "d");
        putKeys(0, "x");

        applyEntry(request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(7)));

        assertThat(schedulingOfPut("d")).isEqualTo(Scheduling.BLOCKED);
        assertThat(schedulingOfPut("x")).isEqualTo(Scheduling.IMMEDIATE);
    }

    private Scheduling schedulingOfPut(String key) {
        ByteString payload = request().setPut(put(key, "")).build().toByteString();
        var call =
                new ExtensionCall(LAYOUT.namespace(), payload, "", true, false, _ -> true, _ -> {});
        var update = (ExtensionOperation.Update) new EtcdStoreExtension().prepare(engine, call);
        return ((LargeWriteQueues.Stage) update.firstStage()).scheduling();
    }

    /** Several short runs, because every step verifies a backup of the whole history. */
    @RepeatedTest(10)
    void requestsBetweenTheStepsOfWritesSeeWholeRevisions(RepetitionInfo run) {
        Random random = randomOf(run);
        // The keys and their leases, by revision.
        List<TreeMap<String, Long>> expected =
                new ArrayList<>(Collections.nCopies(2, new TreeMap<>()));

        for (int i = 0; i < 500; i++) {
            timeMillis += 100;
            try {
                TreeMap<String, Long> next = new TreeMap<>(expected.getLast());
                if (changeRandomly(random, next)) {
                    expected.add(next);
                }
                long revision = Math.max(1, state().getRevision() - random.nextInt(4));
                assertRange(expected.get((int) revision), revision, randomKey(random));
            } catch (BlockedException _) {
                // The request had no effect.
            }
        }

        finishWrite();
        assertThat(state().getRevision()).isEqualTo(expected.size() - 1);
        for (int revision = 1; revision < expected.size(); revision += 20) {
            assertRange(expected.get(revision), revision, "z");
        }
    }

    private static Random randomOf(RepetitionInfo run) {
        return new Random(TestSeed.get() + run.getCurrentRepetition());
    }

    private static String randomKey(Random random) {
        return Character.toString('a' + random.nextInt(16));
    }

    /** Applies one log entry, and returns whether it must take a revision. */
    private boolean changeRandomly(Random random, SortedMap<String, Long> keys) {
        String key = randomKey(random);
        return switch (random.nextInt(20)) {
            case 0 -> {
                String end = Character.toString(key.charAt(0) + 6);
                startWrite(delete(key, end));
                yield keys.subMap(key, end).keySet().removeIf(_ -> true);
            }
            case 1 -> {
                applyEntry(request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(7)));
                yield keys.values().removeIf(lease -> lease == 7);
            }
            case 2 -> {
                applyEntry(request().setDeleteRange(delete(key, "")));
                yield keys.remove(key) != null;
            }
            case 3, 4, 5, 6, 7, 8, 9 -> {
                applyEntry(sweep());
                applyEntry(grant(7));
                yield false;
            }
            default -> {
                long lease = random.nextInt(4) == 0 || reader().liveLease(7) == null ? 0 : 7;
                applyEntry(request().setPut(put(key, "").setLease(lease)));
                keys.put(key, lease);
                yield true;
            }
        };
    }

    private void assertRange(SortedMap<String, Long> keys, long revision, String end) {
        var entries =
                ResponseEntries.ofRead(clientReader(), new KeyCounts().on(clientReader(), state()));
        ChangePosition position = ChangePosition.after(revision);
        assertThat(entries.read(range("a", end).build(), position, 0).getKvsList())
                .map(each -> Map.entry(each.getKey().toStringUtf8(), each.getLease()))
                .containsExactlyElementsOf(keys.headMap(end).entrySet());
        assertThat(entries.read(range("a", end).setCountOnly(true).build(), position, 0).getCount())
                .isEqualTo(keys.headMap(end).size());
    }

    @Test
    void cachedCountOmitsTheKeysOfALeaseThatAreStillBeingDeleted() {
        apply(grant(7));
        putKeys(7, IntStream.range(100, 300).mapToObj(i -> "k" + i).toArray(String[]::new));
        KeyCounts counts = new KeyCounts();
        assertThat(
                        counts.on(clientReader(), state())
                                .count(KeyRange.ALL, ChangePosition.after(201)))
                .isEqualTo(200);

        applyEntry(request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(7)));

        assertThat(
                        counts.on(clientReader(), state())
                                .count(KeyRange.ALL, ChangePosition.after(202)))
                .isZero();
    }

    /** Without a quorum, a replica stays at any of these steps. */
    @RepeatedTest(10)
    void snapshotsAndCompletingReadsShowTheResultOfAWriteAtEveryStep(
            RepetitionInfo run, @TempDir Path directory) throws IOException {
        Random random = randomOf(run);
        for (int round = 0; round < 10; round++) {
            apply(grant(7));
            for (int i = random.nextInt(12); i > 0; i--) {
                apply(request().setPut(randomPut(random, randomKey(random))));
            }
            apply(compact(state().getRevision() - 1));
            apply(sweep()); // only its first step
            startRandomWrite(random);
            SetMultimap<Long, List<KeyValue>> seen = HashMultimap.create();
            while (MvccReader.hasPendingWrite(state())) {
                seen.put(state().getRevision(), readCompleted());
                try (var saved = save(directory.resolve("snapshot"))) {
                    long revision = saved.revision();
                    assertThat(revision).isGreaterThanOrEqualTo(state().getRevision());
                    assertThat(saved.leases()).hasSize(reader().liveLease(7) == null ? 0 : 1);
                    seen.put(revision, Lists.newArrayList(saved.keys()));
                }
                try {
                    applyEntry(
                            random.nextBoolean()
                                    ? sweep()
                                    : request().setPut(put(randomKey(random), "later")));
                } catch (BlockedException _) {
                    // The write has locked the key.
                }
            }
            finishWrite();

            seen.forEach((revision, keys) ->
                    assertThat(keys)
                            .isEqualTo(readAll(clientReader(), revision, SortOrder.ASCEND)));
        }
    }

    @Test
    void aBackupAtEveryStepOfAWriteRestoresItsResult() {
        Random random = new Random(TestSeed.get());
        for (int round = 0; round < 30; round++) {
            apply(grant(7));
            for (int i = random.nextInt(12); i > 0; i--) {
                apply(request().setPut(randomPut(random, randomKey(random))));
            }
            startRandomWrite(random);
            List<String> expected = completedEntries();
            do {
                restoreInPlace();
                assertThat(completedEntries()).isEqualTo(expected);
                apply(sweep());
            } while (MvccReader.hasPendingWrite(state()));
            finishWrite();

            assertThat(read(state().getRevision())).isEqualTo(expected);
        }
    }

    /** An undecided write has a revision that the key space has not reached. */
    private List<String> completedEntries() {
        long revision = Math.max(state().getRevision(), state().getWriteRevision());
        return engine.extensions()
                .atSnapshot(snapshot ->
                        entries(
                                readAll(
                                        new MvccReader(
                                                        snapshot,
                                                        LAYOUT,
                                                        PendingRevision.of(state()))
                                                .completing(),
                                        revision,
                                        SortOrder.ASCEND)));
    }

    private static PutRequest.Builder randomPut(Random random, String key) {
        String value = "v".repeat(random.nextBoolean() ? 5_000 : 0) + random.nextInt();
        return put(key, value).setLease(random.nextInt(3) == 0 ? 0 : 7);
    }

    private void startRandomWrite(Random random) {
        if (random.nextInt(4) == 0) {
            timeMillis += 11_000;
            applyEntry(
                    random.nextBoolean()
                            ? expire(7)
                            : request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(7)));
            return;
        }
        var txn = TxnRequest.newBuilder();
        Set<String> putKeys = new HashSet<>();
        for (int i = random.nextInt(8); i >= 0; i--) {
            String key = randomKey(random);
            boolean exists =
                    read(state().getRevision()).stream().anyMatch(each -> each.startsWith(key));
            RequestOp.Builder operation = txn.addSuccessBuilder();
            if (random.nextInt(3) == 0 || !putKeys.add(key)) {
                operation.setRequestDeleteRange(
                        delete(key, random.nextInt(4) == 0 ? "\0" : randomKey(random)));
            } else if (exists && random.nextBoolean()) {
                operation.setRequestPut(
                        put(key, "").setIgnoreValue(true).setIgnoreLease(random.nextBoolean()));
            } else {
                operation.setRequestPut(randomPut(random, key));
            }
        }
        applyEntry(request().setTxn(txn).setIsExpensive(true));
    }

    /** Returns all keys, and checks that the other kinds of read agree. */
    private List<KeyValue> readCompleted() {
        long revision = state().getRevision();
        ChangePosition end = ChangePosition.after(revision);
        return engine.extensions()
                .atSnapshot(snapshot -> {
                    var reader =
                            new MvccReader(snapshot, LAYOUT, PendingRevision.of(state()))
                                    .completing();
                    List<KeyValue> keys = readAll(reader, revision, SortOrder.ASCEND);
                    assertThat(readAll(reader, revision, SortOrder.DESCEND))
                            .isEqualTo(keys.reversed());
                    assertThat(new KeyCounts().on(reader, state()).count(KeyRange.ALL, end))
                            .isEqualTo(keys.size());
                    assertThat(keys)
                            .allMatch(each ->
                                    each.equals(
                                            reader.keyValue(
                                                    Objects.requireNonNull(
                                                            reader.get(each.getKey(), end)))));
                    return keys;
                });
    }

    private static List<KeyValue> readAll(MvccReader reader, long revision, SortOrder order) {
        var all = range("\0", "\0").setSortOrder(order).build();
        return new RangeQuery(reader, all, ChangePosition.after(revision), Long.MAX_VALUE)
                .page(ByteString.EMPTY, Long.MAX_VALUE);
    }

    @Test
    void snapshotCompletesADeletionThatHasFoundNoKeyYet(@TempDir Path directory)
            throws IOException {
        putKeys(0, "a", "b", "c", "d", "e", "z");
        apply(request().setDeleteRange(delete("a", "e")));
        startWrite(delete("a", "f"));
        assertThat(PendingRevision.isUndecided(state())).isTrue();

        try (var saved = save(directory.resolve("snapshot"))) {
            assertThat(saved.revision()).isEqualTo(9);
            assertThat(entries(Lists.newArrayList(saved.keys()))).containsExactly("z=");
        }
    }

    /** A watcher that has waited for the write resumes at its revision. */
    @Test
    void snapshotHasEveryDeletionOfAPendingLastRevision() {
        limits = ApplyLimits.DEFAULT;
        int count = 1_000; // several steps and several pages
        String prefix = "k".repeat(4_000);
        putKeys(0, IntStream.range(0, count).mapToObj(i -> prefix + i).toArray(String[]::new));
        startWrite(delete("k", "l"));
        assertThat(MvccReader.hasPendingWrite(state())).isTrue();

        var changes =
                snapshotPages().stream().flatMap(page -> page.getChangesList().stream()).toList();

        assertThat(changes)
                .map(SnapshotChange::getOrdinal)
                .isEqualTo(IntStream.range(0, count).boxed().toList());
        assertThat(changes).allMatch(each -> each.getKv().getVersion() == 0);
    }

    private List<SnapshotPage> snapshotPages() {
        var source = new SnapshotPages(engine.extensions(), LAYOUT, state(), _ -> {});
        List<SnapshotPage> pages = new ArrayList<>();
        pages.add(source.read(SnapshotStep.newBuilder().setChangesFrom(0).build()).build());
        while (pages.getLast().hasNext()) {
            pages.add(source.read(pages.getLast().getNext()).build());
        }
        return pages;
    }

    private SnapshotFileSource save(Path path) throws IOException {
        try (FileChannel file =
                FileChannel.open(Files.write(path, new byte[0]), StandardOpenOption.WRITE)) {
            var writer = new EtcdSnapshotWriter(file);
            for (SnapshotPage page : snapshotPages()) {
                writer.append(page);
            }
            writer.finish(state().getRevision());
        }
        byte[] hash = Hashing.sha256().hashBytes(Files.readAllBytes(path)).asBytes();
        return new SnapshotFileSource(Files.write(path, hash, StandardOpenOption.APPEND));
    }

    @Test
    void pendingDeletionOfDeletedKeysTakesNoRevision() {
        putKeys(0, "a", "b", "c", "d");
        apply(request().setDeleteRange(delete("a", "e")));

        startWrite(delete("a", "e"));
        assertThatThrownBy(() -> putKeys(0, "x")).isInstanceOf(BlockedException.class);
        finishWrite();

        assertThat(state().getRevision()).isEqualTo(6);
    }

    @Test
    void sweepOfAPendingRevisionWaitsFromItsEnd() {
        putKeys(0, "a", "b", "c", "d");
        startWrite(delete("a", "e"));
        apply(compact(6));
        timeMillis += 60_000;

        finishWrite();

        assertThat(state().getSweepDeadlineMs()).isGreaterThan(timeMillis);
    }

    @Test
    void restoreDuringAPendingWriteNeverShowsAPartOfIt() {
        putKeys(0, "a", "b", "c", "d");
        applyEntry(request().setDeleteRange(delete("a", "e")).setIsExpensive(true));

        long restored = revisionAfterRestoreAt("2027-01-01T00:00:00Z");
        assertThatThrownBy(() -> read(restored)).isInstanceOf(BlockedException.class);
        finishWrite();
        assertThat(state().getRevision()).isGreaterThan(1L << 31);
        assertThat(read(state().getRevision())).isEmpty();
    }

    @Test
    void readPostponesASweepForALimitedTime() {
        putKeys(0, "a", "a", "a");
        apply(compact(4));

        while (state().getSweepRevision() == 0) {
            timeMillis = state().getSweepDeadlineMs();
            apply(request().setDueWork(DueWork.newBuilder().setSweep(true).setHeldRevision(3)));
        }

        assertThat(timeMillis).isBetween(600_000L, 610_000L);
    }

    @Test
    void cachedCountFollowsTheChangesWithoutScanningItsRange() {
        limits = ApplyLimits.DEFAULT;
        putKeys(0, IntStream.range(100, 300).mapToObj(i -> "k" + i).toArray(String[]::new));
        KeyCounts counts = new KeyCounts();
        KeyRange keys = KeyRange.startingWith(Bytes.utf8("k"));
        assertThat(counts.on(reader(), state()).count(keys, ChangePosition.after(201)))
                .isEqualTo(200);
        putKeys(0, "k100", "k999", "other");
        apply(request().setDeleteRange(delete("k100", "k105")));

        var limited = counts.on(reader().metered(ByteLimit.rejecting(10_000, "read", "")), state());
        assertThat(limited.count(keys, ChangePosition.after(205))).isEqualTo(196);
        assertThat(limited.count(keys, ChangePosition.after(200))).isEqualTo(199);

        putKeys(0, "other");
        apply(compact(206));
        apply(sweep());
        assertThat(counts.on(reader(), state()).count(keys, ChangePosition.after(206)))
                .isEqualTo(196);
    }

    @Test
    void entryExecutesOneExpensiveWrite() {
        putKeys(0, "a", "b", "c", "d");

        assertThatThrownBy(() ->
                        applyEntry(
                                request().setDeleteRange(delete("a", "c")).setIsExpensive(true),
                                request().setDeleteRange(delete("c", "e")).setIsExpensive(true)))
                .isInstanceOf(BlockedException.class);
    }

    @Test
    void expensiveWritesLeaveTheAllowanceOfOthersInTheirEntry() {
        putKeys(0, "a", "b", "c", "d");
        var all = request().setDeleteRange(delete("a", "z"));

        var responses = applyEntry(all, request().setDeleteRange(delete("a", "")));

        assertThat(responses.get(0).getIsExpensive()).isTrue();

        assertThat(read(state().getRevision())).containsExactly("b=", "c=", "d=");
    }

    @Test
    void fullEntryOfSmallRangeDeletionsHasNoExpensiveWrite() {
        limits = ApplyLimits.DEFAULT;
        var txn = TxnRequest.newBuilder();
        for (int i = 0; i < 8; i++) {
            txn.addSuccessBuilder().setRequestDeleteRange(delete(i + "/", i + "0"));
        }

        assertThat(
                        applyEntry(
                                Collections.nCopies(512, request().setTxn(txn))
                                        .toArray(KeySpaceRequest.Builder[]::new)))
                .allMatch(KeySpaceResponse::hasTxn);
    }

    @Test
    void valuesThatPutsKeepCountAgainstTheLimit() {
        apply(request().setPut(put("a", "v".repeat(1_000))));

        assertThat(
                        applyEntry(request().setPut(put("a", "").setIgnoreValue(true)))
                                .getFirst()
                                .getIsExpensive())
                .isTrue();
        apply(request().setPut(put("a", "").setIgnoreValue(true)));
        assertThat(read(3)).isEqualTo(read(2));
    }

    @Test
    void lockFindsItsHolderBehindMoreKeysThanAWriteMayRead() {
        hasInvalidRecords = true;
        putKeys(0, "a".repeat(400_000));
        var txn =
                TxnRequest.newBuilder()
                        .addSuccess(RequestOp.newBuilder().setRequestPut(put("b", "")))
                        .addSuccess(
                                RequestOp.newBuilder()
                                        .setRequestRange(range("a", "z").setLimit(1)));

        assertThat(applyEntry(request().setTxn(txn)).getFirst().getReplayRevision()).isEqualTo(2);
    }

    @Test
    void pastVersionHoldsNoValue() {
        apply(request().setPut(put("a", "old")));
        putKeys(0, "a");

        KeyVersion past =
                Objects.requireNonNull(
                        reader().get(ByteString.copyFromUtf8("a"), ChangePosition.after(2)));

        assertThat(past.change().getValue().size()).isZero();
        assertThat(reader().value(past).toStringUtf8()).isEqualTo("old");
    }

    @Test
    void keysOnlyRangeOfThePastReadsNoLargeValue() {
        apply(request().setPut(put("a", "v".repeat(100_000))));
        putKeys(0, "a");
        MvccReader limited = reader().metered(ByteLimit.rejecting(10_000, "read", ""));

        assertThat(
                        new RangeQuery(
                                        limited,
                                        range("a", "").setKeysOnly(true).build(),
                                        ChangePosition.after(2),
                                        1)
                                .page(ByteString.EMPTY, 1))
                .hasSize(1);
    }

    @Test
    void longKeysCountSeveralTimesAgainstTheLimit() {
        putKeys(0, "a".repeat(400));

        assertThat(
                        applyEntry(request().setDeleteRange(delete("a", "b")))
                                .getFirst()
                                .getIsExpensive())
                .isTrue();
    }

    @Test
    void rejectsComparisonsThatReadTooManyBytes() {
        hasInvalidRecords = true;
        putKeys(0, "a".repeat(200_000));
        var all =
                Compare.newBuilder()
                        .setKey(ByteString.copyFromUtf8("a"))
                        .setRangeEnd(ByteString.copyFromUtf8("z"))
                        .setVersion(1);
        var txn =
                TxnRequest.newBuilder()
                        .addCompare(all)
                        .addSuccess(RequestOp.newBuilder().setRequestPut(put("z", "")));

        assertThat(apply(request().setTxn(txn)).getReplayRevision()).isEqualTo(2);
        assertThat(apply(request().setTxn(txn.addCompare(all))).getError().getMessage())
                .contains("would read more than 300000 bytes");
    }

    @Test
    void compactionDuringASweepWaitsForItsOwnDelay() {
        putKeys(0, "a", "a", "a");
        apply(compact(2));
        timeMillis += 3_001;
        apply(compact(4));

        while (state().getSweepDeadlineMs() != 0
                && state().getSweepDeadlineMs() <= timeMillis + 1) {
            apply(sweep());
        }

        assertThat(state().getSweepRevision()).isEqualTo(2);
        assertThat(state().getSweepDeadlineMs()).isEqualTo(timeMillis + 3_000);
    }

    @Test
    void severalEntriesDeleteTheKeysOfALargeLeaseInOneRevision() {
        apply(grant(7));
        putKeys(7, "a", "b", "c", "d", "e", "f", "g");
        timeMillis += 11_000;

        applyEntry(expire(7));
        applyEntry(expire(7));
        assertThat(read(8)).hasSize(7);
        assertThat(read(9)).isEmpty();
        assertThatThrownBy(() -> putKeys(0, "g")).isInstanceOf(BlockedException.class);
        assertThatThrownBy(() -> apply(grant(7))).isInstanceOf(BlockedException.class);
        assertThat(apply(renew(7)).getRenewedLeases().getTtlsList()).containsExactly(0L);

        finishWrite();
        assertThat(state().getRevision()).isEqualTo(9);
        assertThat(read(9)).isEmpty();
        assertThat(reader().lease(7)).isNull();
        assertThat(state().getLeaseCount()).isZero();

        apply(grant(7)); // starts at the first key again
        putKeys(7, "a");
        apply(request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(7)));
        assertThat(read(state().getRevision())).isEmpty();
    }

    @Test
    void endedLeaseIsNotScannedFromItsFirstKeyAgain() {
        hasInvalidRecords = true;
        apply(grant(7));
        putKeys(7, "a", "b", "c", "d", "e");
        applyEntry(request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(7)));
        applyEntry(expire(7));
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            // Stands in for a tombstone. A scan that reached it would report corruption.
            batch.extensions().put(LAYOUT.attachment(7, ByteString.copyFromUtf8("a")), new byte[0]);
            batch.commit();
        }

        finishWrite();

        assertThat(reader().lease(7)).isNull();
    }

    @Test
    void entryEndsALeaseOnlyOnce() {
        var revoke = request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(7));

        assertThatThrownBy(() -> applyEntry(grant(7), revoke, grant(7), revoke))
                .isInstanceOf(BlockedException.class);
    }

    @Test
    void expirySparesALeaseThatWasRenewedMeanwhile() {
        apply(grant(7));
        timeMillis += 9_000;
        apply(renew(7));
        timeMillis += 9_000;

        apply(expire(7));
        assertThat(reader().lease(7)).isNotNull();

        timeMillis += 9_000;
        apply(expire(7));
        assertThat(reader().lease(7)).isNull();
    }

    /** Later entries would have to skip the uncommitted deletions in each of their scans. */
    @Test
    void entryThatDetachesManyKeysEndsItsApplyBatch() {
        limits = ApplyLimits.DEFAULT;
        apply(grant(7));
        putKeys(7, IntStream.range(0, 300).mapToObj(i -> "k" + i).toArray(String[]::new));
        List<Long> committed = new ArrayList<>();
        var machine =
                new KvStateMachine(
                        engine.replicas(),
                        REGION,
                        new RegionBounds(1, KeyRange.ALL),
                        (state, _) -> committed.add(state.appliedIndex()),
                        new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
        var deletion = new RaftCommand.Write(commandOf(request().setDeleteRange(delete("k", "l"))));

        machine.apply(
                List.of(
                        new CommittedEntry(index + 1, new RaftCommand.MarkWatched()),
                        new CommittedEntry(index + 2, deletion),
                        new CommittedEntry(index + 3, deletion),
                        new CommittedEntry(index + 4, deletion)),
                new KvStateMachine.AdminHandler() {
                    @Override
                    public void updateRegion(Bytes descriptor) {}

                    @Override
                    public void computeHash(long checkId, long entryIndex) {}
                });

        assertThat(committed).endsWith(index + 2, index + 4);
    }

    @Test
    void limitsTheNumberOfLeases() {
        apply(grant(1));
        apply(grant(2));
        assertThat(apply(grant(3)).getError().getMessage())
                .contains("2 leases, which is the maximum");

        apply(request().setLeaseRevoke(LeaseRevokeRequest.newBuilder().setID(1)));
        assertThat(apply(grant(3)).hasLeaseGrant()).isTrue();
    }

    @Test
    void oneUserCannotTakeAllLeases() {
        var alice = LeaseCaller.newBuilder().setUser("alice");
        apply(grant(1).setCaller(alice));

        assertThat(apply(grant(2).setCaller(alice)).getError().getMessage())
                .contains("user \"alice\" has 1 leases");
        assertThat(
                        apply(grant(3).setCaller(LeaseCaller.newBuilder().setUser("bob")))
                                .hasLeaseGrant())
                .isTrue();
        timeMillis += 11_000;
        apply(expire(1));
        assertThat(apply(grant(2).setCaller(alice)).hasLeaseGrant()).isTrue();
    }

    @Test
    void raisedVersionBaseSkipsRevisionsAndCompacts() {
        putKeys(0, "a");
        long skipped = revisionAfterRestoreAt("2027-01-01T00:00:00Z");

        assertThat(skipped).isGreaterThan(1L << 31).isEqualTo(state().getCompactRevision());
        assertThat(apply(request().setPut(put("b", ""))).getRevision()).isEqualTo(skipped + 1);
        assertThat(state().getCompactRevision()).isEqualTo(skipped);
        assertThat(read(skipped)).containsExactly("a=");
    }

    @Test
    void revisionAfterARestoreHasAtMostFourteenDigits() {
        putKeys(0, "a");

        assertThat(revisionAfterRestoreAt("2048-01-01T00:00:00Z")).isLessThan((long) 1e14);
    }

    @Test
    void everyRestoreSkipsTheRevisionsThatCouldHaveBeenWrittenSinceTheLast() {
        long first = revisionAfterRestoreAt("2027-01-01T00:00:00Z");
        putKeys(0, "a");

        assertThat(revisionAfterRestoreAt("2027-01-02T00:00:00Z"))
                .isGreaterThan(first + 86_400 * 100_000L);
    }

    @Test
    void restoreSkipsRevisionsEvenIfTheClockIsYearsBehind() {
        assertThat(revisionAfterRestoreAt("2001-01-01T00:00:00Z")).isGreaterThan(1_000_000_000);
    }

    @Test
    void retentionByAgeKeepsEveryRevisionThatWasCurrentWithinIt() {
        var check = request().setAutoCompaction(Retention.newBuilder().setAgeMs(100));
        apply(check);
        assertThat(reader().isUntouched()).as("an import is still possible").isTrue();

        for (timeMillis = 2; timeMillis < 300; timeMillis++) {
            putKeys(0, "k"); // its revision equals the time
            apply(check);
            assertThat(state().getCompactRevision())
                    .isBetween(timeMillis - 110, Math.max(-1, timeMillis - 100));
            assertThat(state().getSamplesCount()).isLessThanOrEqualTo(11);
        }
        long restored = revisionAfterRestoreAt("2027-01-01T00:00:00Z");
        putKeys(0, "k", "k");
        timeMillis += 1_000;
        apply(check);
        assertThat(state().getCompactRevision()).isEqualTo(restored);
        timeMillis += 100;
        apply(check);
        assertThat(state().getCompactRevision()).isEqualTo(restored + 2);
    }

    @Test
    void retentionByRevisionsKeepsThatMany() {
        var check = request().setAutoCompaction(Retention.newBuilder().setRevisions(2));
        putKeys(0, "k", "k", "k", "k");
        apply(check);
        assertThat(state().getCompactRevision()).isEqualTo(3);

        long restored = revisionAfterRestoreAt("2027-01-01T00:00:00Z");
        putKeys(0, "k");
        assertThat(apply(check).hasError()).isFalse();
        assertThat(state().getCompactRevision()).isEqualTo(restored);
    }

    @Test
    void expensiveWriteThatAPauseOfFormat16RejectedStillHasNoEffect() {
        isFormat16 = true;
        putKeys(0, "a", "b", "c", "d", "w", "x", "y", "z");
        apply(request().setDeleteRange(delete("a", "e")));

        assertThatThrownBy(() -> startWrite(delete("w", "\0")))
                .isInstanceOf(BlockedException.class);
        timeMillis += 300;
        apply(request().setDeleteRange(delete("w", "\0")));
        assertThat(read(state().getRevision())).isEmpty();
    }

    @Test
    void pendingWriteOfFormat16StartsAPauseAlsoIfItsFirstStepWasFlushed() {
        putKeys(0, "a", "b", "c", "d", "w", "x", "y", "z");
        startWrite(delete("a", "e"));
        isFormat16 = true;
        finishWrite();

        assertThatThrownBy(() -> startWrite(delete("w", "\0")))
                .isInstanceOf(BlockedException.class);
    }

    @Test
    void laterWriteEndsThePausesOfFormat16() {
        isFormat16 = true;
        putKeys(0, "a", "b", "c", "d", "w", "x", "y", "z");
        apply(request().setDeleteRange(delete("a", "e")));
        isFormat16 = false;

        apply(request().setDeleteRange(delete("w", "\0")));

        assertThat(read(state().getRevision())).isEmpty();
        assertThat(state().getWritePauseEndMs()).isZero();
    }

    @Test
    void importThatFormat16FinishedServesWrites() throws IOException {
        var step = ImportStep.newBuilder().setId(1).setRevision(5);
        apply(request().setImportStep(step.clone().setBegin(true)));
        byte[] booleanFinish = {ImportStep.FINISH_FIELD_NUMBER << 3, 1};
        apply(request().setImportStep(step.mergeFrom(booleanFinish)));

        putKeys(0, "a");

        assertThat(read(6)).containsExactly("a=");
    }

    @Test
    void restoreOfFormat16KeepsTheLinksByWhichTheSweepDeletesItsHistory() {
        for (String value : List.of("secret", "secret", "current")) {
            apply(request().setPut(put("kept", value)));
            apply(request().setPut(put("deleted", "secret")));
        }
        apply(request().setDeleteRange(delete("deleted", "")));
        var load = new RestoreStep.LoadExtensions(storedRecords(), true);

        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            batch.advanceTo(++index);
            batch.extensions().deleteRange(LAYOUT.namespace().range());
            for (RestoreStep step :
                    List.of(
                            new RestoreStep.Close(1, 0),
                            new RestoreStep.Begin(1L << 50),
                            load,
                            new RestoreStep.Open())) {
                new RestoreExecutor(batch).execute(new Command.Restore(1, step));
            }
            batch.commit();
        }
        while (state().getSweepDeadlineMs() != 0) {
            apply(sweep());
        }

        assertThat(read(state().getRevision())).containsExactly("kept=current");
        assertThat(storedRecords())
                .map(each -> ByteStrings.toProto(each.value()).toStringUtf8())
                .noneMatch(value -> value.contains("secret"));
    }

    @Test
    void transactionOfFormat16WithSeveralErrorsReportsItsOriginalOne() {
        var txn =
                TxnRequest.newBuilder()
                        .addSuccess(
                                RequestOp.newBuilder()
                                        .setRequestRange(range("a", "").setRevision(99)))
                        .addSuccess(
                                RequestOp.newBuilder()
                                        .setRequestPut(
                                                put("a", "").setIgnoreValue(true).setLease(7)));
        assertThat(apply(request().setTxn(txn)).getError().getMessage())
                .contains("future revision");

        isFormat16 = true;

        assertThat(apply(request().setTxn(txn)).getError().getMessage()).contains("key not found");
    }

    private long revisionAfterRestoreAt(String time) {
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            batch.raiseVersionBase(Instant.parse(time).toEpochMilli() << 18);
            batch.commit();
        }
        return state().getRevision();
    }

    private static KeySpaceRequest.Builder request() {
        return KeySpaceRequest.newBuilder();
    }

    private static KeySpaceRequest.Builder compact(long revision) {
        return request().setCompact(CompactionRequest.newBuilder().setRevision(revision));
    }

    private KeySpaceRequest.Builder sweep() {
        timeMillis = Math.max(timeMillis, state().getSweepDeadlineMs());
        return request().setDueWork(DueWork.newBuilder().setSweep(true));
    }

    private static KeySpaceRequest.Builder grant(long id) {
        return request().setLeaseGrant(LeaseGrantRequest.newBuilder().setID(id).setTTL(10));
    }

    private static KeySpaceRequest.Builder renew(long id) {
        return request().setLeaseRenewal(LeaseRenewal.newBuilder().addIds(id));
    }

    private static KeySpaceRequest.Builder expire(long id) {
        return request().setDueWork(DueWork.newBuilder().addLeaseIds(id));
    }

    private void putKeys(long lease, String... keys) {
        for (String key : keys) {
            apply(request().setPut(put(key, "").setLease(lease)));
        }
    }

    @CanIgnoreReturnValue
    private KeySpaceResponse apply(KeySpaceRequest.Builder request) {
        KeySpaceResponse first = applyEntry(request).getFirst();
        if (!first.getIsExpensive()) {
            return first;
        }
        KeySpaceResponse second = apply(request.clone().setIsExpensive(true));
        finishWrite();
        return second;
    }

    private void startWrite(DeleteRangeRequest.Builder deletion) {
        applyEntry(request().setDeleteRange(deletion).setIsExpensive(true));
    }

    private void finishWrite() {
        while (MvccReader.hasPendingWrite(state())) {
            apply(sweep());
        }
    }

    @CanIgnoreReturnValue
    private List<KeySpaceResponse> applyEntry(KeySpaceRequest.Builder... requests) {
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            batch.advanceTo(++index);
            batch.raise(RegionVariable.REGION_TIME, timeMillis);
            var executor = new EtcdStateMachine(limits).newExecutor(batch);
            List<KeySpaceResponse> responses = new ArrayList<>();
            for (KeySpaceRequest.Builder request : requests) {
                CommandResult.Opaque result = executor.execute(index, commandOf(request));
                Bytes response = result.details().isEmpty() ? result.retained() : result.details();
                responses.add(
                        Payloads.parse(KeySpaceResponse.parser(), ByteStrings.toProto(response)));
            }
            batch.commit();
            executor.close();
            if (MvccReader.hasPendingWrite(state()) || state().getSweepDeadlineMs() != 0) {
                verifiedBackup();
            }
            return responses;
        }
    }

    /** Returns the records that a backup would have now. They must pass its verification. */
    @CanIgnoreReturnValue
    private List<RawEntry> verifiedBackup() {
        List<RawEntry> records = storedRecords();
        Function<Bytes, @Nullable Bytes> snapshot =
                key -> {
                    byte[] stored = engine.extensions().get(key);
                    return stored == null ? null : Bytes.wrap(stored);
                };
        List<BackupEntry> withHistory =
                records.stream().map(EtcdStateMachineTest::entryOf).toList();
        records.removeIf(each -> !new BackupRecords(LAYOUT).isBackedUp(each, snapshot));
        if (!records.isEmpty() && !hasInvalidRecords) {
            var namespace =
                    BackupNamespace.newBuilder()
                            .setType(KeySpaceLayout.TYPE)
                            .setName("test")
                            .build();
            // Earlier releases backed up every record.
            var converter = new EtcdBackupCheck().convert(namespace, 2).orElseThrow();
            withHistory.forEach(converter::examine);
            List<BackupEntry> converted =
                    withHistory.stream().flatMap(each -> converter.convert(each).stream()).toList();
            if (!isFormat16) {
                assertThat(converted)
                        .isEqualTo(records.stream().map(EtcdStateMachineTest::entryOf).toList());
            }
            var check =
                    new EtcdBackupCheck()
                            .start(
                                    BackupManifest.newBuilder()
                                            .setHighestVersion(
                                                    engine.applyState(REGION).versionBase())
                                            .build(),
                                    namespace)
                            .orElseThrow();
            converted.forEach(check::add);
            check.finish();
        }
        return records;
    }

    private List<RawEntry> storedRecords() {
        List<RawEntry> records = new ArrayList<>();
        engine.extensions()
                .scan(
                        LAYOUT.namespace().range(),
                        (key, value) -> records.add(new RawEntry(key, Bytes.wrap(value))));
        return records;
    }

    private static BackupEntry entryOf(RawEntry record) {
        return BackupEntry.newBuilder()
                .setKey(ByteStrings.toProto(record.key()))
                .setValue(ByteStrings.toProto(record.value()))
                .build();
    }

    /** Replaces the key space with its backup. */
    private void restoreInPlace() {
        List<RawEntry> records = verifiedBackup();
        try (StorageBatch batch = engine.replicas().newBatch(REGION)) {
            batch.advanceTo(++index);
            batch.raiseVersionBase(batch.versionBase() + 1);
            batch.extensions().deleteRange(LAYOUT.namespace().range());
            for (RawEntry each : records) {
                batch.extensions()
                        .put(
                                each.key(),
                                new BackupRecords(LAYOUT)
                                        .restoredValue(each.key(), each.value())
                                        .unsafeArray());
            }
            batch.commit();
        }
    }

    private Command.Extension commandOf(KeySpaceRequest.Builder request) {
        request.setFromFormat16(isFormat16);
        return new Command.Extension(
                LAYOUT.namespace(),
                Command.Extension.Kind.WRITE,
                true,
                Bytes.wrap(request.build().toByteArray()));
    }

    private MvccReader reader() {
        return new MvccReader(engine.extensions(), LAYOUT);
    }

    private MvccReader clientReader() {
        return new MvccReader(engine.extensions(), LAYOUT, PendingRevision.of(state()));
    }

    private KeySpaceState state() {
        return reader().state(engine.applyState(REGION).versionBase());
    }

    private List<String> read(long revision) {
        var all =
                new RangeQuery(
                        clientReader(),
                        range("\0", "\0").build(),
                        ChangePosition.after(revision),
                        Long.MAX_VALUE);
        return entries(all.page(ByteString.EMPTY, Long.MAX_VALUE));
    }
}
