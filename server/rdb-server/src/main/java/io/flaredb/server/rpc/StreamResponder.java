package io.flaredb.server.rpc;

import io.flaredb.proto.kv.CommandError;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.server.admission.AdmissionQueue.Ticket;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import io.flaredb.server.traffic.RequestErrors;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Sends the outcome of one command on its batch stream. Thread-safe.
 *
 * @param errors null for the stream of another store, which counts the final outcome itself
 */
record StreamResponder<R>(
        ServerCommandStream stream,
        long commandId,
        @Nullable Duration timeout,
        KvMethod<?, R> method,
        KvMethod.Batching<?, R> batching,
        @Nullable Ticket ticket,
        @Nullable RequestErrors errors)
        implements Responder<R> {

    @Override
    public void respond(R response) {
        if (errors != null) {
            errors.record(method, response);
        }
        stream.send(batching.wrapResponse(commandId, response), ticket);
    }

    @Override
    public void fail(RequestFailure failure) {
        CommandError error = GrpcStatuses.commandErrorOf(failure);
        if (errors != null) {
            errors.record(GrpcStatuses.of(failure));
        }
        stream.sendError(commandId, error, ticket);
    }
}
