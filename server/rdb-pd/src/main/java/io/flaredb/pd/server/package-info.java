/**
 * The gRPC front end of the placement driver.
 *
 * <p>Timestamp requests and lookups never block, so they run on Netty's event loop, or on the Raft
 * thread that confirms the leadership. Metadata writes go through a bounded queue to a single
 * thread.
 */
@NullMarked
package io.flaredb.pd.server;

import org.jspecify.annotations.NullMarked;
