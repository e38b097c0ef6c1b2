/**
 * The store's periodic work: heartbeats to the placement driver, session expiry and region size
 * estimates.
 *
 * <p>It runs on the {@code heartbeats} thread. Work that may block for long gets its own thread.
 */
@NullMarked
package io.flaredb.server.heartbeat;

import org.jspecify.annotations.NullMarked;
