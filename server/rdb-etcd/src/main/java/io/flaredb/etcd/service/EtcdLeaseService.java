package io.flaredb.etcd.service;

import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrantResponse;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseKeepAliveResponse;
import io.flaredb.etcd.proto.LeaseLeasesRequest;
import io.flaredb.etcd.proto.LeaseLeasesResponse;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseRevokeResponse;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveResponse;
import io.flaredb.etcd.proto.ResponseHeader;
import io.flaredb.server.request.RequestContext;
import io.grpc.BindableService;
import io.grpc.ServerServiceDefinition;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.ServerCalls;
import java.util.concurrent.CompletableFuture;

/** Serves etcd's {@code Lease} service. Thread-safe. */
public final class EtcdLeaseService implements BindableService {
    private final KeySpaceClient keySpace;
    private final CallBinder binder;

    public EtcdLeaseService(KeySpaceClient keySpace, CallBinder binder) {
        this.keySpace = keySpace;
        this.binder = binder;
    }

    @Override
    public ServerServiceDefinition bindService() {
        return ServerServiceDefinition.builder(LeaseGrpc.getServiceDescriptor())
                .addMethod(LeaseGrpc.getLeaseGrantMethod(), binder.unary(this::grant))
                .addMethod(LeaseGrpc.getLeaseRevokeMethod(), binder.unary(this::revoke))
                .addMethod(LeaseGrpc.getLeaseTimeToLiveMethod(), binder.unary(this::timeToLive))
                .addMethod(LeaseGrpc.getLeaseLeasesMethod(), binder.unary(this::leases))
                .addMethod(
                        LeaseGrpc.getLeaseKeepAliveMethod(),
                        ServerCalls.asyncBidiStreamingCall(observer ->
                                new KeepAliveStream(
                                        keySpace,
                                        (ServerCallStreamObserver<LeaseKeepAliveResponse>) observer,
                                        binder.currentLoop())))
                .build();
    }

    public CompletableFuture<LeaseGrantResponse> grant(
            LeaseGrantRequest request, RequestContext context) {
        long id =
                request.getID() != 0
                        ? request.getID()
                        : keySpace.scheduler().random().nextLong(1, Long.MAX_VALUE);
        var grant = LeaseGrantRequest.newBuilder().setID(id).setTTL(request.getTTL());
        return keySpace.execute(KeySpaceRequest.newBuilder().setLeaseGrant(grant).build(), context)
                .thenApply(response ->
                        response.getLeaseGrant().toBuilder().setHeader(header(response)).build());
    }

    private CompletableFuture<LeaseRevokeResponse> revoke(
            LeaseRevokeRequest request, RequestContext context) {
        return keySpace.execute(
                        KeySpaceRequest.newBuilder().setLeaseRevoke(request).build(), context)
                .thenApply(response ->
                        LeaseRevokeResponse.newBuilder().setHeader(header(response)).build());
    }

    private CompletableFuture<LeaseTimeToLiveResponse> timeToLive(
            LeaseTimeToLiveRequest request, RequestContext context) {
        return keySpace.execute(
                        KeySpaceRequest.newBuilder().setLeaseTimeToLive(request).build(), context)
                .thenApply(response ->
                        response.getLeaseTimeToLive().toBuilder()
                                .setHeader(header(response))
                                .build());
    }

    private CompletableFuture<LeaseLeasesResponse> leases(
            LeaseLeasesRequest request, RequestContext context) {
        return keySpace.execute(
                        KeySpaceRequest.newBuilder().setLeaseLeases(request).build(), context)
                .thenApply(response ->
                        response.getLeaseLeases().toBuilder().setHeader(header(response)).build());
    }

    private ResponseHeader header(KeySpaceResponse response) {
        return keySpace.header(response.getRevision());
    }
}
