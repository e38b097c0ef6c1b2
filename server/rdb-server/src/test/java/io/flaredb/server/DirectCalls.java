package io.flaredb.server;

import com.google.protobuf.ByteString;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RawGetResponse;
import io.flaredb.proto.kv.RawPutRequest;
import io.flaredb.proto.kv.RawPutResponse;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Calls a node's request handler without a transport, as an embedded store does. */
public final class DirectCalls {
    public static final RequestContext EMBEDDED = () -> CallerIdentity.EMBEDDED;

    private DirectCalls() {}

    /**
     * Returns the response. A failure becomes an {@link IllegalStateException} that names its code.
     */
    public static <Q, R> CompletableFuture<R> execute(
            StoreNode node, KvMethod<Q, R> method, Q request, RequestContext context) {
        CompletableFuture<R> outcome = new CompletableFuture<>();
        node.handler()
                .execute(
                        method,
                        request,
                        context,
                        new Responder<>() {
                            @Override
                            public void respond(R response) {
                                outcome.complete(response);
                            }

                            @Override
                            public void fail(RequestFailure failure) {
                                outcome.completeExceptionally(
                                        new IllegalStateException(
                                                failure.code() + ": " + failure.message()));
                            }
                        });
        return outcome;
    }

    /** Writes the raw key {@code k}. */
    public static CompletableFuture<RawPutResponse> put(StoreNode node, RegionPeer region) {
        RawPutRequest request =
                RawPutRequest.newBuilder()
                        .setContext(contextOf(region))
                        .setKey(ByteString.copyFromUtf8("k"))
                        .setValue(ByteString.copyFromUtf8("v"))
                        .build();
        return execute(node, KvMethod.RAW_PUT, request, EMBEDDED);
    }

    /** Reads the raw key {@code k}. */
    public static CompletableFuture<RawGetResponse> get(
            StoreNode node, RegionPeer region, RequestContext context) {
        RawGetRequest request =
                RawGetRequest.newBuilder()
                        .setContext(contextOf(region))
                        .setKey(ByteString.copyFromUtf8("k"))
                        .build();
        return execute(node, KvMethod.RAW_GET, request, context);
    }

    /** Keeps one read thread busy until {@code release} is counted down. */
    public static void blockReadThread(StoreNode node, CountDownLatch release) {
        get(
                node,
                node.regions().iterator().next(),
                new RequestContext() {
                    @Override
                    public CallerIdentity caller() {
                        return CallerIdentity.EMBEDDED;
                    }

                    @Override
                    public boolean isCancelled() { // called on the read thread
                        try {
                            return release.await(60, TimeUnit.SECONDS);
                        } catch (InterruptedException e) {
                            Thread.currentThread().interrupt();
                            return true;
                        }
                    }
                });
    }

    public static RegionContext contextOf(RegionPeer region) {
        return RegionContext.newBuilder()
                .setRegionId(region.id().value())
                .setRegionEpoch(region.descriptor().getEpoch())
                .build();
    }

    /** Waits for a future, and throws its failure without a wrapper. */
    public static <T extends @Nullable Object> T resultOf(CompletableFuture<T> future) {
        try {
            return future.join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof RuntimeException cause ? cause : e;
        }
    }
}
