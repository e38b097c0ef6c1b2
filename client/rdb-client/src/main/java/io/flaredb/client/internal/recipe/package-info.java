/**
 * The implementation of {@link io.flaredb.client.recipe}. Internal API.
 *
 * <p>Mutual exclusion depends on one key: a contender holds the lock while the key with the lock's
 * name is attached to its lease. The key's version is the fencing token. The waiter keys and the
 * watch only decide which contender writes that key next, so a stale view of them is harmless.
 */
@NullMarked
package io.flaredb.client.internal.recipe;

import org.jspecify.annotations.NullMarked;
