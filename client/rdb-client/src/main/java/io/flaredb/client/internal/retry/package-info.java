/**
 * Backoff and the retry loop that remote and embedded backends share. Internal API.
 *
 * <p>The first attempt runs on the caller's thread. Later attempts run on the thread that reported
 * the failure or on the timer thread, so they must not block.
 */
@NullMarked
package io.flaredb.client.internal.retry;

import org.jspecify.annotations.NullMarked;
