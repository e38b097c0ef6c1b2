package io.flaredb.client.scripted;

import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.CommandError;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.function.BiConsumer;

/** The batch stream of a scripted store. Each command is handled as a separate call. */
final class ScriptedStream implements StreamObserver<BatchCommandsRequest> {
    private final ScriptedStore store;
    private final StreamObserver<BatchCommandsResponse> out;

    ScriptedStream(ScriptedStore store, StreamObserver<BatchCommandsResponse> out) {
        this.store = store;
        this.out = out;
        store.streams.incrementAndGet();
        ((ServerCallStreamObserver<BatchCommandsResponse>) out)
                .setOnCancelHandler(store.endedStreams::incrementAndGet);
    }

    @Override
    public void onNext(BatchCommandsRequest message) {
        store.messageSizes.add(message.getCommandsCount());
        message.getCommandsList().forEach(this::execute);
    }

    private void execute(BatchCommand command) {
        switch (command.getRequestCase()) {
            case RAW_PUT ->
                    store.rawPut(
                            command.getRawPut(), responder(command, (to, a) -> to.setRawPut(a)));
            case RAW_GET ->
                    store.rawGet(
                            command.getRawGet(), responder(command, (to, a) -> to.setRawGet(a)));
            case RAW_DELETE ->
                    store.rawDelete(
                            command.getRawDelete(),
                            responder(command, (to, a) -> to.setRawDelete(a)));
            case COMPARE_AND_SWAP ->
                    store.compareAndSwap(
                            command.getCompareAndSwap(),
                            responder(command, (to, a) -> to.setCompareAndSwap(a)));
            case COMPARE_AND_DELETE ->
                    store.compareAndDelete(
                            command.getCompareAndDelete(),
                            responder(command, (to, a) -> to.setCompareAndDelete(a)));
            case CAS_GET ->
                    store.casGet(
                            command.getCasGet(), responder(command, (to, a) -> to.setCasGet(a)));
            case CAS_PUT,
                    CAS_INCREMENT,
                    CAS_EXPIRE,
                    COMMIT,
                    TXN_PREPARE,
                    TXN_FINISH,
                    EXTENSION_GET,
                    EXTENSION_WRITE,
                    REQUEST_NOT_SET ->
                    throw new AssertionError(command);
        }
    }

    private <R> StreamObserver<R> responder(
            BatchCommand command, BiConsumer<BatchResponse.Builder, R> setResponse) {
        return new StreamObserver<>() {
            @Override
            public void onNext(R response) {
                BatchResponse.Builder message = BatchResponse.newBuilder().setId(command.getId());
                setResponse.accept(message, response);
                send(message);
            }

            @Override
            public void onError(Throwable failure) {
                Status status = Status.fromThrowable(failure);
                CommandError.Builder failed =
                        CommandError.newBuilder().setCode(status.getCode().value());
                if (status.getDescription() != null) {
                    failed.setMessage(status.getDescription());
                }
                send(BatchResponse.newBuilder().setId(command.getId()).setError(failed));
            }

            @Override
            public void onCompleted() {}
        };
    }

    private void send(BatchResponse.Builder message) {
        synchronized (out) {
            out.onNext(BatchCommandsResponse.newBuilder().addResponses(message).build());
        }
    }

    @Override
    public void onError(Throwable failure) {}

    @Override
    public void onCompleted() {
        out.onCompleted();
    }
}
