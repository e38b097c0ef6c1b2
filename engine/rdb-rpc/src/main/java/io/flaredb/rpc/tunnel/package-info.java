/**
 * Relays the connections of clients to servers that they cannot reach. Each tunnel belongs to the
 * event loop of its call.
 */
@NullMarked
package io.flaredb.rpc.tunnel;

import org.jspecify.annotations.NullMarked;
