package io.flaredb.kv.session;

import io.flaredb.kv.command.CommandResult;

/** What is known of a numbered write when its place in the log is reached. */
public sealed interface DedupResult {
    /** It was new, and came to this. */
    record Applied(CommandResult result) implements DedupResult {}

    /**
     * It had come to this before; nothing was done again. Of a {@link CommandResult.Conflict} the
     * value of then is not kept.
     */
    record Duplicate(CommandResult result) implements DedupResult {}

    /** It has not happened, and it is made sure that it never will. */
    record Fenced() implements DedupResult {}

    /**
     * Whether it has happened is not remembered, or not to happen is what was decided for it;
     * nothing was done.
     *
     * @param retainedFromMillis no session that began then or later was forgotten
     */
    record Expired(long retainedFromMillis) implements DedupResult {}
}
