/**
 * Future and timer utilities that do not depend on the rest of the client. Internal API.
 *
 * <p>All classes are thread-safe. Timer actions run on the timer thread and must not block.
 */
@NullMarked
package io.flaredb.client.internal.concurrent;

import org.jspecify.annotations.NullMarked;
