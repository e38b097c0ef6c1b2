package io.flaredb.etcd.request;

import com.google.common.collect.Comparators;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.proto.limit.ProtocolTimeouts;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.contention.LockWaiter;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.write.PendingWrite;
import io.flaredb.server.write.WriteStage;
import io.flaredb.server.write.WriteStage.Verdict;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Parks the requests of one store in the {@link LargeWriteWaitList} of their region, for as long as
 * other requests wait for a lock. Transactions cannot lock the keys of a key space, but its large
 * writes block other requests. Thread-safe.
 */
public final class LargeWriteQueues {
    /** Not that of the waits for locks, so that a large write delays no request of another API. */
    private final MemoryBudget memory = new MemoryBudget(HeapBudget.LARGE_WRITE_WAITS);

    /** How a write enters the list. */
    public enum Scheduling {
        /** It waits only if the state machine blocks it. */
        IMMEDIATE,
        /** The pending write would block it, so proposing it would only fill the log. */
        BLOCKED,
        /** It waits for its turn. */
        EXPENSIVE
    }

    /** Returns the first stage of one write, which it lets wait at most once. */
    Stage stage(Scheduling scheduling) {
        return new Stage(scheduling);
    }

    public final class Stage implements WriteStage {
        private final Scheduling scheduling;
        private boolean hasWaited;

        private Stage(Scheduling scheduling) {
            this.scheduling = scheduling;
        }

        public Scheduling scheduling() {
            return scheduling;
        }

        @Override
        public Verdict enter(PendingWrite write) {
            RejectionReason blockedBy = write.takeBlockedBy();
            if (blockedBy == null && scheduling == Scheduling.IMMEDIATE) {
                return Verdict.PASS;
            }
            if (blockedBy != null && (hasWaited || blockedBy != RejectionReason.LARGE_WRITE)) {
                throw new BlockedException(blockedBy);
            }
            hasWaited = true;
            LargeWriteWaitList list = LargeWriteWaitList.of(write.region());
            var request =
                    requestOf(write.caller().user(), write.sizeBytes(), write.caller().timeout());
            return scheduling == Scheduling.EXPENSIVE
                    ? write.parkUntil(
                            list.awaitTurn(request), _ -> write.onAttemptEnd(list::endTurn))
                    : write.parkUntil(list.awaitEnd(request));
        }
    }

    /** Completes when the large write that has blocked a read ends. */
    CompletableFuture<?> awaitEnd(
            RegionPeer region, String user, int sizeBytes, @Nullable Duration timeout) {
        return LargeWriteWaitList.of(region).awaitEnd(requestOf(user, sizeBytes, timeout));
    }

    private LargeWriteWaitList.Request requestOf(
            String user, int sizeBytes, @Nullable Duration timeout) {
        Duration maxWait = ProtocolTimeouts.MAX_QUEUE_WAIT;
        return new LargeWriteWaitList.Request(
                memory,
                user,
                sizeBytes,
                timeout == null
                        ? maxWait
                        : Comparators.min(maxWait, LockWaiter.usablePartOf(timeout)));
    }
}
