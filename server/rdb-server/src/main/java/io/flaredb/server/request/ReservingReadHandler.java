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
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Executes the reads of transactions and updates with priority, which reserve their keys first.
 *
 * <p>A scan reserves only the part of its range that it reads, which is known only afterwards. It
 * therefore reads, reserves that part and reads again, until the result lies within the reserved
 * part. Never blocks. Thread-safe.
 */
final class ReservingReadHandler {
    /** After this many reads, a scan reserves its whole range until the next read has ended. */
    private static final int MAX_PARTIAL_READS = 4;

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
        var reserver =
                lockWaits.newReserver(
                        tenure.transactions(),
                        target.getPriority(),
                        mayWrite,
                        request.context()::isCancelled);
        if (read.footprint().ranges().isEmpty()) {
            readAfter(
                    reserver.reserve(read.footprint(), read.retainedBytes()),
                    tenure,
                    target,
                    read,
                    request);
        } else {
            reads.read(target, read, new Scan<>(tenure, target, read, reserver, request));
        }
    }

    private <R> void readAfter(
            CompletableFuture<Boolean> reservation,
            LeaderTenure tenure,
            RegionContext target,
            KvOperation.Read<R> read,
            ReadRequest<R> request) {
        reservation
                .thenCompose(mayChange ->
                        mayChange
                                ? awaitEarlierWrites(tenure)
                                : CompletableFuture.completedFuture(true))
                .whenComplete((unused, failure) -> {
                    if (failure == null) {
                        reads.read(target, read, request, false); // this may be a Raft thread
                    } else {
                        request.fail(failure);
                    }
                });
    }

    /**
     * Completes when all earlier proposals have been applied. Without this barrier, a write in
     * flight would change a key just after its reserving read. A failed barrier costs at most one
     * conflict, and the read detects a lost leadership itself.
     */
    private CompletableFuture<Boolean> awaitEarlierWrites(LeaderTenure tenure) {
        return tenure.peer().proposer().isIdle()
                ? CompletableFuture.completedFuture(true)
                : admission
                        .propose(tenure, NO_OP, WriteAdmission.UNBATCHED, null, unused -> true)
                        .exceptionally(unused -> true);
    }

    /** Receives the reads of one scan. They run in sequence, so the fields need no lock. */
    private final class Scan<R> implements ReadRequest<R> {
        private final LeaderTenure tenure;
        private final RegionContext target;
        private final KvOperation.Read<R> read;
        private final LockWaitQueue.Reserver reserver;
        private final InFlightRequest<R> request;
        private @Nullable KeyRange reserved; // null during the first read
        private int completedReads;

        Scan(
                LeaderTenure tenure,
                RegionContext target,
                KvOperation.Read<R> read,
                LockWaitQueue.Reserver reserver,
                InFlightRequest<R> request) {
            this.tenure = tenure;
            this.target = target;
            this.read = read;
            this.reserver = reserver;
            this.request = request;
        }

        @Override
        public KvMethod<?, R> method() {
            return request.method();
        }

        @Override
        public RequestContext context() {
            return request.context();
        }

        @Override
        public void succeed(R response) {
            KeyRange whole = read.footprint().ranges().getFirst();
            KeyRange covered = Objects.requireNonNull(read.coveredRange()).apply(response);
            if (reserved != null) {
                KeyRange kept = covered.intersect(reserved);
                reserver.endScan(reserved, kept);
                if (kept.equals(covered) || reserved.equals(whole)) {
                    request.succeed(response);
                    return;
                }
            }
            KeyRange next = ++completedReads < MAX_PARTIAL_READS ? covered : whole;
            reserved = next;
            int sizeBytes = next.startInclusive().size() + next.endExclusive().size();
            readAfter(
                    reserver.reserve(Footprint.reading(next), read.retainedBytes() + sizeBytes),
                    tenure,
                    target,
                    read,
                    this);
        }

        @Override
        public void fail(Throwable exception) {
            abandon();
            request.fail(exception);
        }

        @Override
        public void fail(RequestFailure failure) {
            abandon();
            request.fail(failure);
        }

        private void abandon() {
            if (reserved != null) {
                reserver.endScan(reserved, null);
            }
        }
    }
}
