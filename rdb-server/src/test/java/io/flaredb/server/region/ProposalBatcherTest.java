package io.flaredb.server.region;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.session.DedupResult;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.Test;

class ProposalBatcherTest {
    private final List<RaftCommand> proposed = new ArrayList<>();
    private final List<CompletableFuture<ApplyResult>> outcomes = new ArrayList<>();
    private final Deque<Runnable> soon = new ArrayDeque<>();
    private final Executor loop = soon::add;
    private final Deque<Runnable> turns = new ArrayDeque<>();
    private final ProposalLimiter inStore = new ProposalLimiter(turns::add);
    private final ProposalBatcher proposals = new ProposalBatcher(this::propose, inStore);

    private CompletableFuture<ApplyResult> propose(RaftCommand entry) {
        proposed.add(entry);
        CompletableFuture<ApplyResult> outcome = new CompletableFuture<>();
        outcomes.add(outcome);
        return outcome;
    }

    private static RaftCommand.ClientCommand put(String key) {
        return new RaftCommand.Write(new Command.RawPut(Bytes.utf8(key), Bytes.utf8("v")));
    }

    private CompletableFuture<ApplyResult> add(RaftCommand.ClientCommand entry) {
        return proposals.add(entry, loop);
    }

    private ProposalBatcher refusing() {
        return new ProposalBatcher(
                entry -> CompletableFuture.failedFuture(new IllegalStateException("no leader")),
                inStore);
    }

    private void runSoon() {
        while (!soon.isEmpty()) {
            soon.remove().run();
        }
    }

    /** Returns how many there were. */
    private int runTurns() {
        int count = 0;
        for (; !turns.isEmpty(); count++) {
            turns.remove().run();
        }
        return count;
    }

    /** One write from its beginning to its end. Returns how many turns it took. */
    private int writeAlone(ProposalBatcher region) {
        region.add(put("alone"), Runnable::run);
        int count = runTurns();
        outcomes.getLast().complete(swapped(1));
        return count;
    }

    private static ApplyResult swapped(long version) {
        return new ApplyResult.Completed(
                new DedupResult.Applied(new CommandResult.Swapped(version)));
    }

    @Test
    void whatComesAloneGoesAlone() {
        CompletableFuture<ApplyResult> outcome = add(put("a"));
        runSoon();

        assertThat(proposed).containsExactly(put("a"));
        outcomes.get(0).complete(swapped(1));
        runSoon();
        assertThat(outcome).isCompletedWithValue(swapped(1));
    }

    @Test
    void goesAtOnceIfNothingElseIsLookedAt() {
        proposals.add(put("a"), Runnable::run);

        assertThat(proposed).containsExactly(put("a"));
    }

    @Test
    void whatComesTogetherSharesAnEntry() {
        CompletableFuture<ApplyResult> a = add(put("a"));
        CompletableFuture<ApplyResult> b = add(put("b"));
        runSoon();

        assertThat(proposed).containsExactly(new RaftCommand.Batch(List.of(put("a"), put("b"))));
        outcomes.get(0).complete(new ApplyResult.Batch(List.of(swapped(1), swapped(2))));
        assertThat(soon).hasSize(1); // both are told in one task, where they came from
        runSoon();
        assertThat(a).isCompletedWithValue(swapped(1));
        assertThat(b).isCompletedWithValue(swapped(2));
    }

    @Test
    void whatComesWhileEnoughIsUnderWayIsGathered() {
        for (String key : List.of("a", "b", "c", "d")) {
            add(put(key));
            runSoon();
        }
        assertThat(proposed).containsExactly(put("a"), put("b"), put("c"), put("d"));
        CompletableFuture<ApplyResult> e = add(put("e"));
        runSoon();
        CompletableFuture<ApplyResult> f = add(put("f"));
        runSoon();
        assertThat(proposed).hasSize(4);

        outcomes.get(2).completeExceptionally(new IllegalStateException("no leader"));

        assertThat(proposed).last().isEqualTo(new RaftCommand.Batch(List.of(put("e"), put("f"))));
        outcomes.get(4).complete(new ApplyResult.Batch(List.of(swapped(1), swapped(2))));
        runSoon();
        assertThat(e).isCompletedWithValue(swapped(1));
        assertThat(f).isCompletedWithValue(swapped(2));
    }

    @Test
    void whileOtherRegionsKeepTheStoreBusyARegionGathersUntilItsTurnAndHasOneEntryUnderWay() {
        ProposalBatcher other = new ProposalBatcher(this::propose, inStore);
        for (String key : List.of("a", "b", "c", "d")) {
            other.add(put(key), Runnable::run);
        }
        for (String key : List.of("e", "f")) {
            add(put(key));
            runSoon();
        }
        assertThat(proposed).containsExactly(put("a"), put("b"), put("c"), put("d"));
        assertThat(turns).hasSize(1);
        turns.remove().run();
        assertThat(proposed).last().isEqualTo(new RaftCommand.Batch(List.of(put("e"), put("f"))));

        add(put("g"));
        runSoon();
        assertThat(turns).isEmpty();
        assertThat(proposed).hasSize(5);
        outcomes.get(4).complete(new ApplyResult.Batch(List.of(swapped(1), swapped(2))));
        assertThat(turns).hasSize(1);
        turns.remove().run();
        assertThat(proposed).last().isEqualTo(put("g"));
    }

    /** Or a region whose replicas are far away would do one entry for each round trip. */
    @Test
    void aRegionNeedNotWaitForItsLastEntryWhileTheStoreHasTime() {
        ProposalBatcher other = new ProposalBatcher(this::propose, inStore);
        other.add(put("a"), Runnable::run);

        for (String key : List.of("b", "c", "d", "e")) {
            proposals.add(put(key), Runnable::run);
            runTurns();
        }

        assertThat(proposed).containsExactly(put("a"), put("b"), put("c"), put("d"));
    }

    @Test
    void regionsThatShareAStoreWaitForTheirTurnsEvenIfItIsIdle() {
        ProposalBatcher other = new ProposalBatcher(this::propose, inStore);
        writeAlone(other);
        writeAlone(proposals);
        proposed.clear();

        proposals.add(put("a"), Runnable::run);
        other.add(put("b"), Runnable::run);

        assertThat(proposed).isEmpty();
        runTurns();
        assertThat(proposed).containsExactly(put("a"), put("b"));
    }

    @Test
    void aRegionThatIsTheOnlyOneInUseAgainWaitsForNoTurn() {
        writeAlone(new ProposalBatcher(this::propose, inStore));
        for (int i = 0; i < ProposalLimiter.SOLE_WRITER_THRESHOLD; i++) {
            assertThat(writeAlone(proposals)).as("turns of write %d", i).isEqualTo(1);
        }

        assertThat(writeAlone(proposals)).isZero();
    }

    /** Or the thread that should run their turns might have no end of work with one region. */
    @Test
    void aRegionProposesNothingAheadOfThoseThatWaitForTheirTurn() {
        ProposalBatcher other = new ProposalBatcher(this::propose, inStore);
        other.add(put("a"), Runnable::run);
        proposals.add(put("b"), Runnable::run);
        other.add(put("c"), Runnable::run);
        outcomes.get(0).complete(swapped(1));
        assertThat(proposed).containsExactly(put("a"));

        turns.remove().run();
        turns.remove().run();
        assertThat(proposed).containsExactly(put("a"), put("b"), put("c"));
        assertThat(turns).isEmpty();
    }

    @Test
    void aTurnLeavesNothingWaitingThatNoEntrySeesTo() {
        ProposalBatcher other = new ProposalBatcher(this::propose, inStore);
        for (String key : List.of("a", "b", "c", "d")) {
            other.add(put(key), Runnable::run);
        }
        ProposalBatcher refusing = refusing();
        List<CompletableFuture<ApplyResult>> all = new ArrayList<>();
        for (int i = 0; i < 1_100; i++) {
            all.add(refusing.add(put("k" + i), soon::add));
        }
        runSoon();
        assertThat(turns).hasSize(1);
        turns.remove().run();
        runSoon();
        assertThat(all).allMatch(CompletableFuture::isCompletedExceptionally);
        assertThat(inStore.inFlight()).isEqualTo(4);
    }

    @Test
    void whatHasEndedIsUnderWayNoLonger() {
        add(put("a"));
        runSoon();
        add(put("b"));
        runSoon();
        outcomes.get(0).complete(swapped(1));
        outcomes.get(1).completeExceptionally(new IllegalStateException("no leader"));

        assertThat(inStore.inFlight()).isZero();
    }

    @Test
    void aLogThatRefusesAtOnceEndsWithAllRefused() {
        ProposalBatcher refusing = refusing();
        List<CompletableFuture<ApplyResult>> all = new ArrayList<>();
        for (int i = 0; i < 5_000; i++) {
            all.add(refusing.add(put("k" + i), soon::add));
        }
        runSoon();
        assertThat(all).allMatch(CompletableFuture::isCompletedExceptionally);
    }

    @Test
    void aLogThatRefusesAtOnceRefusesAnyNumberOfEntries() {
        ProposalBatcher refusing = refusing();
        RaftCommand.ClientCommand alone = put("k".repeat(140_000));
        List<CompletableFuture<ApplyResult>> all = new ArrayList<>();
        for (int i = 0; i < 50_000; i++) {
            all.add(refusing.add(alone, soon::add));
        }

        runSoon();

        assertThat(all).allMatch(CompletableFuture::isCompletedExceptionally);
        assertThat(inStore.inFlight()).isZero();
    }

    @Test
    void aFailureIsEverybodys() {
        CompletableFuture<ApplyResult> a = add(put("a"));
        CompletableFuture<ApplyResult> b = add(put("b"));
        runSoon();

        outcomes.get(0).completeExceptionally(new IllegalStateException("no leader"));
        runSoon();

        assertThatThrownBy(a::join).hasMessageContaining("no leader");
        assertThatThrownBy(b::join).hasMessageContaining("no leader");
    }

    /** The stack of an embedded program may end anywhere, and the program catch that. */
    @Test
    void whatEndsInAnErrorOfItsCallerIsNotProposedAndHoldsUpNobody() {
        Executor full =
                task -> {
                    throw new StackOverflowError("thrown by this test");
                };
        for (int i = 0; i < 5; i++) {
            assertThatThrownBy(() -> proposals.add(put("a"), full))
                    .isInstanceOf(StackOverflowError.class);
        }

        add(put("b"));
        runSoon();

        assertThat(proposed).containsExactly(put("b"));
    }

    @Test
    void boundsAnEntry() {
        for (int i = 0; i < 1_100; i++) {
            add(put("k" + i));
        }
        runSoon();

        assertThat(proposed)
                .extracting(entry -> ((RaftCommand.Batch) entry).parts().size())
                .containsExactly(512, 512, 76);
    }

    @Test
    void aLargeOneGoesAlone() {
        RaftCommand.ClientCommand large =
                new RaftCommand.Write(
                        new Command.RawPut(Bytes.utf8("l"), Bytes.wrap(new byte[200_000])));
        add(put("a"));
        add(large);
        add(put("b"));
        runSoon();

        assertThat(proposed).containsExactly(put("a"), large, put("b"));
    }
}
