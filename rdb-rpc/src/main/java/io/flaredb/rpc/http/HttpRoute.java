package io.flaredb.rpc.http;

import java.util.concurrent.CompletableFuture;

/** Handles the requests for one path of an {@link HttpListener}. */
@FunctionalInterface
public interface HttpRoute {
    /** Starts handling a request. It runs on the event loop, so it must not block. */
    CompletableFuture<HttpReply> handle(HttpCall call);
}
