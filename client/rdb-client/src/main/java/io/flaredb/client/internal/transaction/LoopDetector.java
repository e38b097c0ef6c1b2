package io.flaredb.client.internal.transaction;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.net.flow.Deadline;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Ends a run that inconsistent reads have sent into a loop. Thread-safe.
 *
 * <p>A run reads each key at a different time, so it can see a cycle that was never committed. It
 * then reads the same keys again and again, and never reaches the commit that would notice. After
 * many repeated reads, this class compares the run's reads with the current data. A run that reads
 * each key once is never checked, and ends at the limits of a transaction.
 */
final class LoopDetector {
    private static final long FIRST_CHECK = 64;

    /** Makes the checks of a body that repeats its reads on purpose cheap. */
    private static final long CHECK_FACTOR = 4;

    private static final ScanOptions VERSIONS =
            ScanOptions.DEFAULT
                    .withKeysOnly(true)
                    .withLimit(SizeLimits.MAX_TRANSACTION_SCANNED_KEYS + 1);

    private final ReadWriteSet state;
    private final AsyncCasClient cas;
    private final Deadline deadline;
    private volatile boolean outdated;

    @GuardedBy("this")
    private long repeats;

    @GuardedBy("this")
    private long nextCheck = FIRST_CHECK;

    LoopDetector(ReadWriteSet state, AsyncCasClient cas, Deadline deadline) {
        this.state = state;
        this.cas = cas;
        this.deadline = deadline;
    }

    /** Returns whether a check has found a change, so that the run cannot commit. */
    boolean isOutdated() {
        return outdated;
    }

    /** Counts a repeated read, and completes when it may go on. Fails if the run is outdated. */
    CompletableFuture<Void> onRepeatedRead() {
        CompletableFuture<Void> checked =
                isCheckDue() ? check(state.reads()) : CompletableFuture.completedFuture(null);
        return checked.thenRun(() -> {
            if (outdated) {
                throw new UnavailableException(
                        "a key that the transaction has read has changed, so its body will run again");
            }
        });
    }

    private synchronized boolean isCheckDue() {
        boolean isDue = ++repeats == nextCheck;
        if (isDue) {
            nextCheck *= CHECK_FACTOR;
        }
        return isDue;
    }

    private CompletableFuture<Void> check(ReadWriteSet.Reads reads) {
        CompletableFuture<Long> digest = CompletableFuture.completedFuture(0L);
        for (var range : reads.ranges()) {
            digest =
                    digest.thenCompose(sum ->
                            cas.scanAll(range, VERSIONS, deadline)
                                    .thenApply(entries -> sum + ReadWriteSet.digestOf(entries)));
        }
        return digest.thenAcceptBoth(
                cas.readAll(reads.versions().keySet(), deadline),
                (sum, current) -> {
                    if (sum != reads.scanDigest() || !matches(reads.versions(), current)) {
                        outdated = true;
                    }
                });
    }

    private static boolean matches(Map<Bytes, Long> versions, Map<Bytes, VersionedValue> current) {
        return versions.entrySet().stream()
                .allMatch(read -> {
                    VersionedValue value = current.get(read.getKey());
                    return read.getValue() == (value == null ? 0 : value.version());
                });
    }
}
