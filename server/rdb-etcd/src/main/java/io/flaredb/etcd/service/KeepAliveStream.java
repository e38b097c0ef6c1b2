package io.flaredb.etcd.service;

import com.google.common.collect.Iterables;
import io.flaredb.etcd.mvcc.EtcdError;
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
import java.util.ArrayList;
import java.util.List;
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

    private final List<Long> waiting = new ArrayList<>(); // including those being renewed
    private int maxBatch = EtcdStoreExtension.MAX_RENEWALS;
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
        waiting.add(request.getID());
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
        if (!waiting.isEmpty() && call.isReady()) {
            LeaseRenewal renewal =
                    LeaseRenewal.newBuilder().addAllIds(Iterables.limit(waiting, maxBatch)).build();
            renewing = true;
            keySpace.execute(KeySpaceRequest.newBuilder().setLeaseRenewal(renewal).build(), context)
                    .whenCompleteAsync(
                            (response, error) -> onRenewed(renewal, response, error), loop);
        } else if (waiting.isEmpty() && halfClosed) {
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
        if (error != null
                && renewal.getIdsCount() > 1
                && EtcdError.PERMISSION_DENIED.isCauseOf(error)) {
            maxBatch = 1; // as in etcd, the leases before the denied one are renewed
            proceed();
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
        waiting.subList(0, renewal.getIdsCount()).clear();
        if (waiting.isEmpty()) {
            maxBatch = EtcdStoreExtension.MAX_RENEWALS;
        }
        call.request(renewal.getIdsCount());
        proceed();
    }
}
