/** Renews a client's leases automatically and detects their loss. Internal API. */
@NullMarked
package io.flaredb.client.keepalive;

import org.jspecify.annotations.NullMarked;
