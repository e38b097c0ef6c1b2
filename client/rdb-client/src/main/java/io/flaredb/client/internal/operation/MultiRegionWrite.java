package io.flaredb.client.internal.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.spi.CrossRegionException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.WriteOutcomes;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Combines the per-region writes of a batch put or range delete into one result. Each part has its
 * own request ID and succeeds or fails independently.
 */
final class MultiRegionWrite {
    private MultiRegionWrite() {}

    /**
     * The atomic write to one region. It has either keys or a range.
     *
     * @param write may be split into further parts if the region's boundaries have changed
     */
    record Part(List<Bytes> keys, List<KeyRange> ranges, CompletableFuture<Void> write) {
        static Part ofKeys(List<Bytes> keys, CompletableFuture<Void> write) {
            return new Part(keys, List.of(), write);
        }

        static Part ofRange(KeyRange range, CompletableFuture<Void> write) {
            return new Part(List.of(), List.of(range), write);
        }
    }

    /**
     * Waits for all parts. If a part fails and any part may have been applied, the result is an
     * {@link OutcomeUnknownException} that resolves all parts.
     */
    static CompletableFuture<Void> all(List<Part> parts) {
        if (parts.size() == 1) {
            return parts.get(0).write();
        }
        return Futures.mapFailure(
                Futures.forEach(parts, Part::write), failure -> combinedFailure(parts, failure));
    }

    /**
     * Continues with {@code resend} if a split has divided the keys of a part, unless the part was
     * applied before the split.
     */
    static CompletableFuture<Void> resendAfterSplit(
            KvSender kv,
            CompletableFuture<Void> write,
            Supplier<CompletableFuture<Void>> resend,
            Deadline deadline) {
        return write.exceptionallyCompose(error -> {
            Throwable cause = Futures.unwrap(error);
            if (cause instanceof OutcomeUnknownException unknown
                    && unknown.getCause() instanceof CrossRegionException) {
                // Both halves inherit the record of a caller's ID, so they deduplicate the new
                // parts.
                return kv.hasCallerId()
                        ? resend.get().exceptionallyCompose(failure -> write)
                        : resolveAndResend(unknown, resend, deadline);
            }
            return cause instanceof CrossRegionException
                    ? resend.get()
                    : CompletableFuture.failedFuture(cause);
        });
    }

    private static CompletableFuture<Void> resolveAndResend(
            OutcomeUnknownException unknown,
            Supplier<CompletableFuture<Void>> resend,
            Deadline deadline) {
        return unknown.resolveAsync(Runnable::run)
                .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                .exceptionallyCompose(failure -> CompletableFuture.failedFuture(unknown))
                .thenCompose(outcome ->
                        outcome instanceof WriteOutcome.NotApplied
                                ? resend.get()
                                : CompletableFuture.completedFuture(null));
    }

    private static RuntimeException combinedFailure(List<Part> parts, Throwable failure) {
        long applied = parts.stream().map(Part::write).filter(Futures::hasSucceeded).count();
        if (applied > 0) {
            return unknown(
                    parts,
                    "the write succeeded in only "
                            + applied
                            + " of "
                            + parts.size()
                            + " regions: "
                            + failure.getMessage(),
                    failure);
        }
        for (Part part : parts) {
            if (Futures.failureOf(part.write()) instanceof OutcomeUnknownException cause) {
                return unknown(parts, cause.getMessage(), cause);
            }
        }
        return failure instanceof RuntimeException definite
                ? definite
                : new IllegalStateException(failure);
    }

    private static OutcomeUnknownException unknown(
            List<Part> parts, String message, Throwable cause) {
        return new OutcomeUnknownException(message, cause, () -> resolve(parts));
    }

    private static CompletableFuture<WriteOutcome> resolve(List<Part> parts) {
        List<CompletableFuture<WriteOutcome>> outcomes =
                parts.stream()
                        .map(part -> WriteOutcomes.of(part.write(), WriteOutcomes::written))
                        .toList();
        return CompletableFuture.allOf(outcomes.toArray(CompletableFuture<?>[]::new))
                .handle((done, error) -> {
                    if (error != null) {
                        Throwable cause = Futures.unwrap(error);
                        throw unknown(parts, String.valueOf(cause.getMessage()), cause);
                    }
                    return combine(parts, outcomes);
                });
    }

    private static WriteOutcome combine(
            List<Part> parts, List<CompletableFuture<WriteOutcome>> outcomes) {
        List<Bytes> written = new ArrayList<>();
        List<Bytes> notWritten = new ArrayList<>();
        List<KeyRange> deleted = new ArrayList<>();
        List<KeyRange> notDeleted = new ArrayList<>();
        for (int i = 0; i < parts.size(); i++) {
            WriteOutcome outcome = outcomes.get(i).join();
            if (outcome instanceof WriteOutcome.PartiallyWritten partial) {
                written.addAll(partial.written());
                notWritten.addAll(partial.notWritten());
            } else if (outcome instanceof WriteOutcome.PartiallyDeleted partial) {
                deleted.addAll(partial.deleted());
                notDeleted.addAll(partial.notDeleted());
            } else {
                boolean applied = !(outcome instanceof WriteOutcome.NotApplied);
                (applied ? written : notWritten).addAll(parts.get(i).keys());
                (applied ? deleted : notDeleted).addAll(parts.get(i).ranges());
            }
        }
        if (notWritten.isEmpty() && notDeleted.isEmpty()) {
            return new WriteOutcome.Written();
        }
        if (!written.isEmpty()) {
            return new WriteOutcome.PartiallyWritten(written, notWritten);
        }
        return deleted.isEmpty()
                ? new WriteOutcome.NotApplied()
                : new WriteOutcome.PartiallyDeleted(deleted, notDeleted);
    }
}
