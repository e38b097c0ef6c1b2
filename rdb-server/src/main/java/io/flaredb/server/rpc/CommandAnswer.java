package io.flaredb.server.rpc;

import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.CommandError;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.util.function.BiConsumer;

/**
 * Where the answer to one command of a stream goes, in place of a call's own.
 *
 * @param packing puts a response in its envelope
 */
record CommandAnswer<R>(
        ServerCommandStream stream, long id, BiConsumer<BatchResponse.Builder, R> packing)
        implements StreamObserver<R> {

    @Override
    public void onNext(R response) {
        BatchResponse.Builder answer = BatchResponse.newBuilder().setId(id);
        packing.accept(answer, response);
        stream.answer(answer.build());
    }

    @Override
    public void onError(Throwable failure) {
        Status status = Status.fromThrowable(failure);
        CommandError.Builder failed = CommandError.newBuilder().setCode(status.getCode().value());
        String description = status.getDescription();
        if (description != null) {
            failed.setMessage(description);
        }
        stream.answer(BatchResponse.newBuilder().setId(id).setError(failed).build());
    }

    @Override
    public void onCompleted() {
        // There was one answer, and there is no call to end.
    }
}
