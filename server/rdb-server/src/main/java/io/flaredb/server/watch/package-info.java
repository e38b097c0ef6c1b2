/**
 * Serves the watches of a store's regions, independently of the transport.
 *
 * <p>Every replica of a watched region stores its recent changes. A watcher is a position in that
 * history. The entry point is {@code WatchHandler}.
 */
@NullMarked
package io.flaredb.server.watch;

import org.jspecify.annotations.NullMarked;
