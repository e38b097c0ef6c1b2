package io.flaredb.kv.apply;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.StateMachineFixture;
import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.storage.cas.ExpiryChange;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests which conflict values the results of one apply call contain. */
@Timeout(60)
class ConflictValueBudgetTest extends StateMachineFixture {
    private static final Bytes KEY = Bytes.utf8("k");
    private static final Bytes VALUE = Bytes.wrap(new byte[256 * 1024]);
    private static final long CHECK = 1;
    private static final int PARTS = 300;
    private static final long NOW_MILLIS = 1_700_000_000_000L;

    private final RecordingAdmin admin = new RecordingAdmin();
    private long index;

    @BeforeEach
    void createKey() {
        run(write(new Command.CompareAndSwap(KEY, 0, VALUE, ExpiryChange.KEEP)));
    }

    @Test
    void limitsTotalSizeOfConflictValues() {
        List<CommandResult.Conflict> conflicts =
                conflicts(run(conflictingBatch(), conflictingBatch()));

        assertThat(conflicts).hasSize(2 * PARTS);
        assertThat(bytesOf(conflicts))
                .isBetween((long) VALUE.size(), ConflictValueBudget.MAX_BYTES);
    }

    @Test
    void sharesBudgetAcrossAChecksumEntry() {
        List<CommandResult.Conflict> conflicts =
                conflicts(
                        run(
                                conflictingBatch(),
                                new RaftCommand.ComputeHash(CHECK),
                                conflictingBatch()));
        assertThat(admin.calls).containsExactly("computeHash 1 at 3");

        assertThat(conflicts).hasSize(2 * PARTS);
        assertThat(bytesOf(conflicts))
                .isBetween((long) VALUE.size(), ConflictValueBudget.MAX_BYTES);
    }

    @Test
    void reportsVersionEvenWhenValueIsOmitted() {
        List<CommandResult.Conflict> conflicts = conflicts(run(conflictingBatch()));

        assertThat(conflicts).extracting(CommandResult.Conflict::currentVersion).containsOnly(1L);
        assertThat(conflicts.getFirst()).isEqualTo(new CommandResult.Conflict(1, VALUE));
        assertThat(conflicts.getLast().lacksValue()).isTrue();
    }

    @Test
    void resetsBudgetForEachApplyCall() {
        run(conflictingBatch());

        assertThat(conflicts(run(write(new Command.CompareAndDelete(KEY, 9)))))
                .containsExactly(new CommandResult.Conflict(1, VALUE));
    }

    @Test
    void budgetDoesNotAffectDeduplicationRecords() {
        RaftCommand idempotent = batchOf(i -> idempotent(i + 1));

        assertThat(outcomes(run(idempotent)))
                .allMatch(outcome -> outcome instanceof DedupResult.Applied);
        assertThat(outcomes(run(idempotent)))
                .hasSize(PARTS)
                .containsOnly(new DedupResult.Duplicate(new CommandResult.Conflict(1, null)));
    }

    @Test
    void absentKeyIsNotReportedAsOmittedValue() {
        RaftCommand absent = write(new Command.CompareAndDelete(Bytes.utf8("other"), 9));

        List<CommandResult.Conflict> conflicts = conflicts(run(conflictingBatch(), absent));

        assertThat(conflicts.getLast()).isEqualTo(new CommandResult.Conflict(0, null));
        assertThat(conflicts.getLast().lacksValue()).isFalse();
    }

    private List<ApplyResult> run(RaftCommand... entries) {
        return machine(engine)
                .apply(
                        Stream.of(entries)
                                .map(entry -> new KvStateMachine.CommittedEntry(++index, entry))
                                .toList(),
                        admin);
    }

    private static RaftCommand.ClientCommand write(Command command) {
        return new RaftCommand.Write(command);
    }

    private static RaftCommand.ClientCommand idempotent(int sequence) {
        return new RaftCommand.IdempotentWrite(
                new ClientRequestId(1, NOW_MILLIS, sequence, 1, ClientRequestId.NO_OWNER),
                NOW_MILLIS,
                new Command.CompareAndSwap(KEY, 9, Bytes.EMPTY, ExpiryChange.KEEP));
    }

    /** Returns a batch of CAS deletes and swaps that all conflict. */
    private static RaftCommand conflictingBatch() {
        return batchOf(i ->
                write(
                        i % 2 == 0
                                ? new Command.CompareAndDelete(KEY, 9)
                                : new Command.CompareAndSwap(
                                        KEY, 0, Bytes.EMPTY, ExpiryChange.KEEP)));
    }

    private static RaftCommand batchOf(IntFunction<RaftCommand.ClientCommand> part) {
        return new RaftCommand.Batch(IntStream.range(0, PARTS).mapToObj(part).toList());
    }

    private static List<DedupResult> outcomes(List<ApplyResult> results) {
        List<DedupResult> outcomes = new ArrayList<>();
        for (ApplyResult result : results) {
            switch (result) {
                case ApplyResult.Batch(var parts) -> outcomes.addAll(outcomes(parts));
                case ApplyResult.Completed(DedupResult outcome) -> outcomes.add(outcome);
                default -> {}
            }
        }
        return outcomes;
    }

    private static List<CommandResult.Conflict> conflicts(List<ApplyResult> results) {
        return outcomes(results).stream()
                .map(outcome -> (CommandResult.Conflict) ((DedupResult.Applied) outcome).result())
                .toList();
    }

    /** Counts a shared value once per conflict, because each response copies it. */
    private static long bytesOf(List<CommandResult.Conflict> conflicts) {
        return conflicts.stream()
                .map(CommandResult.Conflict::currentValue)
                .mapToLong(value -> value == null ? 0 : value.size())
                .sum();
    }
}
