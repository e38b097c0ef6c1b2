package io.flaredb.rpc;

import io.grpc.BindableService;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.ServerServiceDefinition;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CountDownLatch;

/**
 * A test service that holds unary calls until its gate opens and responds to stream messages
 * immediately.
 */
final class GatedService implements BindableService {
    static final String NAME = "flaredb.test.Gated";
    static final MethodDescriptor<HealthCheckRequest, HealthCheckResponse> WAIT =
            method("Wait", MethodType.UNARY);
    static final MethodDescriptor<HealthCheckRequest, HealthCheckResponse> STREAM =
            method("Stream", MethodType.BIDI_STREAMING);

    final CountDownLatch entered = new CountDownLatch(1);
    final CountDownLatch gate = new CountDownLatch(1);

    private static MethodDescriptor<HealthCheckRequest, HealthCheckResponse> method(
            String name, MethodType type) {
        return HealthGrpc.getCheckMethod().toBuilder()
                .setFullMethodName(NAME + "/" + name)
                .setType(type)
                .setSchemaDescriptor(null)
                .build();
    }

    @Override
    public ServerServiceDefinition bindService() {
        return ServerServiceDefinition.builder(NAME)
                .addMethod(
                        WAIT,
                        ServerCalls.asyncUnaryCall((request, observer) -> {
                            entered.countDown();
                            Thread.ofVirtual().start(() -> respondWhenGateOpens(observer));
                        }))
                .addMethod(STREAM, ServerCalls.asyncBidiStreamingCall(Echo::new))
                .build();
    }

    private void respondWhenGateOpens(StreamObserver<HealthCheckResponse> observer) {
        try {
            gate.await();
            observer.onNext(HealthCheckResponse.getDefaultInstance());
            observer.onCompleted();
        } catch (InterruptedException e) {
            observer.onError(e);
        }
    }

    private record Echo(StreamObserver<HealthCheckResponse> responses)
            implements StreamObserver<HealthCheckRequest> {
        @Override
        public void onNext(HealthCheckRequest request) {
            responses.onNext(HealthCheckResponse.getDefaultInstance());
        }

        @Override
        public void onError(Throwable failure) {}

        @Override
        public void onCompleted() {
            responses.onCompleted();
        }
    }
}
