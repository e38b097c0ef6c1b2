package io.flaredb.rpc.http;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/**
 * The handler of one path of an {@link HttpListener}.
 *
 * @param methods the HTTP methods that the path accepts
 * @param handler runs on the event loop, so it must not block
 */
public record HttpRoute(
        List<String> methods, Function<HttpCall, CompletableFuture<HttpReply>> handler) {

    /** Returns a route for GET and HEAD. */
    public static HttpRoute get(Function<HttpCall, CompletableFuture<HttpReply>> handler) {
        return new HttpRoute(List.of("GET", "HEAD"), handler);
    }

    public static HttpRoute post(Function<HttpCall, CompletableFuture<HttpReply>> handler) {
        return new HttpRoute(List.of("POST"), handler);
    }
}
