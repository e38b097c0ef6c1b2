/**
 * The store's gRPC services. The key-value service only adapts unary calls and the batch stream to
 * {@link io.flaredb.server.request.KvHandler}.
 *
 * <p>Calls arrive on gRPC event loops, which must never block. A stream's responses are sent by its
 * event loop. A unary response is sent by the thread that produces it.
 */
@NullMarked
package io.flaredb.server.rpc;

import org.jspecify.annotations.NullMarked;
