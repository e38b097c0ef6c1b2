package io.flaredb.kv.command;

import io.flaredb.proto.meta.Region;
import java.util.List;

/** An entry of a region's log. Immutable: who proposes one applies the same object. */
public sealed interface RaftCommand {
    /** What a client's request is made into. */
    sealed interface ClientCommand extends RaftCommand {}

    /** A client's write that has no id: a new one each time it comes. */
    record Write(Command command) implements ClientCommand {}

    /**
     * A client's write that happens once, however often it comes.
     *
     * @param nowMillis when it was proposed, by the clock of who led the region then
     */
    record IdempotentWrite(ClientRequestId id, long nowMillis, Command command)
            implements ClientCommand {}

    /** What became of a numbered write? If it has not happened, it never will. */
    record ResolveWrite(ClientRequestId id, long nowMillis) implements ClientCommand {}

    /**
     * What came together: takes effect one after the other, and has one place in the log.
     *
     * @param parts 1 to {@link io.flaredb.storage.engine.StorageBatch#MAX_SHARING}
     */
    record Batch(List<ClientCommand> parts) implements RaftCommand {
        public Batch {
            parts = List.copyOf(parts);
        }
    }

    /** What sessions have written that were idle since before this time is forgotten. */
    record ExpireSessions(long beforeMillis) implements RaftCommand {}

    /**
     * The region's descriptor after a change of its members.
     *
     * @param region takes effect only if its epoch follows the one at hand, so that a repeat does
     *     nothing
     */
    record UpdateRegion(Region region) implements RaftCommand {}

    /** All replicas compute a checksum of the region at this place in the log. */
    record ComputeHash(long checkId) implements RaftCommand {}
}
