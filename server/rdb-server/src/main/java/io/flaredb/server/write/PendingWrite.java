package io.flaredb.server.write;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.session.DedupResult;
import io.flaredb.net.flow.Futures;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.contention.LockWaiter;
import io.flaredb.server.contention.WaitPolicy;
import io.flaredb.server.contention.WaitingRequest;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.write.WriteStage.Verdict;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A client's write between its arrival at the region's leader and its outcome. It has the log
 * entry, the next stage, and the resources that earlier stages have taken.
 *
 * <p>One thread at a time works on it. A stage that parks it hands it to the thread that ends the
 * wait, so the fields need no lock.
 */
public final class PendingWrite implements WaitingRequest {
    private static final Logger log = LoggerFactory.getLogger(PendingWrite.class);

    private final LeaderTenure tenure;
    private final RaftCommand.ClientCommand requested;

    private final WriteCaller caller;
    private final WaitPolicy policy;
    private final WriteStage extensionStage;
    private final CompletableFuture<DedupResult> outcome = new CompletableFuture<>();

    private List<WriteStage> stages = List.of();
    private int nextStage;

    private final Deque<Runnable> releases = new ArrayDeque<>(4);
    private RaftCommand.ClientCommand entry;
    private int sizeBytes;
    private @Nullable ApplyResult applied;
    private @Nullable RejectionReason blockedBy;

    /** Its place among the requests that wait for keys. A blocked write keeps it. */
    @Nullable LockWaiter place;

    /** Creates a write that has no priority and belongs to no extension. */
    public PendingWrite(LeaderTenure tenure, RaftCommand.ClientCommand entry, WriteCaller caller) {
        this(tenure, entry, caller, WaitPolicy.DEFAULT, WriteStage.NONE);
    }

    /**
     * Creates a write.
     *
     * @param tenure the one whose range the caller has checked. The write takes effect in no other.
     * @param extensionStage orders the write among those of its extension
     */
    public PendingWrite(
            LeaderTenure tenure,
            RaftCommand.ClientCommand entry,
            WriteCaller caller,
            WaitPolicy policy,
            WriteStage extensionStage) {
        this.tenure = tenure;
        this.requested = entry;
        this.entry = entry;
        this.sizeBytes = RaftCommandCodec.sizeOf(entry);
        this.caller = caller;
        this.policy = policy;
        this.extensionStage = extensionStage;
    }

    void start(List<WriteStage> all) {
        stages = all;
        resume();
    }

    /** Runs the remaining stages on this thread, until one parks or rejects the write. */
    @Override
    public void resume() {
        DedupResult result;
        try {
            while (nextStage < stages.size()) {
                switch (stages.get(nextStage++).enter(this)) {
                    case PASS -> {}
                    case RESTART -> restart();
                    case PARKED -> {
                        return;
                    }
                }
            }
            result = ((ApplyResult.Completed) applied()).outcome();
        } catch (RuntimeException | Error e) {
            reject(e);
            return;
        }
        releaseAll();
        outcome.complete(result);
    }

    @Override
    public void reject(Throwable failure) {
        releaseAll();
        outcome.completeExceptionally(RegionErrors.of(region(), failure));
    }

    @Override
    public CompletableFuture<DedupResult> outcome() {
        return outcome;
    }

    /**
     * Parks the write unless a future has already succeeded. Its failure rejects the write.
     *
     * @param onResult runs before the next stage, and must not throw
     */
    public <T> Verdict parkUntil(CompletableFuture<T> wait, Consumer<? super T> onResult) {
        if (Futures.hasSucceeded(wait)) {
            onResult.accept(wait.resultNow());
            return Verdict.PASS;
        }
        wait.whenComplete((result, failure) -> {
            if (failure == null) {
                onResult.accept(result);
                resume();
            } else {
                reject(failure);
            }
        });
        return Verdict.PARKED;
    }

    public Verdict parkUntil(CompletableFuture<?> wait) {
        return parkUntil(wait, _ -> {});
    }

    /** Registers the release of a resource. The releases run in reverse order. */
    public void onAttemptEnd(Runnable release) {
        releases.push(release);
    }

    private void releaseAll() {
        while (!releases.isEmpty()) {
            try {
                releases.pop().run();
            } catch (RuntimeException
                    | Error e) { // the others would leak, and the caller would hang
                log.error("cannot release a resource of a write", e);
            }
        }
    }

    private void restart() {
        releaseAll();
        setEntry(requested);
        applied = null;
        nextStage = 0;
    }

    void setBlockedBy(RejectionReason reason) {
        blockedBy = reason;
    }

    /**
     * Returns why the state machine has blocked the last attempt, or null. The stage that receives
     * a reason must park or reject the write, because later stages receive null.
     */
    public @Nullable RejectionReason takeBlockedBy() {
        RejectionReason reason = blockedBy;
        blockedBy = null;
        return reason;
    }

    /** Logs another command under the same request ID, in this attempt. */
    void replaceCommand(Command command) {
        setEntry(
                entry instanceof RaftCommand.IdempotentWrite once
                        ? new RaftCommand.IdempotentWrite(once.id(), once.nowMillis(), command)
                        : new RaftCommand.Write(command));
    }

    private void setEntry(RaftCommand.ClientCommand value) {
        entry = value;
        sizeBytes = RaftCommandCodec.sizeOf(value);
    }

    void setApplied(ApplyResult result) {
        applied = result;
    }

    boolean isApplied() {
        return applied != null;
    }

    ApplyResult applied() {
        return Objects.requireNonNull(applied);
    }

    RaftCommand.ClientCommand entry() {
        return entry;
    }

    /** Returns null if the entry only looks up the result of an earlier write. */
    @Nullable Command command() {
        return entry instanceof RaftCommand.ClientWrite write ? write.command() : null;
    }

    LeaderTenure tenure() {
        return tenure;
    }

    public RegionPeer region() {
        return tenure.peer();
    }

    /** Returns the size of the encoded entry. */
    public int sizeBytes() {
        return sizeBytes;
    }

    public WriteCaller caller() {
        return caller;
    }

    WaitPolicy policy() {
        return policy;
    }

    WriteStage extensionStage() {
        return extensionStage;
    }
}
