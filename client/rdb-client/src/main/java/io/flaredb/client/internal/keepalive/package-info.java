/** Renews a client's leases automatically and detects their loss. Internal API. */
@NullMarked
package io.flaredb.client.internal.keepalive;

import org.jspecify.annotations.NullMarked;
