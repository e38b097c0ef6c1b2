/**
 * The store's single, transport-neutral request path. Unary gRPC, the batch stream and the embedded
 * store are adapters over {@link io.flaredb.server.request.KvHandler}, which validates, authorizes,
 * routes, executes and measures every request. {@code KvOperations} has one entry per operation.
 *
 * <p>A request starts on the caller's thread, usually an event loop, and does not block it unless
 * its {@link io.flaredb.server.request.RequestContext} allows that. It completes on that thread, on
 * a read thread or on the thread that applies the region's log.
 */
@NullMarked
package io.flaredb.server.request;

import org.jspecify.annotations.NullMarked;
