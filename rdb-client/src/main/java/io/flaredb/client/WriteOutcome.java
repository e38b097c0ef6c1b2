package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import java.util.List;
import java.util.Optional;

/**
 * What became of a write whose outcome was unknown, see {@link OutcomeUnknownException#resolve}.
 * Each of them is final.
 */
public sealed interface WriteOutcome {
    /** The raw put, delete or batch has happened. */
    record Written() implements WriteOutcome {}

    /**
     * The compare-and-swap or compare-and-delete was decided.
     *
     * @param result its answer. Of a conflict only the version is remembered: its value is empty
     *     here even if the key existed.
     */
    record Swap(CasResult result) implements WriteOutcome {
        public Swap {
            if (result instanceof CasResult.Conflict conflict) { // an embedded store may know it
                result = new CasResult.Conflict(conflict.currentVersion(), Optional.empty());
            }
        }
    }

    /**
     * The batch of compare-and-swaps was decided.
     *
     * @param result its answer
     */
    record Batch(CasBatchResult result) implements WriteOutcome {}

    /**
     * A raw batch over several regions was written in some of them and will never be in the others.
     *
     * @param written keys that were written
     * @param notWritten keys that were not, and will not be
     */
    record PartiallyWritten(List<Bytes> written, List<Bytes> notWritten) implements WriteOutcome {
        public PartiallyWritten {
            written = List.copyOf(written);
            notWritten = List.copyOf(notWritten);
        }
    }

    /** The write has not happened and never will: it may be done again. */
    record NotApplied() implements WriteOutcome {}
}
