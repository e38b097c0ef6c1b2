package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.cas.CasStep;
import io.flaredb.storage.cas.ExpiryChange;
import io.flaredb.storage.meta.RegionBounds;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Tests that a small log entry reads and retains little, whatever data it names. */
class BoundedApplyTest extends StateMachineFixture {
    private static final Bytes LARGE = Bytes.wrap(new byte[1 << 20]);
    private static final List<Bytes> KEYS =
            IntStream.range(0, 100).mapToObj(i -> Bytes.utf8("k" + i)).toList();

    private final List<Integer> changesPerBatch = new ArrayList<>();

    @Test
    void comparesIncrementsAndExpiresKeysWithoutReadingLargeValues() {
        storeLargeValues();
        List<CasStep> checks =
                KEYS.stream().<CasStep>map(key -> new CasStep.Check(key, 1)).toList();

        assertThat(
                        allocatedBytes(
                                new RaftCommand.Write(new Command.CasBatch(checks)),
                                batchOf(
                                        KEYS.stream()
                                                .map(key ->
                                                        new Command.CasIncrement(
                                                                key, 1, ExpiryChange.KEEP))),
                                new RaftCommand.Stamped(9, new RaftCommand.Expire(KEYS))))
                .isLessThan(16L * LARGE.size());
        assertThat(engine.countVersioned(KeyRange.ALL, 1).count()).isZero();
    }

    @Test
    void readsOnlyTheConflictValuesThatItReturns() {
        storeLargeValues();

        assertThat(
                        allocatedBytes(
                                batchOf(
                                        KEYS.stream()
                                                .map(key -> new Command.CompareAndDelete(key, 9)))))
                .isLessThan(3 * ConflictValueBudget.MAX_BYTES);
    }

    @Test
    void defersExpiryChangesOnceTheirEntryHasCopiedALargeValue() {
        storeLargeValues();

        assertThat(
                        allocatedBytes(
                                batchOf(
                                        KEYS.stream()
                                                .map(key ->
                                                        new Command.CasExpire(
                                                                key, ExpiryChange.CLEAR)))))
                .isLessThan(16L * LARGE.size());
        assertThat(KEYS.stream().filter(key -> engine.getHeader(key).expiry() == null)).hasSize(1);
    }

    @Test
    void defersRangeDeletesOnceTheirEntryHasListedManyKeys() {
        KvStateMachine watched = watchedMachineWithPrefixes("a", "b");

        List<ApplyResult> results =
                run(
                        watched,
                        batchOf(Stream.of(deletion("a"), deletion("b"))),
                        new RaftCommand.Write(deletion("b")));

        ApplyResult written =
                new ApplyResult.Completed(new DedupResult.Applied(new CommandResult.Written()));
        assertThat(results)
                .containsExactly(
                        new ApplyResult.Batch(
                                List.of(
                                        written,
                                        new ApplyResult.Blocked(RejectionReason.LOG_ENTRY_FULL))),
                        written);
        assertThat(changesPerBatch).containsExactly(2_000);
    }

    @Test
    void commitsTheEventsOfManyRangeDeletesInSeveralBatches() {
        String[] prefixes = {"a", "b", "c", "d"};
        KvStateMachine watched = watchedMachineWithPrefixes(prefixes);

        run(
                watched,
                Stream.of(prefixes)
                        .map(prefix -> new RaftCommand.Write(deletion(prefix)))
                        .toArray(RaftCommand[]::new));

        assertThat(changesPerBatch).containsExactly(3_000, 1_000);
    }

    private void storeLargeValues() {
        KEYS.forEach(key -> apply(new Command.CasPut(key, LARGE, new ExpiryChange.After(1))));
        reopen();
    }

    /** Each prefix has 1,000 keys of 3 KB. */
    private KvStateMachine watchedMachineWithPrefixes(String... prefixes) {
        KvStateMachine watched =
                new KvStateMachine(
                        engine.replicas(),
                        REGION,
                        new RegionBounds(1, KeyRange.ALL),
                        (_, changes) -> changesPerBatch.add(changes.size()),
                        new SessionCache(HeapBudget.SESSION_CACHE.bytes()));
        for (String prefix : prefixes) {
            run(
                    watched,
                    batchOf(
                            IntStream.range(0, 1_000)
                                    .mapToObj(i -> Bytes.utf8(prefix.repeat(3_000) + i))
                                    .map(key ->
                                            new Command.CasPut(
                                                    key, Bytes.EMPTY, ExpiryChange.KEEP))));
        }
        run(watched, new RaftCommand.MarkWatched());
        changesPerBatch.clear();
        return watched;
    }

    private static Command deletion(String prefix) {
        return new Command.CasDeleteRange(KeyRange.startingWith(Bytes.utf8(prefix)));
    }

    private static RaftCommand batchOf(Stream<Command> commands) {
        return new RaftCommand.Batch(
                commands.<RaftCommand.ClientCommand>map(RaftCommand.Write::new).toList());
    }

    private long allocatedBytes(RaftCommand... entries) {
        ThreadMXBean threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        long before = threads.getCurrentThreadAllocatedBytes();
        run(machine(engine), entries);
        return threads.getCurrentThreadAllocatedBytes() - before;
    }

    private List<ApplyResult> run(KvStateMachine machine, RaftCommand... entries) {
        long first = engine.appliedIndex(REGION) + 1;
        return machine.apply(
                IntStream.range(0, entries.length)
                        .mapToObj(i -> new KvStateMachine.CommittedEntry(first + i, entries[i]))
                        .toList(),
                new RecordingAdmin());
    }
}
