package io.flaredb.cli.kv;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasResult;
import io.flaredb.client.IncrementResult;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.lease.LeaseId;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Executes a write and resolves its outcome if that is unknown.
 *
 * <p>Only this process can resolve the write, so it does so before it exits, waiting up to {@code
 * --timeout} a second time. The methods throw {@link UnavailableException} if the write was not
 * applied and is now fenced, and {@link OutcomeUnknownException} if the resolution fails as well.
 */
public final class WriteOutcomeResolver {
    private WriteOutcomeResolver() {}

    /**
     * Executes a write that has no result.
     *
     * @throws CommandException if the write was applied in only some of its regions
     */
    public static void write(Runnable write) {
        try {
            write.run();
        } catch (OutcomeUnknownException unknown) {
            switch (unknown.resolve()) {
                case WriteOutcome.Written _ -> {}
                case WriteOutcome.NotApplied() -> throw notApplied(unknown);
                case WriteOutcome.PartiallyWritten partial ->
                        throw partiallyWritten(partial, unknown);
                case WriteOutcome.PartiallyDeleted partial ->
                        throw partiallyDeleted(partial, unknown);
                default -> throw unknown;
            }
        }
    }

    /**
     * Executes a compare-and-swap. A resolved conflict may lack the current value; see {@link
     * WriteOutcome.Swap}.
     */
    static CasResult swap(Supplier<CasResult> write) {
        return resolve(write, WriteOutcome.Swap.class, WriteOutcome.Swap::result);
    }

    public static CasBatchResult batch(Supplier<CasBatchResult> write) {
        return resolve(write, WriteOutcome.Batch.class, WriteOutcome.Batch::result);
    }

    static IncrementResult increment(Supplier<IncrementResult> write) {
        return resolve(write, WriteOutcome.Increment.class, WriteOutcome.Increment::result);
    }

    static LeaseId grant(Supplier<LeaseId> write) {
        return resolve(write, WriteOutcome.LeaseGranted.class, WriteOutcome.LeaseGranted::id);
    }

    private static <O extends WriteOutcome, R> R resolve(
            Supplier<R> write, Class<O> applied, Function<O, R> result) {
        try {
            return write.get();
        } catch (OutcomeUnknownException unknown) {
            WriteOutcome outcome = unknown.resolve();
            if (applied.isInstance(outcome)) {
                return result.apply(applied.cast(outcome));
            }
            throw outcome instanceof WriteOutcome.NotApplied ? notApplied(unknown) : unknown;
        }
    }

    private static CommandException partiallyWritten(
            WriteOutcome.PartiallyWritten partial, OutcomeUnknownException unknown) {
        return new CommandException(
                ExitCode.FAILED,
                "%d keys were written; %d keys in other regions were not and will not be: %s"
                        .formatted(
                                partial.written().size(),
                                partial.notWritten().size(),
                                unknown.reason()));
    }

    private static CommandException partiallyDeleted(
            WriteOutcome.PartiallyDeleted partial, OutcomeUnknownException unknown) {
        int deleted = partial.deleted().size();
        int regions = deleted + partial.notDeleted().size();
        String remaining =
                partial.notDeleted().stream()
                        .map(range ->
                                "[" + range.startInclusive() + ", " + range.endExclusive() + ")")
                        .collect(Collectors.joining(", "));
        return new CommandException(
                ExitCode.FAILED,
                "the range was deleted in %d of %d regions; %s was not and will not be deleted: %s"
                        .formatted(deleted, regions, remaining, unknown.reason()));
    }

    private static UnavailableException notApplied(OutcomeUnknownException unknown) {
        return new UnavailableException(
                "the write was not applied and will not be applied: " + unknown.reason(), unknown);
    }
}
