package io.flaredb.it.simulation.raft;

import io.flaredb.it.simulation.world.SimulatedThread;
import io.flaredb.raft.Entry;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.group.CommitPositionWriter;
import io.flaredb.raft.group.StoredReplica;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.meta.ApplyState;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * The apply thread of a replica. It also runs the reports of leader changes, which therefore lag
 * like the entries.
 */
final class Applier<R> implements Executor {
    record Proposed<R>(@Nullable Object decoded, CompletableFuture<R> result) {}

    final StateMachine<R> machine;
    final NavigableMap<Long, Proposed<R>> proposals = new TreeMap<>(); // by log index

    /** The leader's next steps after its configuration entries, by log index. */
    final NavigableMap<Long, Runnable> configurationSteps = new TreeMap<>();

    /** As in SOFAJRaft, it advances only after all entries of a commit. */
    long appliedIndex;

    long applyingIndex;
    long replayEndIndex;

    private final SimulatedGroup<R> group;
    private final SimulatedThread thread;
    private final CommitPositionWriter commitPositions;
    private final NavigableMap<Long, CompletableFuture<Long>> reads = new TreeMap<>();
    private long startedIndex;
    private @Nullable AtomicLong queuedCommit; // the last task in the queue, if that is a commit

    Applier(SimulatedGroup<R> group, StoredReplica stored, StateMachine<R> machine) {
        this.group = group;
        this.machine = machine;
        this.commitPositions = new CommitPositionWriter(stored);
        this.thread = group.process.newSerialExecutor("apply");
    }

    @Override
    public void execute(Runnable task) {
        queuedCommit = null;
        thread.execute(task);
    }

    void stall(long nanos) {
        queuedCommit = null;
        thread.stall(nanos);
    }

    /** Applies the entries up to an index later. Adjacent commits in the queue are merged. */
    void onCommitted(long index) {
        if (queuedCommit != null) {
            queuedCommit.set(index);
            return;
        }
        AtomicLong commit = new AtomicLong(index);
        queuedCommit = commit;
        thread.execute(() -> {
            if (queuedCommit == commit) {
                queuedCommit = null;
            }
            applyThrough(commit.get());
        });
    }

    private void applyThrough(long index) {
        // A step-down from now on no longer affects these entries.
        Map<Long, Proposed<R>> own = removeThrough(proposals, index);
        Map<Long, Runnable> steps = removeThrough(configurationSteps, index);
        List<Entry> batch = new ArrayList<>();
        while (startedIndex < index) {
            RaftRecord entry = group.log.get(++startedIndex);
            Proposed<R> proposal = own.get(entry.index());
            if (entry.isConfiguration()) {
                apply(batch, own);
                if (entry.voters().isJoint()) { // SOFAJRaft reports no other configuration
                    group.published.setMembers(entry.voters());
                }
                steps.getOrDefault(entry.index(), () -> {}).run();
            } else if (entry.index() > group.host.engine.appliedIndex(group.region())) {
                Object decoded = proposal == null ? null : proposal.decoded();
                batch.add(new Entry(entry.index(), entry.term(), entry.command(), decoded));
            } else if (proposal != null) {
                group.process.world().fail("a proposal has an applied index: " + group);
            }
            if (batch.size() == group.host.shared.settings().maxBatchEntries()) {
                apply(batch, own);
            }
        }
        apply(batch, own);
        advanceTo(index);
        group.snapshots.saveIfDue();
    }

    private static <T> Map<Long, T> removeThrough(NavigableMap<Long, T> values, long index) {
        Map<Long, T> removed = new TreeMap<>(values.headMap(index, true));
        values.headMap(index, true).clear();
        return removed;
    }

    /** Records that the state machine has everything up to an index, and releases the reads. */
    void advanceTo(long index) {
        appliedIndex = Math.max(appliedIndex, index);
        startedIndex = Math.max(startedIndex, index);
        removeThrough(reads, index).forEach((readIndex, read) -> read.complete(readIndex));
    }

    private void apply(List<Entry> batch, Map<Long, Proposed<R>> own) {
        if (batch.isEmpty()) {
            return;
        }
        if (batch.size() > 1) {
            group.process.world().reached("entries applied in one batch");
        }
        applyingIndex = batch.getFirst().index();
        List<R> results = machine.apply(List.copyOf(batch));
        if (machine.replaysWithoutLeader() && batch.getLast().index() > replayEndIndex) {
            commitPositions.save(batch.getLast());
        }
        FailPoint.RESPONDING.reached();
        ApplyState after = group.host.engine.applyState(group.region());
        for (int i = 0; i < batch.size(); i++) {
            long index = batch.get(i).index();
            group.host.shared.listener().onApplied(group.region(), index, results.get(i), after);
            Proposed<R> proposal = own.get(index);
            if (proposal != null) {
                proposal.result().complete(results.get(i));
            }
        }
        applyingIndex = 0;
        batch.clear();
    }

    CompletableFuture<Long> awaitApplied(long index) {
        return index <= appliedIndex
                ? CompletableFuture.completedFuture(index)
                : reads.computeIfAbsent(index, _ -> new CompletableFuture<>());
    }

    /** Fails even the committed proposals, if this thread has not started on them. */
    void onStepDown() {
        var unknown = new RaftOutcomeUnknownException("the leader has stepped down");
        for (Proposed<R> each : proposals.values()) {
            group.process.execute(() -> each.result().completeExceptionally(unknown));
        }
        proposals.clear();
        configurationSteps.clear();
    }

    /** Applies the committed entries, and fails the reads that wait for others. */
    void close() {
        thread.drain();
        var stopped = new GroupBusyException("the replica has stopped");
        removeThrough(reads, Long.MAX_VALUE)
                .values()
                .forEach(read -> read.completeExceptionally(stopped));
    }
}
