/** Pings the other servers to detect that this server is unreachable or that its clock is wrong. */
@NullMarked
package io.flaredb.rpc.peer;

import org.jspecify.annotations.NullMarked;
