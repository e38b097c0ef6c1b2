package io.flaredb.server.rpc;

import io.grpc.stub.ServerCallStreamObserver;

/** A fake gRPC server call without a connection. Not thread-safe. */
final class FakeCall<R> extends ServerCallStreamObserver<R> {
    Runnable onCancel = () -> {};
    Runnable onClose = () -> {};
    Runnable onReady = () -> {};
    boolean ready = true;
    int requestedMessages;

    @Override
    public boolean isCancelled() {
        return false;
    }

    @Override
    public void setOnCancelHandler(Runnable handler) {
        onCancel = handler;
    }

    @Override
    public void setOnCloseHandler(Runnable handler) {
        onClose = handler;
    }

    @Override
    public void setOnReadyThreshold(int bytes) {}

    @Override
    public void setCompression(String compression) {}

    @Override
    public void setMessageCompression(boolean enable) {}

    @Override
    public boolean isReady() {
        return ready;
    }

    @Override
    public void setOnReadyHandler(Runnable handler) {
        onReady = handler;
    }

    @Override
    public void disableAutoInboundFlowControl() {}

    @Override
    public void disableAutoRequest() {}

    @Override
    public void request(int count) {
        requestedMessages += count;
    }

    @Override
    public void onNext(R value) {}

    @Override
    public void onError(Throwable failure) {}

    @Override
    public void onCompleted() {}
}
