package io.flaredb.server.transaction;

import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.server.contention.WaitPolicy;
import io.flaredb.server.region.LeaderTenure;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Proposes commands for one request to the region that it addresses. Each command passes the checks
 * of a client write, and waits for conflicting locks.
 */
public interface RegionWriter {
    /** Returns the tenure in which the request arrived. Commands are logged only in its term. */
    LeaderTenure tenure();

    /** Returns the name of the request's user, or an empty string if it has none. */
    String user();

    /** Returns a writer whose commands wait according to a policy. */
    RegionWriter with(WaitPolicy policy);

    /** Returns a value that is equal for all retries of the request, or null if it has no ID. */
    @Nullable ClientRequestId requestId();

    /** Proposes a command without deduplication. */
    CompletableFuture<CommandResult> write(Command command);

    /** Proposes a command under the request's ID. The result may be that of an earlier attempt. */
    CompletableFuture<CommandResult> writeOnce(Command command);
}
