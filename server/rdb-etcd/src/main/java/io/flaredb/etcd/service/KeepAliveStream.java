package io.flaredb.etcd.service;

import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.LeaseKeepAliveRequest;
import io.flaredb.etcd.proto.LeaseKeepAliveResponse;
import io.flaredb.etcd.proto.LeaseRenewal;
import io.flaredb.etcd.request.EtcdStoreExtension;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.request.RequestContext;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * One {@code LeaseKeepAlive} call. The requests that arrive during a renewal share the next log
 * entry. Confined to the call's event loop.
 */
final class KeepAliveStream implements StreamObserver<LeaseKeepAliveRequest> {
    private final KeySpaceClient keySpace;
    private final ServerCallStreamObserver<LeaseKeepAliveResponse> call;
    private final Executor loop;
    private final RequestContext context;

    private LeaseRenewal.Builder waiting = LeaseRenewal.newBuilder();
    private boolean renewing;
    private boolean halfClosed;
    private boolean ended;

    KeepAliveStream(
            KeySpaceClient keySpace,
            ServerCallStreamObserver<LeaseKeepAliveResponse> call,
            Executor loop) {
        this.keySpace = keySpace;
        this.call = call;
        this.loop = loop;
        CallerIdentity caller = CallerIdentity.current();
        this.context = () -> caller;
        call.disableAutoRequest();
        call.setOnReadyHandler(this::proceed);
        call.setOnCancelHandler(() -> ended = true);
        call.setOnCloseHandler(() -> ended = true);
        call.request(EtcdStoreExtension.MAX_RENEWALS);
    }

    @Override
    public void onNext(LeaseKeepAliveRequest request) {
        waiting.addIds(request.getID());
        proceed();
    }

    @Override
    public void onCompleted() {
        halfClosed = true;
        proceed();
    }

    @Override
    public void onError(Throwable error) {
        ended = true;
    }

    private void proceed() {
        if (ended || renewing) {
            return;
        }
        if (waiting.getIdsCount() > 0 && call.isReady()) {
            LeaseRenewal renewal = waiting.build();
            waiting = LeaseRenewal.newBuilder();
            renewing = true;
            keySpace.execute(KeySpaceRequest.newBuilder().setLeaseRenewal(renewal).build(), context)
                    .whenCompleteAsync(
                            (response, error) -> onRenewed(renewal, response, error), loop);
        } else if (waiting.getIdsCount() == 0 && halfClosed) {
            ended = true;
            call.onCompleted();
        }
    }

    private void onRenewed(
            LeaseRenewal renewal, KeySpaceResponse response, @Nullable Throwable error) {
        renewing = false;
        if (ended) {
            return;
        }
        if (error != null) {
            ended = true;
            call.onError(Futures.unwrap(error));
            return;
        }
        var renewed =
                LeaseKeepAliveResponse.newBuilder()
                        .setHeader(keySpace.header(response.getRevision()));
        for (int i = 0; i < renewal.getIdsCount(); i++) {
            call.onNext(
                    renewed.setID(renewal.getIds(i))
                            .setTTL(response.getRenewedLeases().getTtls(i))
                            .build());
        }
        call.request(renewal.getIdsCount());
        proceed();
    }
}
