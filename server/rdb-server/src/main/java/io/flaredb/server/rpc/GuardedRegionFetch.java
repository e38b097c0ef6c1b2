package io.flaredb.server.rpc;

import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.server.extension.NamespaceGuard;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.RegionRouter;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import org.jspecify.annotations.Nullable;

/** Rejects a request for a Raft snapshot that the {@link NamespaceGuard} denies. Thread-safe. */
public final class GuardedRegionFetch implements ServerInterceptor {
    private final RegionRouter router;
    private final NamespaceGuard guard;

    public GuardedRegionFetch(RegionRouter router, NamespaceGuard guard) {
        this.router = router;
        this.guard = guard;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        ServerCall.Listener<Q> handler = next.startCall(call, headers);
        String method = call.getMethodDescriptor().getFullMethodName();
        if (!method.equals(RaftGrpc.getFetchRegionMethod().getFullMethodName())) {
            return handler;
        }
        return new SimpleForwardingServerCallListener<>(handler) {
            private boolean isRejected;

            @Override
            public void onMessage(Q request) {
                if (isRejected) {
                    return;
                }
                String denial = findDenial((FetchRegionRequest) request);
                if (denial == null) {
                    super.onMessage(request);
                } else {
                    isRejected = true;
                    call.close(Status.PERMISSION_DENIED.withDescription(denial), new Metadata());
                }
            }

            @Override
            public void onHalfClose() {
                if (!isRejected) {
                    super.onHalfClose();
                }
            }
        };
    }

    private @Nullable String findDenial(FetchRegionRequest request) {
        RegionPeer region = router.find(request.getRegionId());
        return region == null ? null : guard.findDenial(region.range());
    }
}
