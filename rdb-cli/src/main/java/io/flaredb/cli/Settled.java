package io.flaredb.cli;

import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CasResult;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import java.util.function.Supplier;

/**
 * Does a command's write, and where its outcome is unknown asks what became of it, for as long as
 * {@code --timeout} once more: nobody can ask any more once the command has ended.
 *
 * <p>Fails with the {@link OutcomeUnknownException} of who could not be asked either, or with an
 * {@link UnavailableException} if the write has surely not happened.
 */
final class Settled {
    private Settled() {}

    static void raw(Runnable write) {
        try {
            write.run();
        } catch (OutcomeUnknownException unknown) {
            switch (unknown.resolve()) {
                case WriteOutcome.Written _ -> {}
                case WriteOutcome.NotApplied _ -> throw notDone(unknown);
                case WriteOutcome.PartiallyWritten inPart ->
                        throw new CommandException(
                                ExitCode.FAILED,
                                inPart.written().size()
                                        + " keys were written, "
                                        + inPart.notWritten().size()
                                        + " of other regions were not and will not be: "
                                        + why(unknown));
                case WriteOutcome.Swap _, WriteOutcome.Batch _ -> throw unknown;
            }
        }
    }

    /** A conflict may be without its value, see {@link WriteOutcome.Swap}. */
    static CasResult swap(Supplier<CasResult> write) {
        try {
            return write.get();
        } catch (OutcomeUnknownException unknown) {
            return switch (unknown.resolve()) {
                case WriteOutcome.Swap(CasResult result) -> result;
                case WriteOutcome.NotApplied _ -> throw notDone(unknown);
                case WriteOutcome.Written _,
                        WriteOutcome.PartiallyWritten _,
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
                case WriteOutcome.NotApplied _ -> throw notDone(unknown);
                case WriteOutcome.Written _, WriteOutcome.PartiallyWritten _, WriteOutcome.Swap _ ->
                        throw unknown;
            };
        }
    }

    private static UnavailableException notDone(OutcomeUnknownException unknown) {
        return new UnavailableException(
                "the write has not happened and will not: " + why(unknown), unknown);
    }

    /** What was in the way, without that it may have happened. */
    private static String why(OutcomeUnknownException unknown) {
        Throwable cause = unknown;
        while (cause instanceof OutcomeUnknownException && cause.getCause() != null) {
            cause = cause.getCause();
        }
        return cause instanceof OutcomeUnknownException
                ? "no answer came in time"
                : String.valueOf(cause.getMessage());
    }
}
