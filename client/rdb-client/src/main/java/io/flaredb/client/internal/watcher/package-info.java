/**
 * Runs watches: merges the streams of a range's regions into one stream of events with cursors, and
 * resumes them after failures. Internal API, shared by the remote client, the embedded store and
 * the {@code Watch} RPC.
 */
@NullMarked
package io.flaredb.client.internal.watcher;

import org.jspecify.annotations.NullMarked;
