package io.flaredb.etcd.service;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.rpc.StreamRegistry;
import io.flaredb.rpc.auth.CallerIdentity;
import io.grpc.BindableService;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import io.grpc.Status;

/**
 * Serves the {@code Watch} calls with an invalid token on a port that needs credentials. As etcd
 * does, it rejects each watcher and keeps the stream open. jetcd then logs in again, whereas the
 * status UNAUTHENTICATED would close its watcher for good.
 *
 * <p>These streams stay within the limits for callers without credentials, and never reach the key
 * space. Thread-safe.
 */
public final class WatchRejector implements ServerInterceptor, AutoCloseable {
    /**
     * jetcd never cancels a rejected stream, so these would fill the memory that logins need.
     * Beyond this number, a stream ends after its rejection with UNAVAILABLE, which clients retry.
     */
    private static final int MAX_OPEN_STREAMS = 256;

    private static final Status INVALID_TOKEN = EtcdError.INVALID_AUTH_TOKEN.status();

    private static final WatchResponse REJECTION =
            WatchResponse.newBuilder()
                    .setHeader(ResponseHeader.getDefaultInstance())
                    .setWatchId(-1)
                    .setCreated(true)
                    .setCanceled(true)
                    .setCancelReason(EtcdError.cancelReasonOf(INVALID_TOKEN))
                    .build();

    private final KeySpaceAccess access;
    private final StreamRegistry streams = new StreamRegistry(StreamTerminator.STOPPED);

    public WatchRejector(KeySpaceAccess access) {
        this.access = access;
    }

    /** Intercepts the {@code Watch} service, and returns any other unchanged. */
    public BindableService guard(BindableService service) {
        return WatchGrpc.SERVICE_NAME.equals(service.bindService().getServiceDescriptor().getName())
                ? () -> ServerInterceptors.intercept(service, this)
                : service;
    }

    @Override
    @SuppressWarnings("unchecked") // the service has only one method
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        if (access.isOpen || CallerIdentity.current().kind() != CallerIdentity.Kind.ANONYMOUS) {
            return next.startCall(call, headers);
        }
        return (ServerCall.Listener<Q>)
                streams.interceptCall(
                        (ServerCall<WatchRequest, WatchResponse>) call,
                        headers,
                        (stream, _) -> new RejectedStream(stream));
    }

    /** Reads the next request only once the client has room for its response. */
    private final class RejectedStream extends ServerCall.Listener<WatchRequest> {
        private final ServerCall<WatchRequest, WatchResponse> call;
        private boolean isReading = true;

        RejectedStream(ServerCall<WatchRequest, WatchResponse> call) {
            this.call = call;
            call.sendHeaders(new Metadata());
            call.request(1);
        }

        @Override
        public void onMessage(WatchRequest request) {
            isReading = false;
            if (request.hasCreateRequest()) {
                call.sendMessage(REJECTION);
            }
            if (streams.size() > MAX_OPEN_STREAMS) {
                call.close(
                        Status.UNAVAILABLE.withDescription(INVALID_TOKEN.getDescription()),
                        new Metadata());
            } else {
                onReady();
            }
        }

        @Override
        public void onReady() {
            if (!isReading && call.isReady()) {
                isReading = true;
                call.request(1);
            }
        }
    }

    @Override
    public void close() {
        streams.closeAll();
    }
}
