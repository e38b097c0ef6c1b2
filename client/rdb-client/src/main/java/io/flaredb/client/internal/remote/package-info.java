/**
 * The backend for a cluster that is reached over gRPC: sends each request to its region, hedges and
 * retries it, and resolves writes whose outcome is unknown. Internal API.
 *
 * <p>Callbacks run on event loops or the timer thread, so nothing here may block.
 */
@NullMarked
package io.flaredb.client.internal.remote;

import org.jspecify.annotations.NullMarked;
