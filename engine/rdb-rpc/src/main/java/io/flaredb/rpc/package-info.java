/**
 * Networking shared by the placement driver and the stores: addresses, channels, and a gRPC server
 * with health checks, reflection, memory limits and graceful shutdown.
 *
 * <p>Handlers run on Netty's event loop threads and must never block.
 */
@NullMarked
package io.flaredb.rpc;

import org.jspecify.annotations.NullMarked;
