package io.flaredb.server.request;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.admission.WriteAdmission;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.transaction.LockWaitQueue;
import io.flaredb.server.transaction.ReservingRead;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Executes the reads of transactions and updates with priority, which reserve their keys first.
 *
 * <p>A scan reserves only the part of its range that it reads, which is known only afterwards. It
 * therefore reads, reserves that part and reads again, until the result lies within the reserved
 * part. Never blocks. Thread-safe.
 */
final class ReservingReadHandler {
    /** These reads need the read permission for all that they reserve. */
    static final Set<KvMethod<?, ?>> METHODS =
            Set.of(KvMethod.CAS_GET, KvMethod.CAS_BATCH_GET, KvMethod.CAS_SCAN);

    /** The last read of a scan is returned even if it exceeds the reserved part. */
    private static final int MAX_SCAN_READS = 5;

    private static final RaftCommand.Write NO_OP =
            new RaftCommand.Write(new Command.DeleteCommitRecords(List.of()));

    private final RegionRouter router;
    private final WriteAdmission admission;
    private final ReadHandler reads;
    private final LockWaitQueue lockWaits;

    ReservingReadHandler(
            RegionRouter router,
            WriteAdmission admission,
            ReadHandler reads,
            LockWaitQueue lockWaits) {
        this.router = router;
        this.admission = admission;
        this.reads = reads;
        this.lockWaits = lockWaits;
    }

    <R> void read(
            RegionContext target,
            KvOperation.Read<R> read,
            boolean mayWrite,
            InFlightRequest<R> request) {
        LeaderTenure tenure;
        try {
            tenure = router.tenure(target);
            read.scope().checkWithin(tenure.peer());
        } catch (RuntimeException e) {
            request.fail(e);
            return;
        }
        String user = request.context().caller().userName();
        if (target.getPriority().getDurationMs() == 0) {
            lockWaits.release(
                    tenure.transactions(), target.getPriority().getTimestamp(), user, List.of());
            reads.read(target, read, request);
            return;
        }
        ReservingRead reserving =
                lockWaits.beginRead(
                        target.getPriority(),
                        user,
                        mayWrite,
                        request.context()::isCancelled,
                        tenure::checkIsCurrent);
        var execution = new Execution<>(tenure, target, read, reserving, request);
        if (read.coveredRange() == null) {
            execution.reserve(read.footprint(), 0, () -> execution.run(request::succeed));
        } else {
            execution.scan(null, 1);
        }
    }

    /**
     * Completes when all earlier proposals have been applied. Without this barrier, a write in
     * flight would change a key just after its reserving read. A failed barrier costs at most one
     * conflict, and the read detects a lost leadership itself.
     */
    private CompletableFuture<Boolean> awaitEarlierWrites(LeaderTenure tenure, boolean mayChange) {
        return !mayChange || tenure.peer().proposer().isIdle()
                ? CompletableFuture.completedFuture(true)
                : admission
                        .propose(tenure, NO_OP, WriteAdmission.UNBATCHED, null, unused -> true)
                        .exceptionally(unused -> true);
    }

    /** The steps of one request. */
    private final class Execution<R> {
        private final LeaderTenure tenure;
        private final RegionContext target;
        private final KvOperation.Read<R> read;
        private final ReservingRead reserving;
        private final InFlightRequest<R> request;

        Execution(
                LeaderTenure tenure,
                RegionContext target,
                KvOperation.Read<R> read,
                ReservingRead reserving,
                InFlightRequest<R> request) {
            this.tenure = tenure;
            this.target = target;
            this.read = read;
            this.reserving = reserving;
            this.request = request;
        }

        void run(Consumer<R> onResponse) {
            reads.read(target, read, request, false, onResponse); // this may be a Raft thread
        }

        void scan(@Nullable KeyRange reserved, int attempt) {
            run(response -> {
                KeyRange covered = Objects.requireNonNull(read.coveredRange()).apply(response);
                if (attempt == MAX_SCAN_READS
                        || (reserved != null && covered.intersect(reserved).equals(covered))) {
                    request.succeed(response);
                    return;
                }
                reserve(
                        Footprint.reading(covered),
                        covered.startInclusive().size() + covered.endExclusive().size(),
                        () -> scan(covered, attempt + 1));
            });
        }

        void reserve(Footprint keys, int extraBytes, Runnable next) {
            lockWaits
                    .reserve(
                            tenure.transactions(),
                            reserving,
                            keys,
                            read.retainedBytes() + extraBytes)
                    .thenCompose(mayChange -> awaitEarlierWrites(tenure, mayChange))
                    .whenComplete((unused, failure) -> {
                        if (failure == null) {
                            next.run();
                        } else {
                            request.fail(failure);
                        }
                    });
        }
    }
}
