package io.flaredb.it.simulation.contract;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.NotCaughtUpException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.runtime.RejectionReason;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The behavior of a Raft group that a store can observe. Replica 1 is the first leader. */
abstract class RaftContract extends RaftContractSteps {
    // Elections

    @Test
    void onlyVoterElectsItselfAtItsStartAndReadsLocally() {
        long term = startGroup(1);
        RaftGroup<Long> closed = group(1);
        assertThat(closed.canReadLocally()).isTrue();

        closed.close();
        start(1, members(1));
        awaitLeader(1);

        assertThat(closed.canReadLocally()).isFalse();
        assertThat(group(1).canReadLocally()).isTrue();
        assertThat(group(1).term()).isEqualTo(term + 1);
        assertThat(machine(1).applied).as("entries that are applied again").isEmpty();
        long index = write(1, "a");
        assertThat(Consistency.values()).allMatch(each -> read(1, each) == index);
    }

    @Test
    void reportsTheFirstLeaderButNotTheInitialMembers() {
        long term = startGroup(3);

        assertThat(group(1).state()).isEqualTo(leading(1, term));
        assertThat(group(2).state()).isEqualTo(following(1, term));
        assertThat(group(1).voters()).isEqualTo(members(1, 2, 3).voters());
        assertThat(group(1).members()).isEqualTo(RaftConfiguration.UNKNOWN);
        assertThat(group(1).canReadLocally()).isFalse();
    }

    @Test
    void candidateWithAShortLogRaisesNoTerm() {
        long term = startGroup(3);
        driver.acceptEntriesThrough(3, log(3).lastIndex());
        write(1, "a");
        driver.setIsolated(1, true);

        driver.setTimeoutsEnabled(3, true);
        driver.await(group(3)::hasLostQuorum);

        assertThat(group(3).state()).isEqualTo(leaderless(term));
        assertThat(List.of(storedTerm(2), storedTerm(3))).containsOnly(term);
    }

    @Test
    void leaderWithoutAQuorumStepsDownInItsTerm() {
        long term = startGroup(3);
        List<Object> events = listen(1);
        driver.setIsolated(1, true);
        CompletableFuture<Long> pending = append(1, "a");

        driver.setTimeoutsEnabled(1, true);
        driver.await(group(1)::hasLostQuorum);

        assertEvents(events, leading(1, term), leaderless(term));
        assertFails(pending, RaftOutcomeUnknownException.class);
        assertFails(propose(1, "b"), NotLeaderException.class);
        assertFails(group(1).readIndex(Consistency.LEASE), NotLeaderException.class);
        assertThat(storedTerm(1)).isEqualTo(term);
    }

    @Test
    void groupAcceptsWritesAgainWhenARestartedReplicaRestoresItsQuorum() {
        startGroup(3);
        group(2).close();
        group(3).close();
        driver.setTimeoutsEnabled(1, true);
        driver.await(group(1)::hasLostQuorum);

        start(2, RaftConfiguration.UNKNOWN);
        elect(1);
        write(1, "a");

        driver.await(() -> machine(2).has("a"));
    }

    /**
     * A replica has none of the change's entries (0), the joint one (1), or also the final one (2).
     */
    @ParameterizedTest(
            name = "adds peer 4: {0}; entries on peers 2 to 4: {1}, {2}, {3}; elects {4}")
    @CsvSource({
        "true,  1, 0, 0, 2", // the new peer votes without knowing that it is a voter
        "true,  0, 0, 1, 4", // no other voter knows the candidate
        "true,  1, 1, 1, 3",
        "true,  2, 0, 2, 4",
        "false, 1, 0, 0, 2",
        "false, 1, 1, 2, 2", // the removed peer has the longest log, and its vote is needed
        "false, 2, 2, 0, 3"
    })
    void successorIsElectedAtEachStageOfAChangeAndFinishesIt(
            boolean adds, int onPeer2, int onPeer3, int onPeer4, long candidate) {
        startGroup(adds ? 3 : 4);
        if (adds) {
            start(4, RaftConfiguration.UNKNOWN);
        }
        long before = log(1).lastIndex();
        long[] lastIndexes = {before + onPeer2, before + onPeer3, before + onPeer4};
        IntStream.range(0, 3).forEach(i -> driver.acceptEntriesThrough(i + 2, lastIndexes[i]));
        var _ = adds ? group(1).addPeer(peer(4)) : group(1).removePeer(peer(4));
        driver.await(() ->
                IntStream.range(0, 3).allMatch(i -> log(i + 2).lastIndex() == lastIndexes[i]));
        driver.setIsolated(1, true);

        campaign(candidate);
        LongStream.of(2, 3, 4).forEach(store -> driver.acceptEntriesThrough(store, NO_LIMIT));

        awaitLeader(candidate);
        write(candidate, "a");
        assertThat(group(candidate).members())
                .isEqualTo(adds ? members(1, 2, 3, 4) : members(1, 2, 3));
    }

    // Configuration changes

    @Test
    void changeHasTwoEntriesAndIsReportedOnce() {
        long term = startGroup(2);
        start(3, RaftConfiguration.UNKNOWN);
        List<Object> onLeader = listen(1);
        List<Object> onNewPeer = listen(3);
        long before = log(1).lastIndex();

        complete(group(1).addPeer(peer(3)));

        assertThat(write(1, "a")).isEqualTo(before + 3);
        driver.await(() -> machine(3).has("a"));
        assertEvents(onLeader, leading(1, term), members(1, 2, 3));
        assertEvents(onNewPeer, leaderless(0), following(1, term), members(1, 2, 3));
    }

    @Test
    void changeToTheCurrentVotersSucceedsWithoutAnEntry() {
        startGroup(2);
        long before = log(1).lastIndex();

        complete(group(1).addPeer(peer(2)));
        complete(group(1).removePeer(peer(3)));

        assertThat(write(1, "a")).isEqualTo(before + 1);
    }

    @Test
    void uncommittedChangeIsInEffectAndBlocksOtherChanges() {
        startGroup(3);
        driver.setIsolated(1, true);

        CompletableFuture<Void> removal = group(1).removePeer(peer(3));

        assertThat(group(1).voters()).isEqualTo(members(1, 2).voters());
        assertThat(group(1).members()).isEqualTo(RaftConfiguration.UNKNOWN);
        assertBusy(group(1).removePeer(peer(3)), RejectionReason.CONFLICTING_CHANGE);
        assertBusy(group(1).addPeer(peer(4)), RejectionReason.CONFLICTING_CHANGE);
        assertBusy(group(1).transferLeadership(peer(2)), RejectionReason.CONFLICTING_CHANGE);
        driver.setTimeoutsEnabled(1, true);
        assertFails(removal, RaftOutcomeUnknownException.class);
    }

    @Test
    void additionOfAnUnresponsivePeerFailsWithoutEffect() {
        startGroup(1);
        start(2, RaftConfiguration.UNKNOWN);
        driver.setIsolated(2, true);
        driver.setTimeoutsEnabled(1, true);
        long before = log(1).lastIndex();

        assertFails(group(1).addPeer(peer(2)), NotCaughtUpException.class);

        assertThat(write(1, "a")).isEqualTo(before + 1);
        assertThat(group(1).voters()).containsExactly(peer(1));
    }

    @Test
    void onlyVoterCanNeitherLeaveNorHandOver() {
        startGroup(1);

        assertFails(group(1).removePeer(peer(1)), GroupBusyException.class);
        assertFails(group(1).transferLeadership(), GroupBusyException.class);
    }

    @Test
    void removedFollowerLearnsOfItsRemovalBeforeTheChangeEnds() {
        startGroup(3);
        long joint = log(1).lastIndex() + 1;
        driver.acceptEntriesThrough(2, joint);

        CompletableFuture<Void> removal = group(1).removePeer(peer(3));

        driver.await(
                () -> log(3).lastIndex() == joint + 1 && group(3).members().equals(members(1, 2)));
        assertThat(removal).isNotDone();
        driver.acceptEntriesThrough(2, NO_LIMIT);
        complete(removal);
    }

    @Test
    void removedLeaderStepsDownAndWakesASuccessor() {
        long term = startGroup(3);
        List<Object> events = listen(1);

        complete(group(1).removePeer(peer(1)));

        assertThat(awaitSuccessor().term()).isEqualTo(term + 1);
        assertEvents(events, leading(1, term), members(2, 3), leaderless(term));
    }

    // Leader transfers

    /** With three voters, one could grant its vote after the election, and forget the leader. */
    @Test
    void transferElectsTheTargetInTheNextTerm() {
        long term = startGroup(2);
        List<Object> onLeader = listen(1);
        List<Object> onTarget = listen(2);

        complete(group(1).transferLeadership(peer(2)));

        assertEvents(onLeader, leading(1, term), leaderless(term), following(2, term + 1));
        assertEvents(onTarget, following(1, term), leaderless(term), leading(2, term + 1));
    }

    @Test
    void transferWaitsForTheTargetToCatchUp() {
        startGroup(3);
        driver.acceptEntriesThrough(2, log(2).lastIndex());
        write(1, "a");
        CompletableFuture<Void> transfer = group(1).transferLeadership(peer(2));
        driver.await(() -> machine(3).has("a"));

        driver.acceptEntriesThrough(2, NO_LIMIT);

        complete(transfer);
        awaitLeader(2);
        assertThat(machine(2).has("a")).isTrue();
    }

    @Test
    void leaderRejectsEverythingDuringATransferAndResumesInTheSameTerm() {
        long term = startGroup(3);
        List<Object> events = listen(1);
        driver.setIsolated(2, true);

        CompletableFuture<Void> transfer = group(1).transferLeadership(peer(2));

        assertThat(group(1).isElected()).isFalse();
        assertEvents(events, leading(1, term), leaderless(term));
        assertFails(propose(1, "a"), NotLeaderException.class);
        assertFails(group(1).readIndex(Consistency.READ_INDEX), NotLeaderException.class);
        assertFails(group(1).removePeer(peer(3)), NotLeaderException.class);
        assertFails(group(1).transferLeadership(peer(3)), GroupBusyException.class);
        assertThatThrownBy(group(1)::voters).isInstanceOf(NotLeaderException.class);

        driver.timeOutTransfer(1);

        assertFails(transfer, RaftOutcomeUnknownException.class);
        assertEvents(events, leading(1, term), leaderless(term), leading(1, term));
        write(1, "b");
        assertThat(machine(1).has("a")).isFalse();
    }

    @Test
    void transferringLeaderIsBusyWhileItsStateLags() {
        long term = startGroup(3);
        driver.setIsolated(2, true);

        driver.whileApplyStalls(
                1,
                () -> {
                    var _ = group(1).transferLeadership(peer(2));

                    assertBusy(propose(1, "a"), RejectionReason.LEADER_TRANSFER);
                    assertBusy(
                            group(1).readIndex(Consistency.LEASE), RejectionReason.LEADER_TRANSFER);
                    assertThat(group(1).state()).isEqualTo(leading(1, term));
                });
    }

    @Test
    void transferNeedsAnotherVoterAsItsTarget() {
        long term = startGroup(3);

        complete(group(1).transferLeadership(peer(1)));
        assertFails(group(1).transferLeadership(peer(4)), GroupBusyException.class);
        assertThat(group(1).isElected()).isTrue();

        complete(group(1).transferLeadership());
        assertThat(awaitSuccessor().term()).isEqualTo(term + 1);
    }

    @Test
    void closedLeaderWakesASuccessor() {
        long term = startGroup(3);

        group(1).close();

        assertThat(awaitSuccessor().term()).isEqualTo(term + 1);
    }

    // Snapshots and restarts

    @Test
    void compactionKeepsTheEntriesSinceThePreviousSnapshot() {
        startGroup(1);
        long first = write(1, "a");
        read(1, Consistency.READ_INDEX); // the applied index advances after the response
        complete(group(1).snapshot());
        assertThat(log(1).firstIndex()).isEqualTo(1);

        long second = write(1, "b");
        read(1, Consistency.READ_INDEX);
        complete(group(1).snapshot());
        driver.await(() -> log(1).firstIndex() == first + 1);

        complete(group(1).snapshot());
        driver.await(() -> log(1).firstIndex() == second + 1);
    }

    @Test
    void stateMachineCanPostponeCompaction() {
        startGroup(1);
        machine(1).allowsCompaction = false;

        assertFails(group(1).snapshot(), GroupBusyException.class);

        assertThat(log(1).snapshot()).isNull();
    }

    @Test
    void laggingFollowerInstallsDataBeyondTheSnapshotsPositionAndSkipsThoseEntries() {
        long term = startGroup(3);
        List<Object> events = listen(3);
        driver.acceptEntriesThrough(3, log(3).lastIndex());
        driver.setIsolated(3, true);
        write(1, "compacted");
        compactLog();
        long beyond = write(1, "beyond");

        driver.setIsolated(3, false);

        assertEvents(events, following(1, term), members(1, 2, 3));
        assertThat(machine(3).installedMetadata).containsExactly(RecordingMachine.METADATA);
        assertThat(List.of("compacted", "beyond")).allMatch(machine(3)::has);
        assertThat(log(3).lastIndex()).isLessThan(beyond);
        driver.acceptEntriesThrough(3, NO_LIMIT);
        write(1, "later");
        driver.await(() -> machine(3).has("later"));
        assertThat(machine(3).appliedKeys()).containsExactly("first", "later");
    }

    @Test
    void followerLagsWhileItLacksACommittedEntry() {
        startGroup(3);
        driver.await(() -> group(1).laggingVoters().isEmpty());
        driver.acceptEntriesThrough(3, log(3).lastIndex());

        write(1, "a");

        driver.await(() -> group(1).laggingVoters().equals(List.of(peer(3))));
        assertThatThrownBy(group(2)::laggingVoters).isInstanceOf(NotLeaderException.class);
        driver.acceptEntriesThrough(3, NO_LIMIT);
        write(1, "b");
        driver.await(() -> group(1).laggingVoters().isEmpty());
    }

    @Test
    void newPeerReceivesTheMembersOfTheSnapshotBeforeThoseThatIncludeIt() {
        long term = startGroup(1);
        compactLog();
        start(2, RaftConfiguration.UNKNOWN);
        List<Object> events = listen(2);

        complete(group(1).addPeer(peer(2)));

        assertEvents(events, leaderless(0), following(1, term), members(1), members(1, 2));
        assertThat(machine(2).has("first")).isTrue();
        assertThat(group(1).canReadLocally()).isFalse();
    }

    @Test
    void restartedFollowerReplaysItsLogWithoutALeader() {
        long term = startGroup(3);
        complete(group(1).removePeer(peer(3)));
        write(1, "a");
        driver.await(() -> machine(2).has("a"));
        driver.setIsolated(2, true);
        group(2).close();

        start(2, RaftConfiguration.UNKNOWN);

        driver.await(() -> !group(2).isReplaying());
        assertThat(group(2).members()).isEqualTo(members(1, 2));
        assertThat(group(2).term()).isEqualTo(term);
    }

    // Reads

    @Test
    void followerReadWaitsForAcknowledgedWrites() {
        startGroup(3);
        driver.acceptEntriesThrough(3, log(3).lastIndex());
        long index = write(1, "a");
        assertFails(group(3).readIndex(Consistency.READ_INDEX), GroupBusyException.class);

        driver.acceptEntriesThrough(3, NO_LIMIT);

        assertThat(read(3, Consistency.READ_INDEX)).isEqualTo(index);
        assertThat(machine(3).has("a")).isTrue();
    }

    @Test
    void isolatedLeaderReadsOnlyUnderItsLease() {
        startGroup(3);
        driver.setIsolated(1, true);

        assertThat(read(1, Consistency.LEASE)).isEqualTo(log(1).lastIndex());
        assertBusy(group(1).readIndex(Consistency.READ_INDEX), RejectionReason.NO_QUORUM);
    }

    @Test
    void failedTransferEndsTheLeaseForTheRestOfTheTerm() {
        startGroup(3);
        driver.setIsolated(2, true);
        CompletableFuture<Void> transfer = group(1).transferLeadership(peer(2));
        driver.timeOutTransfer(1);
        assertFails(transfer, RaftOutcomeUnknownException.class);

        driver.setIsolated(1, true);

        assertFails(group(1).readIndex(Consistency.LEASE), GroupBusyException.class);
    }

    @Test
    void leaderConfirmsNoReadOnceTheJointEntryOfItsRemovalIsApplied() {
        startGroup(2);
        driver.acceptEntriesThrough(2, log(2).lastIndex() + 1);

        var _ = group(1).removePeer(peer(1));
        driver.await(() -> group(1).members().equals(members(2)));

        assertFails(group(1).readIndex(Consistency.LEASE), NotLeaderException.class);
        assertFails(group(2).readIndex(Consistency.READ_INDEX), GroupBusyException.class);
        assertThat(group(1).isElected()).isTrue();
    }

    /** An only voter would respond with its commit index, which can lack acknowledged writes. */
    @Test
    void readOfAFollowerFailsIfItsReplicaHasBeenElected() {
        startGroup(2);
        List<CompletableFuture<Long>> reads = new ArrayList<>();

        driver.whileApplyStalls(
                2,
                () -> {
                    complete(group(1).removePeer(peer(1)));
                    driver.await(group(2)::isElected);
                    reads.add(group(2).readIndex(Consistency.READ_INDEX));
                });

        driver.await(reads.getFirst()::isDone);
        assertThat(reads.getFirst()).isCompletedExceptionally();
    }

    // Proposals

    @Test
    void onlyTheProposerAppliesTheDecodedEntry() {
        long term = startGroup(2);

        long index = complete(group(1).propose("a".getBytes(UTF_8), "decoded"));

        driver.await(() -> machine(2).has("a"));
        assertThat(machine(1).applied.getLast().decoded()).isEqualTo("decoded");
        assertThat(machine(2).applied.getLast().decoded()).isNull();
        assertThat(machine(2).applied.getLast().index()).isEqualTo(index);
        assertThat(machine(2).applied.getLast().term()).isEqualTo(term);
    }

    @Test
    void followerRejectsTheOperationsOfALeaderAndNamesIt() {
        startGroup(2);

        CompletableFuture<Long> proposal = propose(2, "a");

        assertFails(proposal, NotLeaderException.class);
        assertThat(proposal.exceptionNow()).hasMessageContaining("the leader is " + peer(1));
        assertFails(group(2).addPeer(peer(3)), NotLeaderException.class);
        assertFails(group(2).transferLeadership(peer(2)), NotLeaderException.class);
        assertFails(group(2).aliveVoters(), NotLeaderException.class);
        assertThatThrownBy(group(2)::voters).isInstanceOf(NotLeaderException.class);
    }

    @Test
    void proposalForAnotherTermHasNoEffect() {
        long term = startGroup(1);

        assertFails(
                group(1).proposeInTerm(term + 1, "a".getBytes(UTF_8), null),
                NotLeaderException.class);
        complete(group(1).proposeInTerm(term, "b".getBytes(UTF_8), null));

        assertThat(machine(1).appliedKeys()).containsExactly("first", "b");
    }

    @Test
    void deposedLeaderReportsAnOverwrittenEntryAsUnknown() {
        startGroup(3);
        driver.setIsolated(1, true);
        CompletableFuture<Long> overwritten = append(1, "a");
        elect(2);
        write(2, "b");
        assertThat(overwritten).isNotDone();

        driver.setIsolated(1, false);

        assertFails(overwritten, RaftOutcomeUnknownException.class);
        driver.await(() -> machine(1).has("b"));
        assertThat(machine(1).appliedKeys()).containsExactly("first", "b");
    }

    @Test
    void deposedLeaderWithABusyApplyThreadReportsACommittedEntryAsUnknown() {
        long term = startGroup(3);

        driver.whileApplyStalls(
                1,
                () -> {
                    CompletableFuture<Long> committed = propose(1, "a");
                    driver.await(() -> machine(2).has("a"));
                    var _ = group(1).transferLeadership(peer(2));
                    driver.await(() -> storedTerm(1) > term);

                    assertFails(committed, RaftOutcomeUnknownException.class);
                    assertFails(propose(1, "b"), NotLeaderException.class);
                    assertFails(group(1).readIndex(Consistency.LEASE), NotLeaderException.class);
                    assertThat(group(1).state()).isEqualTo(leading(1, term));
                    assertThat(group(1).term()).isEqualTo(term);
                });

        driver.await(() -> group(1).state().equals(following(2, term + 1)));
        assertThat(machine(1).has("a")).isTrue();
    }

    @Test
    void overloadedLeaderRejectsProposalsWithoutEffect() {
        startGroup(1);
        List<CompletableFuture<Long>> outcomes = new ArrayList<>();

        driver.whileAppendsStall(
                1, () -> IntStream.range(0, 1_100).forEach(i -> outcomes.add(propose(1, "k" + i))));

        driver.await(() -> outcomes.stream().allMatch(CompletableFuture::isDone));
        // The leader takes one batch from its queue before it stalls. If it does so late, the last
        // proposals fit again.
        assertThat(outcomes).anyMatch(CompletableFuture::isCompletedExceptionally);
        List<String> accepted = new ArrayList<>(List.of("first"));
        for (int i = 0; i < outcomes.size(); i++) {
            if (outcomes.get(i).isCompletedExceptionally()) {
                assertFails(outcomes.get(i), GroupBusyException.class);
            } else {
                accepted.add("k" + i);
            }
        }
        assertThat(machine(1).appliedKeys()).isEqualTo(accepted);
    }

    @Test
    void closeLeavesPendingProposalsUnknownAndRejectsLaterOperations() {
        long term = startGroup(2);
        List<Object> events = listen(1);
        driver.setIsolated(1, true);
        CompletableFuture<Long> pending = append(1, "a");

        group(1).close();

        assertFails(pending, RaftOutcomeUnknownException.class);
        assertEvents(
                events,
                leading(1, term),
                leaderless(term),
                new GroupState(GroupState.Role.FAILED, null, term));
        assertFails(propose(1, "b"), ClosedException.class);
        assertFails(group(1).readIndex(Consistency.READ_INDEX), ClosedException.class);
        assertFails(group(1).snapshot(), ClosedException.class);
        assertFails(group(1).addPeer(peer(3)), ClosedException.class);
        assertFails(group(1).transferLeadership(peer(2)), ClosedException.class);
        assertThatThrownBy(group(1)::voters).isInstanceOf(ClosedException.class);
    }

    private void assertBusy(CompletableFuture<?> future, RejectionReason reason) {
        assertFails(future, GroupBusyException.class);
        assertThat(((GroupBusyException) future.exceptionNow()).reason()).isEqualTo(reason);
    }
}
