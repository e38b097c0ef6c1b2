package io.flaredb.server.request;

import io.flaredb.proto.kv.KvMethod;

/** The request for which {@link ReadHandler} reads, and which receives the one outcome. */
interface ReadRequest<R> {
    KvMethod<?, R> method();

    RequestContext context();

    void succeed(R response);

    void fail(Throwable exception);

    void fail(RequestFailure failure);
}
