package io.flaredb.server.request;

import java.time.Duration;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Receives the outcome of one request. {@link KvHandler} calls exactly one method, once, from any
 * thread and possibly before {@code execute} returns. Implementations must not block.
 *
 * @param <R> the response message
 */
public interface Responder<R> {
    /** Delivers a response, which contains either a result or a region error. */
    void respond(R response);

    /** Reports that the request has no response. */
    void fail(RequestFailure failure);

    /** Returns the request's own timeout, if its {@link RequestContext} serves many requests. */
    default @Nullable Duration timeout() {
        return null;
    }

    /** Returns a responder that passes the outcome to one of two callbacks. */
    static <R> Responder<R> of(Consumer<R> onResponse, Consumer<RequestFailure> onFailure) {
        return new Responder<>() {
            @Override
            public void respond(R response) {
                onResponse.accept(response);
            }

            @Override
            public void fail(RequestFailure failure) {
                onFailure.accept(failure);
            }
        };
    }
}
