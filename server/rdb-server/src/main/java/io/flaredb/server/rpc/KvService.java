package io.flaredb.server.rpc;

import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.rpc.EventLoops;
import io.flaredb.server.admission.AdmissionControl;
import io.flaredb.server.admission.ResponseMemoryBudget;
import io.flaredb.server.request.KvHandler;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Serves {@code kvrpc.proto} over gRPC by binding every {@link KvMethod} and the batch stream to
 * the request handler. Thread-safe.
 */
public final class KvService implements BindableService {
    /** The status of a call that was not admitted in time. */
    public static final Status OVERLOADED =
            Status.RESOURCE_EXHAUSTED.withDescription(
                    "the request had no effect: the store is overloaded; retry later");

    private final KvHandler handler;
    private final EventLoops loops;
    private final ResponseMemoryBudget responseBudget;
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
        this.responseBudget = new ResponseMemoryBudget(maxUnsentBytes);
    }

    /** Returns the budget for the unsent responses of all ports of the store. */
    public ResponseMemoryBudget responseBudget() {
        return responseBudget;
    }

    @Override
    public ServerServiceDefinition bindService() {
        var service = ServerServiceDefinition.builder(FlareKvGrpc.getServiceDescriptor());
        KvMethod.values().forEach(method -> bindUnary(service, method));
        return service.addMethod(
                        FlareKvGrpc.getBatchCommandsMethod(),
                        ServerCalls.asyncBidiStreamingCall(this::openStream))
                .build();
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
        return request instanceof CasGetRequest get
                && (get.hasReservation() || get.getContext().hasPriority());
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
