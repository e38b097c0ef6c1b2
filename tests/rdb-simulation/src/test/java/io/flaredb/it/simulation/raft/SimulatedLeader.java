package io.flaredb.it.simulation.raft;

import io.flaredb.it.simulation.world.World;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.NotCaughtUpException;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.runtime.RejectionReason;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The state of a leader during one term: replication, reads, configuration changes and transfers.
 */
final class SimulatedLeader {
    /**
     * An AppendEntries request, or the offer of a snapshot.
     *
     * @param sequence orders the request with the reads that its response confirms
     */
    record Append(
            RaftPeer leader,
            long term,
            long sequence,
            long sentNanos,
            long previousIndex,
            long previousTerm,
            List<RaftRecord> entries,
            long commitIndex,
            @Nullable RaftRecord snapshot) {}

    private final class Progress {
        long nextIndex = log.lastIndex() + 1;
        long matchIndex;
        long confirmedSequence;
        long contactNanos = world.nowNanos(); // when the last acknowledged request left
        boolean needsSnapshot;
    }

    private record Read(long sequence, long index, CompletableFuture<Long> confirmed) {}

    private final SimulatedGroup<?> group;
    private final DurableLog log;
    private final World world;
    private final RaftSettings settings;
    private final long firstIndex;
    private final Map<RaftPeer, Progress> followers = new LinkedHashMap<>();
    private final Queue<Read> reads = new ArrayDeque<>();
    // The first change is that of the election.
    private @Nullable CompletableFuture<Void> change = new CompletableFuture<>();
    private @Nullable RaftPeer joining;
    private @Nullable RaftPeer successor;
    private long transferStartNanos;
    private boolean successorNotified;
    private boolean syncing;

    SimulatedLeader(SimulatedGroup<?> group) {
        this.group = group;
        this.log = group.log;
        this.world = group.process.world();
        this.settings = group.host.shared.settings();
        this.firstIndex = log.lastIndex() + 1;
        log.voters().all().stream()
                .filter(peer -> !peer.equals(group.self()))
                .forEach(peer -> followers.put(peer, new Progress()));
    }

    private Progress progressOf(RaftPeer peer) {
        return Objects.requireNonNull(followers.get(peer));
    }

    boolean isAlive(RaftPeer peer) {
        return peer.equals(group.self())
                || world.nowNanos() - progressOf(peer).contactNanos
                        <= group.host.electionNanos * 9 / 10;
    }

    boolean isLagging(RaftPeer peer) {
        return !peer.equals(group.self()) && progressOf(peer).matchIndex < group.commitIndex;
    }

    boolean isSendingSnapshot() {
        return followers.keySet().stream()
                .anyMatch(peer -> progressOf(peer).needsSnapshot && isAlive(peer));
    }

    boolean isTransferring() {
        return successor != null;
    }

    /** Appends the first entry. The store learns of the leadership when that is applied. */
    void start() {
        long term = log.term();
        appendConfiguration(log.voters(), () -> announce(term));
    }

    private void appendConfiguration(Voters voters, Runnable onApplied) {
        group.applier.configurationSteps.put(
                log.lastIndex() + 1,
                () -> {
                    onConfigurationApplied();
                    onApplied.run();
                });
        append(voters, new byte[0]);
    }

    /** Sends an entry before it is stored, so the followers alone can commit it. */
    void append(Voters voters, byte[] command) {
        log.add(new RaftRecord(log.lastIndex() + 1, log.term(), voters, command));
        broadcast();
        if (!syncing) {
            syncing = true;
            group.process.after(
                    world.between(World.MILLISECOND / 20, settings.maxSyncNanos()), this::sync);
        }
    }

    private void sync() {
        syncing = false;
        if (group.leadership == this) {
            log.sync();
            advance();
        }
    }

    void tick() {
        if (!log.voters().isQuorum(this::isAlive)) {
            group.follow(log.term(), null);
            return;
        }
        if (joining != null
                && (!isAlive(joining) || !group.applier.machine.differingStoreIds().isEmpty())) {
            followers.remove(joining);
            joining = null;
            endChange(new NotCaughtUpException("the peer does not respond"));
        }
        if (successor != null
                && world.nowNanos() - transferStartNanos >= group.host.electionNanos) {
            successor = null;
            world.reached("leader resumes after a failed transfer");
            long term = log.term();
            group.applier.execute(() -> announce(term));
        }
        broadcast();
    }

    private void announce(long term) {
        group.published.lead(
                term, group.isElected() && log.voters().current().equals(List.of(group.self())));
    }

    /** A removed peer receives entries until the leader has applied the final configuration. */
    private void broadcast() {
        followers.keySet().forEach(this::send);
    }

    private void send(RaftPeer peer) {
        long next = progressOf(peer).nextIndex;
        long previousTerm = log.termAt(next - 1);
        boolean isCompacted = next < log.firstIndex() || previousTerm == DurableLog.UNKNOWN_TERM;
        progressOf(peer).needsSnapshot = isCompacted;
        var request =
                new Append(
                        group.self(),
                        log.term(),
                        world.nextSequence(),
                        world.nowNanos(),
                        next - 1,
                        previousTerm,
                        isCompacted ? List.of() : log.from(next, settings.maxBatchEntries()),
                        group.commitIndex,
                        isCompacted ? log.snapshot() : null);
        group.send(peer, follower -> follower.onAppend(request));
    }

    /** The index is the last one that matches, or after a rejection the last one that may. */
    void onResponse(RaftPeer peer, Append request, boolean accepted, long index) {
        if (!followers.containsKey(peer)) {
            return; // SOFAJRaft has stopped its replicator
        }
        Progress progress = progressOf(peer);
        progress.contactNanos = Math.max(progress.contactNanos, request.sentNanos());
        progress.confirmedSequence = Math.max(progress.confirmedSequence, request.sequence());
        long before = progress.nextIndex;
        if (accepted) {
            progress.matchIndex = Math.max(progress.matchIndex, index);
            progress.nextIndex = progress.matchIndex + 1;
        } else if (request.previousIndex() == before - 1) {
            progress.nextIndex = index + 1;
        }
        if (progress.nextIndex != before && progress.nextIndex <= log.lastIndex()) {
            send(peer);
        }
        if (peer.equals(joining)
                && progress.matchIndex >= log.configurationAt(log.lastIndex()).index()) {
            joining = null;
            enterJoint(Stream.concat(log.voters().current().stream(), Stream.of(peer)).toList());
        }
        advance();
    }

    private void advance() {
        long committed = group.commitIndex;
        for (long index = Math.max(firstIndex, committed + 1);
                index <= log.lastIndex() && isStored(index);
                index++) {
            committed = index;
        }
        if (committed > Math.max(group.commitIndex, log.storedIndex())) {
            world.reached("entry committed before the leader stores it");
        }
        group.commit(committed);
        while (!reads.isEmpty() && isConfirmed(reads.element())) {
            Read read = reads.remove();
            group.process.execute(() -> read.confirmed().complete(read.index()));
        }
        if (successor != null
                && !successorNotified
                && progressOf(successor).matchIndex == log.lastIndex()) {
            successorNotified = true;
            sendTimeoutNow(successor);
        }
    }

    private boolean isStored(long index) {
        return log.voters()
                .isQuorum(peer ->
                        index
                                <= (peer.equals(group.self())
                                        ? log.storedIndex()
                                        : progressOf(peer).matchIndex));
    }

    /** SOFAJRaft asks only the new voters, and counts the leader even if it is not one of them. */
    private boolean isConfirmed(Read read) {
        List<RaftPeer> voters = log.voters().current();
        long responses =
                voters.stream()
                        .filter(peer ->
                                !peer.equals(group.self())
                                        && progressOf(peer).confirmedSequence > read.sequence())
                        .count();
        return responses + 1 > voters.size() / 2;
    }

    private void onConfigurationApplied() {
        if (group.leadership != this) {
            return;
        }
        if (log.voters().isJoint()) {
            appendConfiguration(new Voters(log.voters().current(), List.of()), () -> {});
            return;
        }
        followers.keySet().retainAll(log.voters().current());
        endChange(null);
        if (!log.voters().current().contains(group.self())) {
            wakeSuccessor();
            group.follow(log.term(), null);
        }
    }

    /** Another thread completes the future, possibly after the next change has started. */
    private void endChange(@Nullable RaftFailure failure) {
        CompletableFuture<Void> ended = change;
        change = null;
        if (ended != null) {
            group.process.execute(
                    failure == null
                            ? () -> ended.complete(null)
                            : () -> ended.completeExceptionally(failure));
        }
    }

    CompletableFuture<Long> confirmRead(boolean mayUseLease) {
        List<RaftPeer> voters = log.voters().current();
        if (voters.size() == 1) {
            return CompletableFuture.completedFuture(group.commitIndex);
        }
        if (group.commitIndex < firstIndex) {
            throw new GroupBusyException("the leader has not committed an entry");
        }
        if (mayUseLease
                && log.term() > group.host.shared.leaselessTerms().getOrDefault(group.region(), 0L)
                && voters.stream().filter(this::isAlive).count() > voters.size() / 2) {
            world.reached("read under a lease");
            return CompletableFuture.completedFuture(group.commitIndex);
        }
        Read read = new Read(world.nextSequence(), group.commitIndex, new CompletableFuture<>());
        reads.add(read);
        broadcast();
        group.process.after(
                SimulatedGroup.ELECTION_NANOS / 2,
                () -> {
                    if (reads.remove(read)) {
                        read.confirmed()
                                .completeExceptionally(
                                        new GroupBusyException(
                                                "no quorum has confirmed the read",
                                                RejectionReason.NO_QUORUM));
                    }
                });
        return read.confirmed();
    }

    CompletableFuture<Void> setVoter(RaftPeer peer, boolean votes) {
        checkNotChanging();
        List<RaftPeer> voters = log.voters().current();
        if (voters.contains(peer) == votes) {
            return CompletableFuture.completedFuture(null);
        }
        if (!votes && voters.size() == 1) {
            throw new GroupBusyException("the last voter cannot be removed");
        }
        CompletableFuture<Void> started = new CompletableFuture<>();
        change = started;
        if (votes) {
            followers.put(peer, new Progress());
            joining = peer;
            send(peer);
        } else {
            enterJoint(voters.stream().filter(each -> !each.equals(peer)).toList());
        }
        return started;
    }

    private void enterJoint(List<RaftPeer> next) {
        group.trace("changes the voters to " + next);
        appendConfiguration(new Voters(next, log.voters().current()), () -> {});
    }

    /** Without a target, chooses a live follower, or else the one with the longest log. */
    void transferTo(@Nullable RaftPeer target) {
        checkNotChanging();
        List<RaftPeer> alive = followers.keySet().stream().filter(this::isAlive).toList();
        RaftPeer peer = target;
        if (peer == null) {
            peer =
                    alive.isEmpty() || alive.size() == followers.size()
                            ? mostAdvancedFollower()
                            : world.pick(alive);
        }
        if (!followers.containsKey(peer)) {
            throw new GroupBusyException("the target is not a voter");
        }
        successor = peer;
        successorNotified = false;
        transferStartNanos = world.nowNanos();
        group.applier.execute(() -> group.published.follow(null, log.term()));
        advance();
    }

    private @Nullable RaftPeer mostAdvancedFollower() {
        return followers.keySet().stream()
                .filter(log.voters().all()::contains)
                .max(Comparator.comparingLong(peer -> progressOf(peer).nextIndex))
                .orElse(null);
    }

    /** Starts an election at once, because this leader is closed or removed. */
    void wakeSuccessor() {
        RaftPeer next = mostAdvancedFollower();
        if (next != null) {
            sendTimeoutNow(next);
        }
    }

    private void sendTimeoutNow(RaftPeer peer) {
        long term = log.term();
        group.send(peer, follower -> follower.elections.onTransfer(term));
    }

    private void checkNotChanging() {
        if (change != null) {
            throw new GroupBusyException(
                    "the configuration is changing", RejectionReason.CONFLICTING_CHANGE);
        }
    }

    void end() {
        log.sync();
        group.applier.onStepDown();
        endChange(new RaftOutcomeUnknownException("the leader has stepped down"));
    }
}
