package io.flaredb.server.request;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CasScanResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.contention.KeyReservations;
import io.flaredb.server.contention.ReservingRead;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionRouter;
import io.flaredb.server.write.PendingWrite;
import io.flaredb.server.write.WriteCaller;
import io.flaredb.server.write.WritePipeline;
import java.util.List;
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
    private final WritePipeline writes;
    private final ReadHandler reads;
    private final KeyReservations reservations;

    ReservingReadHandler(
            RegionRouter router,
            WritePipeline writes,
            ReadHandler reads,
            KeyReservations reservations) {
        this.router = router;
        this.writes = writes;
        this.reads = reads;
        this.reservations = reservations;
    }

    private record Call<R>(
            LeaderTenure tenure,
            RegionContext target,
            KvOperation.Read<R> read,
            ReservingRead reserving,
            InFlightRequest<R> request) {}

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
        String user = request.user();
        if (target.getPriority().getDurationMs() == 0) {
            reservations.release(
                    tenure.transactions(), target.getPriority().getTimestamp(), user, List.of());
            reads.read(target, read, request);
            return;
        }
        ReservingRead reserving =
                reservations.beginRead(
                        tenure,
                        target.getPriority(),
                        user,
                        mayWrite,
                        request.context()::isCancelled);
        var call = new Call<>(tenure, target, read, reserving, request);
        if (read.scope() instanceof KeyScope.ScanRange range) {
            scan(call, range, null, 1);
        } else {
            reserve(call, read.footprint(), 0, () -> run(call, request::succeed));
        }
    }

    private <R> void run(Call<R> call, Consumer<R> onResponse) {
        // This may be a Raft thread.
        reads.read(call.target(), call.read(), call.request(), false, onResponse);
    }

    private <R> void scan(
            Call<R> call, KeyScope.ScanRange range, @Nullable KeyRange reserved, int attempt) {
        run(
                call,
                page -> {
                    KeyRange covered =
                            coveredRange(range, call.read().maxKeys(), (CasScanResponse) page);
                    if (attempt == MAX_SCAN_READS
                            || (reserved != null && covered.intersect(reserved).equals(covered))) {
                        call.request().succeed(page);
                        return;
                    }
                    int sizeBytes = covered.startInclusive().size() + covered.endExclusive().size();
                    Runnable readAgain = () -> scan(call, range, covered, attempt + 1);
                    reserve(call, Footprint.reading(covered), sizeBytes, readAgain);
                });
    }

    /**
     * A scan that has reached its limit depends on nothing beyond its last key. Any other page,
     * including one of the maximum size, may be followed by the next, and must leave no gap.
     */
    private static KeyRange coveredRange(KeyScope.ScanRange scan, int limit, CasScanResponse page) {
        KeyRange range = scan.range();
        Bytes bound;
        if (page.getEntriesCount() == limit && limit < SizeLimits.MAX_BATCH_ENTRIES) {
            Bytes last = Bytes.wrap(page.getEntries(limit - 1).getKey().toByteArray());
            bound = scan.reverse() ? last : last.next();
        } else if (page.hasResumeKey()) {
            bound = Bytes.wrap(page.getResumeKey().toByteArray());
        } else {
            return range;
        }
        return scan.reverse()
                ? new KeyRange(bound, range.endExclusive())
                : new KeyRange(range.startInclusive(), bound);
    }

    private void reserve(Call<?> call, Footprint keys, int extraBytes, Runnable next) {
        int sizeBytes = call.read().retainedBytes() + extraBytes;
        var reserved =
                reservations
                        .reserve(call.tenure().transactions(), call.reserving(), keys, sizeBytes)
                        .thenCompose(mayChange -> awaitEarlierWrites(call.tenure(), mayChange));
        call.request().continueAfter(reserved, ordered -> next.run());
    }

    /**
     * Completes when all earlier proposals have been applied. Without this barrier, a write in
     * flight would change a key just after its reserving read. A failed barrier costs at most one
     * conflict, and the read detects a lost leadership itself.
     */
    private CompletableFuture<Boolean> awaitEarlierWrites(LeaderTenure tenure, boolean mayChange) {
        return !mayChange || tenure.peer().proposer().isIdle()
                ? CompletableFuture.completedFuture(true)
                : Futures.settled(
                        writes.submit(new PendingWrite(tenure, NO_OP, WriteCaller.STORE)));
    }
}
