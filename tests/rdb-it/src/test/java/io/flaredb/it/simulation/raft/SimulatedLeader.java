package io.flaredb.it.simulation.raft;

import io.flaredb.it.simulation.world.World;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.NotCaughtUpException;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The state of a leader during one term: replication, reads, configuration changes and transfers.
 */
final class SimulatedLeader {
    private static final int MAX_ENTRIES = 32;

    /**
     * An AppendEntries request, or the offer of a snapshot.
     *
     * @param sequence orders the request with the reads that its response confirms
     */
    record Append(
            RaftPeer leader,
            long term,
            long sequence,
            long previousIndex,
            long previousTerm,
            List<RaftRecord> entries,
            long commitIndex,
            @Nullable RaftRecord snapshot) {}

    private final class Progress {
        long nextIndex = log.lastIndex() + 1;
        long matchIndex;
        long confirmedSequence;
        long respondedNanos = world.nowNanos();
    }

    private record Read(long sequence, long index, CompletableFuture<Long> confirmed) {}

    private final SimulatedGroup<?> group;
    private final DurableLog log;
    private final World world;
    private final long firstIndex;
    private final Map<RaftPeer, Progress> followers = new LinkedHashMap<>();
    private final Queue<Read> reads = new ArrayDeque<>();
    private CompletableFuture<Void> change =
            new CompletableFuture<>(); // first, that of the election
    private @Nullable RaftPeer joining;
    private @Nullable RaftPeer successor;
    private long transferEndNanos;
    private boolean successorNotified;
    long sinceNanos;

    SimulatedLeader(SimulatedGroup<?> group) {
        this.group = group;
        this.log = group.log;
        this.world = group.process.world();
        this.firstIndex = log.lastIndex() + 1;
        log.voters().all().stream()
                .filter(peer -> !peer.equals(group.self()))
                .forEach(peer -> followers.put(peer, new Progress()));
    }

    private Progress progressOf(RaftPeer peer) {
        return Objects.requireNonNull(followers.get(peer));
    }

    private boolean isQuorum(Predicate<Progress> agrees) {
        return log.voters()
                .isQuorum(peer -> peer.equals(group.self()) || agrees.test(progressOf(peer)));
    }

    boolean isAlive(RaftPeer peer) {
        return peer.equals(group.self())
                || world.nowNanos() - progressOf(peer).respondedNanos
                        < SimulatedGroup.ELECTION_NANOS * 9 / 10;
    }

    boolean isTransferring() {
        return successor != null;
    }

    void append(Voters voters, byte[] command) {
        log.append(List.of(new RaftRecord(log.lastIndex() + 1, log.term(), voters, command)));
        broadcast();
        advance();
    }

    void tick() {
        if (!log.voters().isQuorum(this::isAlive)) {
            group.follow(log.term(), null);
            return;
        }
        if (joining != null && !isAlive(joining)) {
            followers.remove(joining);
            joining = null;
            change.completeExceptionally(new NotCaughtUpException("the peer does not respond"));
        }
        if (successor != null && world.nowNanos() >= transferEndNanos) {
            successor = null;
            world.reached("leader resumes after a failed transfer");
            announce();
        }
        broadcast();
    }

    private void announce() {
        sinceNanos = world.nowNanos();
        group.applier.reportLeader(group.self(), log.term());
    }

    /** A removed peer receives entries until the leader has applied the final configuration. */
    private void broadcast() {
        followers.keySet().forEach(this::send);
    }

    private void send(RaftPeer peer) {
        long next = progressOf(peer).nextIndex;
        long previousTerm = log.termAt(next - 1);
        boolean isCompacted = next < log.firstIndex() || previousTerm == DurableLog.UNKNOWN_TERM;
        var request =
                new Append(
                        group.self(),
                        log.term(),
                        world.nextSequence(),
                        next - 1,
                        previousTerm,
                        isCompacted ? List.of() : log.from(next, MAX_ENTRIES),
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
        progress.respondedNanos = world.nowNanos();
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
        long before = group.commitIndex;
        long committed = before;
        for (long index = Math.max(firstIndex, before + 1);
                index <= log.lastIndex() && isStored(index);
                index++) {
            committed = index;
        }
        group.commit(committed);
        if (before < firstIndex && committed >= firstIndex) {
            announce();
        }
        long configuration = log.configurationAt(log.lastIndex()).index();
        if (before < configuration && configuration <= committed) {
            group.applier.thread.execute(this::onConfigurationApplied);
        }
        while (!reads.isEmpty()
                && isQuorum(each -> each.confirmedSequence > reads.element().sequence())) {
            Read read = reads.remove();
            group.process.execute(() -> read.confirmed().complete(read.index()));
        }
        if (successor != null
                && !successorNotified
                && progressOf(successor).matchIndex == log.lastIndex()) {
            successorNotified = true;
            long term = log.term();
            group.send(successor, follower -> follower.elections.onTransfer(term));
        }
    }

    private boolean isStored(long index) {
        return isQuorum(each -> each.matchIndex >= index);
    }

    private void onConfigurationApplied() {
        if (group.leadership != this) {
            return;
        }
        if (log.voters().isJoint()) {
            append(new Voters(log.voters().current(), List.of()), new byte[0]);
            return;
        }
        followers.keySet().retainAll(log.voters().current());
        change.complete(null);
        if (!log.voters().current().contains(group.self())) {
            group.follow(log.term(), null);
        }
    }

    CompletableFuture<Long> confirmRead() {
        if (group.commitIndex < firstIndex) {
            throw new GroupBusyException("the leader has not committed an entry");
        }
        Read read = new Read(world.nextSequence(), group.commitIndex, new CompletableFuture<>());
        reads.add(read);
        broadcast();
        advance();
        return read.confirmed();
    }

    CompletableFuture<Void> setVoter(RaftPeer peer, boolean votes) {
        checkNotChanging();
        List<RaftPeer> voters = log.voters().current();
        if (voters.contains(peer) != votes) {
            change = new CompletableFuture<>();
            if (votes) {
                followers.put(peer, new Progress());
                joining = peer;
                send(peer);
            } else {
                enterJoint(voters.stream().filter(each -> !each.equals(peer)).toList());
            }
            return change;
        }
        return CompletableFuture.completedFuture(null);
    }

    private void enterJoint(List<RaftPeer> next) {
        group.trace("changes the voters to " + next);
        append(new Voters(next, log.voters().current()), new byte[0]);
    }

    void transferTo(RaftPeer peer) {
        checkNotChanging();
        if (!followers.containsKey(peer)) {
            throw new GroupBusyException("the target is not a voter");
        }
        successor = peer;
        successorNotified = false;
        transferEndNanos = world.nowNanos() + SimulatedGroup.ELECTION_NANOS;
        group.applier.reportLeader(null, log.term());
        advance();
    }

    private void checkNotChanging() {
        if (!change.isDone()) {
            throw new GroupBusyException("the configuration is changing");
        }
    }

    void end() {
        group.applier.failProposals();
        group.process.execute(() -> {
            change.completeExceptionally(
                    new RaftOutcomeUnknownException("the leader has stepped down"));
            reads.forEach(
                    read -> read.confirmed().completeExceptionally(new NotLeaderException(null)));
        });
    }
}
