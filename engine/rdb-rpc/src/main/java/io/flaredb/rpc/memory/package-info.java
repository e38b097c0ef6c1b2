/** Limits the memory that callers can make a server hold, and divides it among them. */
@NullMarked
package io.flaredb.rpc.memory;

import org.jspecify.annotations.NullMarked;
