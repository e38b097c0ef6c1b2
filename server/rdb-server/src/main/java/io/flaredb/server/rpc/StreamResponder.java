package io.flaredb.server.rpc;

import io.flaredb.proto.kv.KvMethod;
import io.flaredb.server.admission.AdmissionQueue.Ticket;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import org.jspecify.annotations.Nullable;

/** Sends the outcome of one command on its batch stream. Thread-safe. */
record StreamResponder<R>(
        ServerCommandStream stream,
        long commandId,
        KvMethod.Batching<?, R> batching,
        @Nullable Ticket ticket)
        implements Responder<R> {

    @Override
    public void respond(R response) {
        stream.send(batching.wrapResponse(commandId, response), ticket);
    }

    @Override
    public void fail(RequestFailure failure) {
        stream.sendError(commandId, GrpcStatuses.commandErrorOf(failure), ticket);
    }
}
