/**
 * The region peers on this store: their lifecycle, request routing, proposal and ReadIndex
 * batching, and configuration changes.
 *
 * <p>The public classes are thread-safe. Proposals and ReadIndex requests never block.
 * Configuration changes block the calling thread until they finish.
 */
@NullMarked
package io.flaredb.server.region;

import org.jspecify.annotations.NullMarked;
