package io.flaredb.client.scripted;

import io.flaredb.proto.tunnel.CheckRouteRequest;
import io.flaredb.proto.tunnel.CheckRouteResponse;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.grpc.stub.StreamObserver;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Responds to the client's liveness probes. Without this service, a late store counts as failed.
 */
public final class ScriptedLeadership extends TunnelGrpc.TunnelImplBase {
    public final AtomicInteger probes = new AtomicInteger();
    public volatile boolean leads = true;
    public volatile boolean responds = true;

    @Override
    public void checkRoute(CheckRouteRequest request, StreamObserver<CheckRouteResponse> out) {
        if (!request.getAddress().isEmpty()) { // a response would make this server a relay
            super.checkRoute(request, out);
        } else if (responds) {
            out.onNext(
                    CheckRouteResponse.newBuilder()
                            .addAllLedRegionIds(leads ? request.getRegionIdsList() : List.of())
                            .build());
            out.onCompleted();
            probes.incrementAndGet();
        }
    }
}
