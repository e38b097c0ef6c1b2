/** The limits and timeouts on which both ends of an RPC rely. */
@NullMarked
package io.flaredb.proto.limit;

import org.jspecify.annotations.NullMarked;
