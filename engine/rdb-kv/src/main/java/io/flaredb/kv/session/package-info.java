/**
 * Client sessions and write deduplication: the result of each idempotent write is stored with its
 * effects, so that a retry returns that result instead of executing again.
 *
 * <p>A region's session table is owned by the thread that applies the region's log, and by the
 * store's cache between batches.
 */
@NullMarked
package io.flaredb.kv.session;

import org.jspecify.annotations.NullMarked;
