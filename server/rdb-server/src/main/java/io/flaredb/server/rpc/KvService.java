package io.flaredb.server.rpc;

import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.request.KvHandler;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.ServiceDescriptor;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Serves {@code kvrpc.proto} and {@code kvinternal.proto} over gRPC by binding every {@link
 * KvMethod} and the batch stream to the request handler. Thread-safe.
 */
public final class KvService {
    /** The status of a call that was not admitted in time. */
    public static final Status OVERLOADED =
            Status.RESOURCE_EXHAUSTED.withDescription(
                    RejectionReason.NO_EFFECT + RejectionReason.ADMISSION_QUEUE.message());

    private final KvHandler handler;
    private final EventLoops loops;
    private final MemoryBudget responseBudget;
    private final Set<ServerCommandStream> streams = ConcurrentHashMap.newKeySet();
    private volatile boolean shuttingDown;

    /**
     * Creates the service.
     *
     * @param maxUnsentBytes the memory budget for responses that clients have not read yet
     * @param loops the event loops of the server that hosts this service
     */
    public KvService(KvHandler handler, long maxUnsentBytes, EventLoops loops) {
        this.handler = handler;
        this.loops = loops;
        this.responseBudget = new MemoryBudget(HeapBudget.UNSENT_RESPONSES, maxUnsentBytes);
    }

    /** Returns the budget for the unsent responses of all ports of the store. */
    public MemoryBudget responseBudget() {
        return responseBudget;
    }

    /** Returns the public and the internal service. */
    public List<BindableService> services() {
        var internal =
                bindUnaryMethods(FlareKvInternalGrpc.getServiceDescriptor())
                        .addMethod(
                                FlareKvInternalGrpc.getBatchCommandsMethod(),
                                ServerCalls.asyncBidiStreamingCall(this::openStream));
        return List.of(
                bindUnaryMethods(FlareKvGrpc.getServiceDescriptor())::build, internal::build);
    }

    private ServerServiceDefinition.Builder bindUnaryMethods(ServiceDescriptor descriptor) {
        var service = ServerServiceDefinition.builder(descriptor);
        KvMethod.values().stream()
                .filter(method -> descriptor.getMethods().contains(method.descriptor()))
                .forEach(method -> bindUnary(service, method));
        return service;
    }

    private <Q, R> void bindUnary(ServerServiceDefinition.Builder service, KvMethod<Q, R> method) {
        service.addMethod(
                method.descriptor(),
                ServerCalls.asyncUnaryCall((request, observer) -> {
                    var call =
                            new UnaryResponder<>(
                                    (ServerCallStreamObserver<R>) observer,
                                    loops.current(),
                                    responseBudget,
                                    method.context(request).getOnBehalfOf());
                    if (mayWaitForAnotherClient(request)) {
                        AdmissionControl.earlyRelease().run();
                    }
                    handler.execute(method, request, call, call);
                }));
    }

    static boolean mayWaitForAnotherClient(Object request) {
        return request instanceof CasGetRequest get && get.getContext().hasPriority();
    }

    private StreamObserver<BatchCommandsRequest> openStream(
            StreamObserver<BatchCommandsResponse> observer) {
        ServerCommandStream stream =
                new ServerCommandStream(
                        handler,
                        (ServerCallStreamObserver<BatchCommandsResponse>) observer,
                        loops.current(),
                        responseBudget,
                        streams::remove);
        streams.add(stream);
        if (shuttingDown) { // shutdownStreams() may have missed this stream
            stream.shutdown();
        }
        return stream;
    }

    /**
     * Stops reading from all streams, and completes each one after its in-flight commands. Without
     * this, a graceful server shutdown would wait for the streams indefinitely.
     */
    public void shutdownStreams() {
        shuttingDown = true;
        streams.forEach(ServerCommandStream::shutdown);
    }
}
