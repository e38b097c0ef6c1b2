/**
 * The region peers on this store: their lifecycle, request routing, and proposal and ReadIndex
 * batching.
 *
 * <p>The public classes are thread-safe. Proposals and ReadIndex requests never block.
 */
@NullMarked
package io.flaredb.server.region;

import org.jspecify.annotations.NullMarked;
