package io.flaredb.server.request;

import java.time.Duration;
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
}
