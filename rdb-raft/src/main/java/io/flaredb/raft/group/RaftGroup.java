package io.flaredb.raft.group;

import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftOptions;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.jraft.JRaftExecutors;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.snapshot.ExportableReplica;
import io.flaredb.raft.snapshot.SnapshotInstallRecovery;
import io.flaredb.shaded.jraft.Closure;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.closure.ReadIndexClosure;
import io.flaredb.shaded.jraft.conf.Configuration;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.Task;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.option.ReadOnlyOption;
import io.flaredb.storage.RegionId;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * This store's replica of a region, and through it the group: proposals, reads, members.
 *
 * <p>Thread-safe; nothing here blocks but {@link #close()}. Futures are completed on the group's
 * apply thread or on one that all groups share: whoever depends on one must not block. They fail
 * with a {@link RaftFailure}.
 *
 * @param <R> what an entry comes to, see {@link StateMachine#apply}
 */
public final class RaftGroup<R> implements ExportableReplica, AutoCloseable {
    /** How the library says that it has not begun a change of members. */
    static final String NOT_LEADER = "Not leader";

    private static final byte[] NO_CONTEXT = new byte[0];

    /** How long a read index is waited for. */
    private static final long READ_TIMEOUT_MILLIS = 2_000;

    private final RegionId region;
    private final RaftPeer self;
    private final RaftOptions options;
    private final StateMachine<R> machine;
    private final LongSupplier savedTerm; // the greatest that this replica has heard of
    private final Consumer<Throwable> onFatal;
    private final Runnable onClose;
    private final List<GroupListener> listeners = new CopyOnWriteArrayList<>();
    private final LeaderTransfers transfers;
    private final JRaftStatusMapper failures = new JRaftStatusMapper(this);

    private volatile GroupState state = new GroupState(GroupState.Role.FOLLOWER, null, 0);
    private volatile RaftConfiguration members = RaftConfiguration.UNKNOWN;
    private volatile boolean needed; // nobody comes to lead without this replica's vote
    private volatile long leadsSinceNanos; // of the last time it came to lead
    private volatile @Nullable Node node; // null: not started yet, or closed
    private final CompletableFuture<Void> ended = new CompletableFuture<>(); // when it is closed
    private @Nullable SnapshotInstallRecovery restore; // guarded by this; what must come first
    private boolean closed; // guarded by this

    /** How to read. */
    public enum Consistency {
        /** The leader asks a majority whether it still leads. */
        READ_INDEX,
        /**
         * The leader trusts that nobody else leads yet because a majority has answered it within
         * nine tenths of the election timeout: right as long as no clock runs away.
         */
        LEASE
    }

    RaftGroup(
            RegionId region,
            RaftPeer self,
            RaftOptions options,
            StateMachine<R> machine,
            LongSupplier savedTerm,
            Consumer<Throwable> onFatal,
            Runnable onClose) {
        this.region = region;
        this.self = self;
        this.transfers = new LeaderTransfers(self);
        this.options = options;
        this.machine = machine;
        this.savedTerm = savedTerm;
        this.onFatal = onFatal;
        this.onClose = onClose;
    }

    @Override
    public RegionId region() {
        return region;
    }

    /** This replica. */
    public RaftPeer self() {
        return self;
    }

    /** What is known at this moment. */
    public GroupState state() {
        return state;
    }

    /**
     * The members as of the last committed change; {@link RaftConfiguration#UNKNOWN} before the
     * first.
     */
    public RaftConfiguration members() {
        return members;
    }

    /**
     * The voters of the last configuration in the leader's log: of a change that is under way those
     * it leads to, who may vote already. Leader only.
     *
     * @throws NotLeaderException if this replica does not lead
     * @throws ClosedException if it does not run
     */
    public List<RaftPeer> voters() {
        return asLeader(Node::listPeers);
    }

    /**
     * Those of the {@link #voters} who have answered within nine tenths of an election timeout: to
     * be missing takes no more than a pause. Leader only.
     *
     * @return done when it has led for an election timeout; before, the dead would be counted in
     */
    public CompletableFuture<List<RaftPeer>> aliveVoters() {
        long leftNanos =
                leadsSinceNanos + options.timing().electionTimeout().toNanos() - System.nanoTime();
        return CompletableFuture.supplyAsync(
                () -> asLeader(Node::listAlivePeers),
                CompletableFuture.delayedExecutor(
                        leftNanos, TimeUnit.NANOSECONDS, JRaftExecutors::execute));
    }

    private List<RaftPeer> asLeader(Function<Node, List<PeerId>> question) {
        Node running = node;
        if (running == null || state.role() == GroupState.Role.FAILED) {
            throw failures.closed();
        }
        try {
            return question.apply(running).stream().map(PeerIdCodec::peer).toList();
        } catch (IllegalStateException e) {
            throw new NotLeaderException(state.leader());
        }
    }

    /** From now on; the listener is told the present state first, by the caller's thread. */
    public void listen(GroupListener listener) {
        listeners.add(listener);
        listener.stateChanged(state);
    }

    /**
     * Proposes an entry.
     *
     * @param bytes not copied: must not change
     * @param decoded what they were made of, which spares the state machine here decoding them;
     *     must not change either
     * @return what the state machine made of it, once it is on the disks of a majority and applied
     *     here. Fails with {@link NotLeaderException}, {@link GroupBusyException} or {@link
     *     ClosedException} if it surely has no effect, with {@link RaftOutcomeUnknownException} if
     *     that is not known.
     */
    public CompletableFuture<R> propose(byte[] bytes, @Nullable Object decoded) {
        Node running = node;
        if (running == null || state.role() == GroupState.Role.FAILED) {
            return CompletableFuture.failedFuture(failures.closed());
        }
        if (state.role() != GroupState.Role.LEADER) {
            return CompletableFuture.failedFuture(new NotLeaderException(state.leader()));
        }
        Proposal<R> proposal = new Proposal<>(this, bytes, decoded);
        try {
            running.apply(new Task(ByteBuffer.wrap(bytes), proposal));
        } catch (IllegalStateException | NullPointerException e) {
            // Thrown besides telling the proposal; or it has just ended, and has no queue any more.
            proposal.outcome().completeExceptionally(failures.closed());
        }
        if (node != running) { // it is closing, and the library may not look at this any more
            ended.thenRun(() -> proposal.run(new Status(RaftError.ESHUTDOWN, "it was closed")));
        }
        return proposal.outcome();
    }

    /** {@link #propose(byte[], Object)} of mere bytes. */
    public CompletableFuture<R> propose(byte[] bytes) {
        return propose(bytes, null);
    }

    /**
     * Whether what is applied here has every write that was ever answered, so that a read needs to
     * ask nobody: this replica leads, so has applied what it has answered and what there was before
     * it led; and it is the only voter, so that nobody else can have come to lead unless it has
     * stepped down first. It may lead again then, before it has applied that it stepped down.
     */
    public boolean isCurrent() {
        Node running = node;
        GroupState seen = state;
        return needed
                && running != null
                && seen.role() == GroupState.Role.LEADER
                && running.isLeader(false) // false from before it votes for another
                && savedTerm.getAsLong() == seen.term();
    }

    /**
     * Waits until this replica has applied everything that was committed when this was called, on
     * any replica: what is read from the engine afterwards is linearizable. Works on every replica;
     * followers ask the leader.
     *
     * @return the index that was waited for
     */
    public CompletableFuture<Long> readIndex(Consistency consistency) {
        Node running = node;
        if (running == null || state.role() == GroupState.Role.FAILED) {
            return CompletableFuture.failedFuture(failures.closed());
        }
        if (state.leader() == null) {
            return CompletableFuture.failedFuture(new NotLeaderException(null));
        }
        CompletableFuture<Long> read = new CompletableFuture<>();
        ReadIndexClosure closure =
                new ReadIndexClosure(READ_TIMEOUT_MILLIS) {
                    @Override
                    public void run(Status status, long index, byte[] context) {
                        if (status.isOk()) {
                            read.complete(index);
                        } else {
                            read.completeExceptionally(failures.of(status));
                        }
                    }
                };
        ReadOnlyOption how =
                switch (consistency) {
                    case READ_INDEX -> ReadOnlyOption.ReadOnlySafe;
                    case LEASE ->
                            transfers.wereAskedForIn(state.term()) || !holdsLease(running)
                                    ? ReadOnlyOption.ReadOnlySafe
                                    : ReadOnlyOption.ReadOnlyLeaseBased;
                };
        try {
            running.readIndex(how, NO_CONTEXT, closure);
        } catch (IllegalStateException e) {
            read.completeExceptionally(failures.closed());
        }
        return read;
    }

    /**
     * Returns whether a majority has responded within 90% of the election timeout, in which case no
     * other leader can have been elected.
     *
     * <p>JRaft's own lease check is not sufficient: a leader without followers holds an unlimited
     * lease, and keeps it after a configuration change until JRaft's next periodic check.
     */
    private static boolean holdsLease(Node node) {
        try {
            return node.listAlivePeers().size() > node.listPeers().size() / 2;
        } catch (IllegalStateException e) { // not the leader
            return false;
        }
    }

    /** Flushes this replica's records and cuts its log; costs the same whatever their size. */
    @Override
    public CompletableFuture<Void> snapshot() {
        return withNode(failures::of, (running, done) -> running.snapshot(done));
    }

    /** Adds a voter, once it has caught up. Leader only. */
    public CompletableFuture<Void> addPeer(RaftPeer peer) {
        return change(next -> {
            next.addPeer(PeerIdCodec.of(peer));
            return next;
        });
    }

    /**
     * Removes a voter, itself too; then it steps down. It goes into force before it is agreed upon:
     * if those who remain have no majority, the group never has a leader again. Leader only.
     */
    public CompletableFuture<Void> removePeer(RaftPeer peer) {
        return change(next -> {
            next.removePeer(PeerIdCodec.of(peer));
            return next;
        });
    }

    /**
     * Hands leadership to a member. Meanwhile proposals are refused as busy.
     *
     * @return done when the other leads; fails with {@link RaftOutcomeUnknownException} if it did
     *     not take over within an election timeout, then this one goes on; with {@link
     *     GroupBusyException} if it was not asked to, say while members are being changed
     */
    public CompletableFuture<Void> transferLeadership(RaftPeer to) {
        return transfer(to);
    }

    /**
     * Hands leadership to another member, see {@link LeaderTransfers#successor}; else as the above.
     */
    public CompletableFuture<Void> handOverLeadership() {
        return transfer(null);
    }

    private CompletableFuture<Void> transfer(@Nullable RaftPeer to) {
        Node running = node;
        if (running == null) {
            return CompletableFuture.failedFuture(failures.closed());
        }
        if (self.equals(to) && state.role() == GroupState.Role.LEADER) {
            return CompletableFuture.completedFuture(null);
        }
        PeerId name = to == null ? transfers.successor(running) : PeerIdCodec.of(to);
        return transfers.begin(
                to,
                state.term(),
                () -> {
                    Status status = running.transferLeadershipTo(name);
                    return status.isOk() ? null : failures.of(status);
                });
    }

    /**
     * Leaves the group for now: hands leadership over if it can, finishes what is committed, stops.
     * Proposals without an answer fail. Waits until all that is done; closing again does nothing.
     */
    @Override
    public void close() {
        SnapshotInstallRecovery before;
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            before = restore;
        }
        if (before != null) {
            before.close();
        }
        boolean interrupted = false;
        Node running = node;
        node = null;
        if (running != null) {
            running.shutdown();
        }
        while (running != null) {
            try {
                running.join();
                break;
            } catch (InterruptedException e) {
                interrupted = true; // the engine must not be closed under a running group
            }
        }
        become(new GroupState(GroupState.Role.FAILED, null, state.term()));
        ended.complete(null);
        onClose.run();
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Before this the group refuses everything. */
    void started(Node running) {
        node = running;
    }

    /** Takes {@link #started} back: the library refused. */
    void notStarted() {
        node = null;
    }

    /** The replica starts when this is done. */
    synchronized void startAfter(SnapshotInstallRecovery first) {
        restore = first;
        first.start();
    }

    @Override
    public StateMachine<R> machine() {
        return machine;
    }

    /** As of the last time it came to lead, or the members changed. */
    boolean isOnlyVoter() {
        return needed;
    }

    void become(GroupState next) {
        if (state.role() == GroupState.Role.FAILED) {
            return;
        }
        state = next;
        transfers.see(next);
        listeners.forEach(listener -> listener.stateChanged(next));
    }

    /** This replica leads, and the configuration it leads under is committed. */
    void leads(long term) {
        Node running = node;
        try {
            needed = running != null && running.listPeers().equals(List.of(PeerIdCodec.of(self)));
        } catch (IllegalStateException e) { // it does not lead any more
            needed = false;
        }
        leadsSinceNanos = System.nanoTime();
        become(new GroupState(GroupState.Role.LEADER, self, term));
    }

    /**
     * @param next with a change of several steps, from the first of them on: a majority of those
     *     before has agreed to ask a majority of these in all that follows
     */
    void membersChanged(RaftConfiguration next) {
        members = next;
        needed = next.voters().equals(List.of(self));
        listeners.forEach(listener -> listener.membersChanged(next));
    }

    void fail(Throwable cause) {
        become(new GroupState(GroupState.Role.FAILED, null, state.term()));
        onFatal.accept(cause);
    }

    private CompletableFuture<Void> change(UnaryOperator<Configuration> to) {
        return withNode(
                failures::ofChange,
                (running, done) -> {
                    if (!running.isLeader()) {
                        done.run(new Status(RaftError.EPERM, NOT_LEADER));
                        return;
                    }
                    running.changePeers(
                            to.apply(
                                    new Configuration(running.listPeers(), running.listLearners())),
                            done);
                });
    }

    private interface Asking {
        void ask(Node running, Closure done);
    }

    private CompletableFuture<Void> withNode(Function<Status, RaftFailure> failure, Asking asking) {
        Node running = node;
        if (running == null || state.role() == GroupState.Role.FAILED) {
            return CompletableFuture.failedFuture(failures.closed());
        }
        CompletableFuture<Void> answer = new CompletableFuture<>();
        Closure done =
                status -> {
                    if (status.isOk()) {
                        answer.complete(null);
                    } else {
                        answer.completeExceptionally(failure.apply(status));
                    }
                };
        try {
            asking.ask(running, done);
        } catch (IllegalArgumentException | IllegalStateException e) {
            answer.completeExceptionally(new GroupBusyException(String.valueOf(e.getMessage())));
        }
        return answer;
    }
}
