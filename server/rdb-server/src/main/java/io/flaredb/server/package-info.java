/**
 * Assembles a store. {@link io.flaredb.server.StoreNode} owns the storage engine, the region peers
 * and the request handler, and {@link io.flaredb.server.StoreServer} serves a node over gRPC. An
 * embedded store uses a node directly.
 *
 * <p>Both classes are thread-safe. Starting and closing them blocks the calling thread.
 */
@NullMarked
package io.flaredb.server;

import org.jspecify.annotations.NullMarked;
