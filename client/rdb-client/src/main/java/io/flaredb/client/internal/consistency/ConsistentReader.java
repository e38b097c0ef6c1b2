package io.flaredb.client.internal.consistency;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionContext;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs a scan, count or batch get of CAS keys so that it returns one state. It validates the read,
 * repeats it if it is invalid, and finally falls back to a snapshot. Only the snapshot needs the
 * PD. Thread-safe.
 */
public final class ConsistentReader {
    /** Repeating a read of up to this many keys costs much less than a pause of the writes. */
    private static final int SMALL_READ_KEYS = 1_000;

    private static final int SMALL_READ_REPEATS = 7;
    private static final int LARGE_READ_REPEATS = 1;

    private final KvSender kv;
    private final RegionContext user;
    private final SnapshotBatcher snapshots;
    private final RetryLoop retry;
    private final ClientMetrics metrics;

    /**
     * Creates the service.
     *
     * @param kv sends linearizable reads, and never blocks
     * @param user the user for whom {@code kv} forwards requests, or an empty context
     */
    public ConsistentReader(
            KvSender kv,
            RegionContext user,
            SnapshotBatcher snapshots,
            RetryLoop retry,
            ClientMetrics metrics) {
        this.kv = kv;
        this.user = user;
        this.snapshots = snapshots;
        this.retry = retry;
        this.metrics = metrics;
    }

    /**
     * Returns the result of a run that has seen one state.
     *
     * @param first sends the first run. Unlike {@link #kv}, it may read on the calling thread.
     * @param deadlines returns the deadline of each step
     * @param read sends only {@link ReadValidator#METHODS}, and may run several times
     */
    public <T> CompletableFuture<T> read(
            KvSender first,
            Supplier<Deadline> deadlines,
            Function<KvSender, CompletableFuture<T>> read) {
        return new ConsistentRead<>(this, deadlines, read).start(first);
    }

    /** Opens a snapshot, and waits while too many are open. The caller must release it. */
    public CompletableFuture<SharedSnapshot> openSnapshot(KeyRange range, Deadline deadline) {
        return retry.run(deadline, () -> tryOpenSnapshot(range, deadline));
    }

    private CompletableFuture<SharedSnapshot> tryOpenSnapshot(KeyRange range, Deadline deadline) {
        return Futures.mapFailure(
                snapshots.open(kv, user, range, deadline),
                failure ->
                        switch (failure) {
                            case RequestRejectedException _ ->
                                    new RetryableException(describe(failure), 0, failure);
                            case UnavailableException _ ->
                                    new UnavailableException(describe(failure), failure);
                            default -> failure;
                        });
    }

    private static String describe(Throwable snapshotFailure) {
        return "the read needs a snapshot to be consistent, because its keys keep changing or are too many: "
                + snapshotFailure.getMessage();
    }

    /** The state of one call. Its steps run sequentially, so the fields need no lock. */
    private static final class ConsistentRead<T> {
        private final ConsistentReader reader;
        private final Supplier<Deadline> deadlines;
        private final Function<KvSender, CompletableFuture<T>> read;
        private int repeats;
        private int maxRepeats;

        /**
         * Spans the regions that the runs have read. With whole regions, readers of different keys
         * can share a snapshot, and a scan with a limit does not pause the rest of its range.
         */
        private @Nullable KeyRange span;

        ConsistentRead(
                ConsistentReader reader,
                Supplier<Deadline> deadlines,
                Function<KvSender, CompletableFuture<T>> read) {
            this.reader = reader;
            this.deadlines = deadlines;
            this.read = read;
        }

        CompletableFuture<T> start(KvSender first) {
            return validatedOr(first, () -> reader.retry.run(deadlines.get(), this::next));
        }

        private CompletableFuture<T> validatedOr(
                KvSender sender, Supplier<CompletableFuture<T>> otherwise) {
            ReadValidator validator = new ReadValidator(sender);
            return read.apply(validator)
                    .thenCompose(result ->
                            validator
                                    .validate(deadlines)
                                    .thenApply(valid ->
                                            valid ? Optional.of(result) : Optional.<T>empty()))
                    .thenCompose(validated -> {
                        if (validated.isPresent()) {
                            return CompletableFuture.completedFuture(validated.get());
                        }
                        onInvalid(validator);
                        return otherwise.get();
                    });
        }

        private void onInvalid(ReadValidator validator) {
            validator.regions().forEach(this::extendSpan);
            Deadline deadline = deadlines.get();
            boolean hasTime = deadline.remainingNanos() > deadline.timeoutNanos() / 4 * 3;
            if (!hasTime || !validator.canValidate()) {
                maxRepeats = 0;
            } else {
                boolean isSmall = validator.keyCount() <= SMALL_READ_KEYS;
                maxRepeats = isSmall ? SMALL_READ_REPEATS : LARGE_READ_REPEATS;
            }
        }

        private void extendSpan(KeyRange region) {
            KeyRange known = Objects.requireNonNullElse(span, region);
            boolean isUnbounded = known.endExclusive().isEmpty() || region.endExclusive().isEmpty();
            span =
                    new KeyRange(
                            Comparators.min(known.startInclusive(), region.startInclusive()),
                            isUnbounded
                                    ? Bytes.EMPTY
                                    : Comparators.max(known.endExclusive(), region.endExclusive()));
        }

        private CompletableFuture<T> next() {
            boolean inSnapshot = repeats >= maxRepeats;
            reader.metrics.readRepeated(inSnapshot);
            repeats++;
            if (!inSnapshot) {
                return validatedOr(reader.kv, this::next);
            }
            // If the snapshot fails, a validated run comes first. It may pass or extend the span.
            maxRepeats = repeats + 1;
            return reader.tryOpenSnapshot(Objects.requireNonNull(span), deadlines.get())
                    .thenCompose(this::readAndRelease);
        }

        private CompletableFuture<T> readAndRelease(SharedSnapshot snapshot) {
            CompletableFuture<T> result =
                    Futures.mapFailure(
                            Futures.started(() -> read.apply(snapshot.reads())),
                            // The request is valid, so the snapshot is lost or too narrow.
                            failure ->
                                    failure instanceof InvalidRequestException
                                            ? new RetryableException(describe(failure), 0, failure)
                                            : failure);
            return Futures.settled(result)
                    .thenCompose(_ -> snapshot.release())
                    .thenCompose(_ -> result);
        }
    }
}
