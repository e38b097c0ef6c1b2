package io.flaredb.cli.kv;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasResult;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import java.util.function.Supplier;

/**
 * Executes a write and resolves its outcome if that is unknown.
 *
 * <p>Only this process can resolve the write, so it does so before it exits, waiting up to {@code
 * --timeout} a second time. The methods throw {@link UnavailableException} if the write was not
 * applied and is now fenced, and {@link OutcomeUnknownException} if the resolution fails as well.
 */
final class WriteOutcomeResolver {
    private WriteOutcomeResolver() {}

    static void raw(Runnable write) {
        try {
            write.run();
        } catch (OutcomeUnknownException unknown) {
            switch (unknown.resolve()) {
                case WriteOutcome.Written _ -> {}
                case WriteOutcome.NotApplied _ -> throw notApplied(unknown);
                case WriteOutcome.PartiallyWritten inPart ->
                        throw new CommandException(
                                ExitCode.FAILED,
                                inPart.written().size()
                                        + " keys were written; "
                                        + inPart.notWritten().size()
                                        + " keys in other regions were not and will not be written: "
                                        + reason(unknown));
                case WriteOutcome.PartiallyDeleted _, WriteOutcome.Swap _, WriteOutcome.Batch _ ->
                        throw unknown;
            }
        }
    }

    /**
     * Executes a compare-and-swap. A resolved conflict may lack the current value; see {@link
     * WriteOutcome.Swap}.
     */
    static CasResult swap(Supplier<CasResult> write) {
        try {
            return write.get();
        } catch (OutcomeUnknownException unknown) {
            return switch (unknown.resolve()) {
                case WriteOutcome.Swap(CasResult result) -> result;
                case WriteOutcome.NotApplied _ -> throw notApplied(unknown);
                case WriteOutcome.Written _,
                        WriteOutcome.PartiallyWritten _,
                        WriteOutcome.PartiallyDeleted _,
                        WriteOutcome.Batch _ ->
                        throw unknown;
            };
        }
    }

    static CasBatchResult batch(Supplier<CasBatchResult> write) {
        try {
            return write.get();
        } catch (OutcomeUnknownException unknown) {
            return switch (unknown.resolve()) {
                case WriteOutcome.Batch(CasBatchResult result) -> result;
                case WriteOutcome.NotApplied _ -> throw notApplied(unknown);
                case WriteOutcome.Written _,
                        WriteOutcome.PartiallyWritten _,
                        WriteOutcome.PartiallyDeleted _,
                        WriteOutcome.Swap _ ->
                        throw unknown;
            };
        }
    }

    private static UnavailableException notApplied(OutcomeUnknownException unknown) {
        return new UnavailableException(
                "the write was not applied and will not be applied: " + reason(unknown), unknown);
    }

    /** Returns the underlying cause, without the statement that the outcome is unknown. */
    private static String reason(OutcomeUnknownException unknown) {
        Throwable cause = unknown;
        while (cause instanceof OutcomeUnknownException && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause instanceof OutcomeUnknownException
                ? "the request timed out"
                : String.valueOf(cause.getMessage());
    }
}
