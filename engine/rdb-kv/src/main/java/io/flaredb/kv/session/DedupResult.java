package io.flaredb.kv.session;

import io.flaredb.kv.command.CommandResult;

/** The outcome of a write, or of its resolution, after deduplication. */
public sealed interface DedupResult {
    /** The write was new and has been executed. */
    record Applied(CommandResult result) implements DedupResult {}

    /**
     * The write had been executed before and was not executed again.
     *
     * @param result the original result; a {@link CommandResult.Conflict} omits its value
     */
    record Duplicate(CommandResult result) implements DedupResult {}

    /** The write has not been executed and never will be. */
    record Fenced() implements DedupResult {}

    /**
     * The write was not executed now, because its deduplication record has expired, is a fence,
     * belongs to another write, or covers another part of a multi-region write. Whether an earlier
     * attempt was executed is not reported.
     *
     * @param retainedFromMillis no session of the request's owner that started at or after this
     *     time has expired
     */
    record Expired(long retainedFromMillis) implements DedupResult {}
}
