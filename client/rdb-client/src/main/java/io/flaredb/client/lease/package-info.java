/** Public API of leases, which delete their keys when they end. All types are thread-safe. */
@NullMarked
package io.flaredb.client.lease;

import org.jspecify.annotations.NullMarked;
